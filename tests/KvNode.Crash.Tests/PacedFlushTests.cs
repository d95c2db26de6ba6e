using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A flush writes its pages into the store's file step by step, long before it commits.</summary>
public sealed class PacedFlushTests : IDisposable
{
    private const int Keys = 3000;

    // A page for each: more than the largest step holds.
    private const int ValueBytes = 3000;

    private readonly TempDirectory _directory = new("paced");

    public void Dispose() => _directory.Dispose();

    /// <summary>The flush writes over pages that the one before it has freed. An APPEND that is replayed on a part of a flush would show.</summary>
    [Fact]
    public void PowerLossOrAKillBetweenItsStepsLosesNothingAndAppliesNothingTwice() =>
        Seeds.Run(nameof(PowerLossOrAKillBetweenItsStepsLosesNothingAndAppliesNothingTwice), random =>
        {
            const int Images = 8;
            var (data, path) = (_directory.Sub($"data{random.Next():x8}"), _directory.Sub($"journal{random.Next():x8}"));
            FlushUnderJournal(data, path);
            var journal = PowerLossJournal.Read(path);
            var image = new CrashImage(journal);
            var begin = journal.Records.Index().Single(static record => record.Item.Kind == JournalKind.Answer).Index;
            var writes = journal.Records.Index().Skip(begin).Where(static record => record.Item is { Kind: JournalKind.Write, Data.Length: >= 4096 }).ToList();
            Assert.InRange(writes.Sum(static write => (long)write.Item.Data.Length), Keys * ValueBytes, long.MaxValue);
            for (var i = 0; i < Images; i++)
            {
                var place = _directory.Sub("image");
                var cut = writes[random.Next(i * writes.Count / Images, (i + 1) * writes.Count / Images)].Index + 1;
                image.Build(place, cut, (LossMode)(i % 4), new Random(random.Next()));
                _ = Tool.RunOk(Repository.NodeBinary, ["check", place]);
                using (var node = NodeProcess.Start(Options(place)))
                {
                    using var client = node.Connect();
                    Assert.Equal($":{Keys}", client.Text("EVAL_RO", $"""
                        local whole = 0
                        for i = 1, {Keys} do if redis.call('GET', 'k' .. i) == string.rep('v', {ValueBytes}) .. '123' then whole = whole + 1 end end
                        return whole
                        """, "0"));
                }

                Directory.Delete(place, recursive: true);
            }
        });

    /// <summary>The flush's first sync fails, so the file shows how much the flush had written by then.</summary>
    [Fact]
    public void OnAnOverlayEachStepIsASync()
    {
        var data = _directory.Sub("data");
        var faults = new FaultControl(_directory, data, "kv-flush");
        faults.Set("fs=overlay fsync=EIO");
        using (var node = NodeProcess.Start(Options(data) with { Environment = faults.Environment }))
        {
            using var client = node.Connect(TimeSpan.FromSeconds(60));
            Assert.Equal(":1", client.Text("EVAL", $"for i = 1, {2 * Keys} do redis.call('SET', 'k' .. i, ARGV[1]) end return 1", "0", new string('v', ValueBytes)));
            client.Send("RAFTSHRINKLOG");
            Assert.Equal(ExitCodes.SyncFailed, node.WaitForExit());
        }

        Assert.InRange(new FileInfo(Path.Combine(data, "lmdb", "data.mdb")).Length, 0, 2 * Keys * ValueBytes * 3 / 4);
        using var again = NodeProcess.Start(Options(data));
        using var reader = again.Connect();
        Assert.Equal($":{2 * Keys}", reader.Text("DBSIZE"));
    }

    private static NodeOptions Options(string data) => new() { DataDirectory = data, Arguments = ["--wal-segment-size", "1mb", "--compression", "false"] };

    private static void FlushUnderJournal(string data, string journal)
    {
        Directory.CreateDirectory(data);
        using var notes = Posix.OpenAppend(journal);
        using var node = NodeProcess.Start(Options(data) with
        {
            Environment = new Dictionary<string, string>(StringComparer.Ordinal)
            {
                ["LD_PRELOAD"] = Shim.PowerLoss,
                ["POWERLOSS_DIR"] = data,
                ["POWERLOSS_JOURNAL"] = journal,
            },
        });
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        foreach (var (round, text) in new[] { new string('v', ValueBytes), "1", "2", "3" }.Index())
        {
            Assert.Equal(":1", client.Text("EVAL", $"for i = 1, {Keys} do redis.call('APPEND', 'k' .. i, ARGV[1]) end return 1", "0", text));
            if (round == 3)
            {
                PowerLossJournal.NoteAnswer(notes, writer: 0, answers: 1);
            }

            Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
        }

        node.FreezeAndKill9();
    }
}
