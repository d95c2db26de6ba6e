using System.Diagnostics;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests.Archive;

/// <summary>The tools read a long log from an S3 that takes 30 ms for each request, with 256 MB of memory.</summary>
public sealed class LongLogTests : IDisposable
{
    private const int SegmentsOfADay = 17_280;

    private readonly TempDirectory _folder = new("long-log");
    private readonly S3Mock _s3 = new();

    public void Dispose()
    {
        _s3.Dispose();
        _folder.Dispose();
    }

    [Theory(Explicit = true)]
    [InlineData(SegmentsOfADay, 10_000)]
    [InlineData(64, 7_000_000)]
    public void RestoreAndLogTakeLessThanTwoMinutes(int segments, int valueBytes)
    {
        Archive(segments, valueBytes);
        _s3.Intercept = static _ =>
        {
            Thread.Sleep(30);
            return null;
        };
        Assert.Contains($"restored {segments} keys", Run("restore", S3Mock.Location, "--data", _folder.Sub("restored"), "--memory", "256mb"));
        Assert.Contains($"commands listed: {segments},", Run("log", S3Mock.Location, "--command", "SET"));
    }

    /// <summary>A real node writes the archive. Then each entry becomes a segment of its own.</summary>
    private void Archive(int writes, int valueBytes)
    {
        using (var node = NodeProcess.Start(_folder.Sub("data"), "--backup-to", _folder.Sub("whole"), "--durability", "low"))
        {
            _ = node.LogWith("Archived a full backup");
            using var client = node.Connect();
            var value = new byte[valueBytes];
            for (var i = 0; i < writes; i++)
            {
                Random.Shared.NextBytes(value);
                Assert.Equal("+OK", client.Text("SET", $"key:{i}", value));
            }

            using var whole = ObjectStore.Open(_folder.Sub("whole"));
            Assert.True(SpinWait.SpinUntil(() => Histories.Choose(whole).Last > (ulong)writes, TimeSpan.FromMinutes(1)));
            Assert.Equal(0, node.Terminate());
        }

        using var source = ObjectStore.Open(_folder.Sub("whole"));
        using var cut = new ModelStore();
        var history = Histories.Choose(source);
        var term = history.Backups[0].Position.Term;
        foreach (var entry in history.EntriesAfter(history.Backups[0], history.Last))
        {
            var name = Segment.Write(cut, history.Id, term, [entry], untilMs: 0).Name;
            (_s3.Objects[$"archive/{name}"], term) = (cut.Objects[name], entry.Id.Term);
        }

        foreach (var file in Directory.GetFiles(_folder.Sub("whole"), "*", SearchOption.AllDirectories).Where(static file => !file.EndsWith(".log", StringComparison.Ordinal)))
        {
            _s3.Objects[$"archive/{Path.GetRelativePath(_folder.Sub("whole"), file)}"] = File.ReadAllBytes(file);
        }
    }

    private string Run(params string[] arguments)
    {
        var clock = Stopwatch.StartNew();
        using var tool = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = arguments, Environment = _s3.Environment() });
        var peak = 0L;

        // The read fails once the process has ended.
        while (clock.Elapsed < TimeSpan.FromMinutes(2) && Record.Exception(() => peak = Math.Max(peak, tool.PrivateMemoryBytes)) is null)
        {
            Thread.Sleep(10);
        }

        Assert.True(tool.WaitForExit(TimeSpan.FromSeconds(1)) == 0, tool.ErrorText);
        TestContext.Current.TestOutputHelper?.WriteLine($"{arguments[0]}: {clock.Elapsed.TotalSeconds:F1} s, {peak >> 20} MiB");
        Assert.InRange(peak, 1, 256_000_000);
        return tool.OutputText + tool.ErrorText;
    }
}
