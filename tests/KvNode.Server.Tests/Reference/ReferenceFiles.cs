using System.Globalization;
using System.IO.Compression;
using System.Text;
using System.Text.RegularExpressions;
using KvNode.Commands;
using KvNode.Testing;

namespace KvNode.Server.Tests;

/// <summary>The logs of this folder and their recordings. README.md has their forms.</summary>
internal static partial class ReferenceFiles
{
    /// <summary>No recording up to this level is ever written again.</summary>
    public const int ReleasedLevel = ClusterLevel.Seventh;

    // A recording of a later level has only what differs from the level before.
    private const int LastWholeLevel = ClusterLevel.Second;

    // The recordings below it have the same output of --parse-snapshot for the same state.
    private const int FirstCorrectingLevel = ClusterLevel.Fourth;

    public static string Folder { get; } = Path.Combine(Repository.Root, "tests", "KvNode.Server.Tests", "Reference");

    /// <summary>The log with the writes that came at this level; empty if there are none.</summary>
    public static string[] Log(int log) => Read($"log-{log}");

    /// <returns>One result for each line of the log. They are empty below the log's level.</returns>
    public static string[] Recording(int log, int level)
    {
        if (level < log)
        {
            return [.. Log(log).Select(static _ => "")];
        }

        if (level <= LastWholeLevel)
        {
            return Read(NameOf(log, level));
        }

        var results = Array.ConvertAll(Recording(log, level - 1), static result => PartsOf(result).ToList());
        foreach (var change in Read(NameOf(log, level)).Select(static line => line.Split(':', 3)))
        {
            var (parts, at) = (results[int.Parse(change[0], CultureInfo.InvariantCulture) - 1], int.Parse(change[1], CultureInfo.InvariantCulture));
            parts.AddRange(Enumerable.Repeat("", Math.Max(0, at + 1 - parts.Count)));
            parts[at] = change[2][..^1];
        }

        return Array.ConvertAll(results, static parts => string.Concat(parts));
    }

    /// <summary>The lines at which the output of <c>--parse-snapshot</c> has changed since the release of this level. A tool's output has no level.</summary>
    public static IEnumerable<int> ChecksWithCorrectedCommands(int log, int level) => Enumerable.Range(level + 1, ClusterLevel.OfThisProgram - level)
        .Where(static later => later >= FirstCorrectingLevel)
        .SelectMany(later => Read(NameOf(log, later)))
        .Select(static line => line.Split(':', 3))
        .Where(static change => change[2].StartsWith(" | commands ", StringComparison.Ordinal))
        .Select(static change => int.Parse(change[0], CultureInfo.InvariantCulture) - 1);

    /// <summary>Writes the recording of a level that no release has.</summary>
    public static void Record(int log, int level, string[] results)
    {
        var before = Recording(log, level - 1);
        var changes = results.SelectMany((result, line) =>
        {
            var old = PartsOf(before[line]);
            return PartsOf(result).Index().Where(part => part.Item != old.ElementAtOrDefault(part.Index))
                .Select(part => FormattableString.Invariant($"{line + 1}:{part.Index}:{part.Item};\n"));
        });
        File.WriteAllText(Path.Combine(Folder, $"{NameOf(log, level)}.txt"), string.Concat(changes));
    }

    /// <summary>The reply or the digest comes first.</summary>
    public static string[] PartsOf(string result) => PartBorder().Split(result);

    private static string NameOf(int log, int level) => $"log-{log}.level-{level}";

    private static string[] Read(string name)
    {
        var path = Path.Combine(Folder, $"{name}.txt");
        if (!File.Exists($"{path}.gz"))
        {
            return File.Exists(path) ? File.ReadAllLines(path) : [];
        }

        using var reader = new StreamReader(new GZipStream(File.OpenRead($"{path}.gz"), CompressionMode.Decompress), Encoding.ASCII);
        return reader.ReadToEnd()[..^1].Split('\n');
    }

    [GeneratedRegex(@"(?= \| (steps|replicas|messages|commands) )", RegexOptions.ExplicitCapture)]
    private static partial Regex PartBorder();
}
