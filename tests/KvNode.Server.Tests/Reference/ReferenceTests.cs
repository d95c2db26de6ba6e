using System.IO.Compression;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A fixed log has one meaning at each cluster level, in every later program. See README.md in this folder.</summary>
public sealed class ReferenceTests : IDisposable
{
    private static readonly string Folder = Path.Combine(Repository.Root, "tests", "KvNode.Server.Tests", "Reference");

    private readonly TempDirectory _directory = new("reference");

    public static TheoryData<int> Levels { get; } = [.. Enumerable.Range(1, ClusterLevel.OfThisProgram)];

    public void Dispose() => _directory.Dispose();

    [Theory]
    [MemberData(nameof(Levels))]
    public void TheLogMeansWhatWasRecorded(int level)
    {
        var log = Read("log");
        using var replay = new Replay(_directory.Sub("node"), level);
        var found = replay.Run(log);
        if (Environment.GetEnvironmentVariable("KVNODE_REWRITE") == "1" && !File.Exists(PathOf($"level-{level}")))
        {
            Write($"level-{level}", found);
        }

        var recorded = Read($"level-{level}");
        Assert.Equal(log.Length, recorded.Length);
        int[] differing = [.. Enumerable.Range(0, log.Length).Where(i => found[i] != recorded[i])];
        Assert.True(
            differing.Length == 0,
            $"{differing.Length} lines differ at level {level}:\n" + string.Concat(differing.Take(10).Select(
                i => $"line {i + 1}: {log[i]}\n  recorded: {recorded[i]}\n  found:    {found[i]}\n")));
    }

    /// <summary>A write of a later level needs lines of its own, in a log of that level.</summary>
    [Fact]
    public void TheLogHasEveryWriteOfTheFirstLevel()
    {
        var names = Read("log").Select(static line => line.ToUpperInvariant().Split(' ')).Where(static words => words.Length > 3)
            .SelectMany(static words => (string[])[words[3], $"{words[3]}|{words.ElementAtOrDefault(4)}"]).ToHashSet(StringComparer.Ordinal);
        Assert.Empty(CommandTable.Default.All.Where(row => row is WriteCommand { Level: 1 } && !names.Contains(row.Name)).Select(static row => row.Name));
    }

    private static string PathOf(string name) => Path.Combine(Folder, $"{name}.txt.gz");

    private static string[] Read(string name)
    {
        using var reader = new StreamReader(new GZipStream(File.OpenRead(PathOf(name)), CompressionMode.Decompress), Encoding.ASCII);
        return reader.ReadToEnd()[..^1].Split('\n');
    }

    private static void Write(string name, string[] lines)
    {
        using var file = new GZipStream(File.Create(PathOf(name)), CompressionLevel.SmallestSize);
        file.Write(Encoding.ASCII.GetBytes(string.Join('\n', lines) + "\n"));
    }
}
