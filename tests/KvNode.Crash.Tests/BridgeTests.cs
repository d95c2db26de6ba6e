using KvNode.Native;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A flush that fills the holes of an aged store, and rewrites the committed pages between them.</summary>
public sealed class BridgeTests : IDisposable
{
    private const int Rounds = 4;
    private const int PageBytes = 4096;

    // Each round appends to an eighth of the keys, whose pages are more than the largest step. An APPEND that is lost or applied twice would show.
    private const string Model = """
        local keys = 24000
        local function piece(key, round)
            if round == 0 then return string.rep('v', 1000) end
            return (key * key % 10007 * (round * 2 + 1) + key * round) % 1009 % 8 == 0 and tostring(round) or ''
        end

        """;

    private const string Write = Model + """
        for key = 1, keys do
            local text = piece(key, tonumber(ARGV[1]))
            if text ~= '' then redis.call('APPEND', key, text) end
        end
        return 1
        """;

    private const string CountWrong = Model + """
        local wrong = 0
        for key = 1, keys do
            local text = ''
            for round = 0, tonumber(ARGV[1]) do text = text .. piece(key, round) end
            if redis.call('GET', key) ~= text then wrong = wrong + 1 end
        end
        return wrong
        """;

    private readonly TempDirectory _directory = new("bridges");

    private string Data => _directory.Sub("data");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void TornAndDroppedSectorsOfBridgesLoseNothing() => Seeds.Run(nameof(TornAndDroppedSectorsOfBridgesLoseNothing), random =>
    {
        Age();
        var before = File.ReadAllBytes(Path.Combine(Data, "lmdb", "data.mdb"));
        var journal = FlushUnderJournal();
        var begin = journal.Records.Index().Single(static record => record.Item.Kind == JournalKind.Answer).Index;
        var bridges = journal.Records.Index().Skip(begin).Where(record => IsBridge(record.Item, before)).ToList();
        Assert.InRange(bridges.Count, 100, int.MaxValue);
        Assert.All(bridges, static bridge => Assert.InRange(bridge.Item.Offset, 2 * PageBytes, long.MaxValue));

        // The meta page is written through a descriptor that syncs.
        var meta = journal.Records.Index().First(record => record.Index > bridges[^1].Index && record.Item.Durable && record.Item.Object == bridges[0].Item.Object).Index;
        var image = new CrashImage(journal);
        int[] cuts = [meta, meta + 1, .. Enumerable.Range(0, Soak.IsOn ? 100 : 4).Select(_ => random.Next(bridges[0].Index + 1, meta))];
        foreach (var cut in cuts)
        {
            var place = _directory.Sub("image");
            image.Build(place, cut, LossMode.Sectors, new Random(random.Next()));
            Verify(place);
            Directory.Delete(place, recursive: true);
        }

        Directory.Delete(Data, recursive: true);
    });

    /// <summary>The flush tries again without bridges, though the fault lasts. A short write is completed.</summary>
    [Theory]
    [InlineData("bridge=ENOSPC")]
    [InlineData("bridge=EIO")]
    [InlineData("bridge=short")]
    public void ARefusedBridgeOnlyDelaysTheFlush(string fault)
    {
        var faults = new FaultControl(_directory, Data, "kv-flush");
        using (var node = StartLastRound(faults, fault))
        {
            using var client = node.Connect(TimeSpan.FromSeconds(60));
            Waiting.Until(() => client.Text("RAFTSHRINKLOG") == "+OK", "the flush never succeeds");
            Assert.Equal(fault != "bridge=short", faults.Failures.Length > 0);
            node.Kill9();
        }

        Verify(Data);
    }

    [Fact]
    public void AStepThatTheDiskLosesEndsTheProcess()
    {
        using (var node = StartLastRound(new FaultControl(_directory, Data, "kv-flush"), "writeback=EIO"))
        {
            using var client = node.Connect();
            client.Send("RAFTSHRINKLOG");
            Assert.Equal(ExitCodes.SyncFailed, node.WaitForExit());
            Assert.Contains("data.mdb", node.ErrorText, StringComparison.Ordinal);
        }

        Verify(Data);
    }

    private static NodeOptions Options(string data) => new() { DataDirectory = data, Arguments = ["--wal-segment-size", "1mb", "--flush-bridges", "always"] };

    private static bool IsBridge(JournalRecord write, byte[] before) =>
        write is { Kind: JournalKind.Write, Data.Length: >= PageBytes }
        && write.Offset < before.Length
        && write.Data.Span.ContainsAnyExcept((byte)0)
        && before.AsSpan((int)write.Offset).StartsWith(write.Data.Span);

    private static void Verify(string data)
    {
        _ = Tool.RunOk(Repository.NodeBinary, ["check", data]);
        using var node = NodeProcess.Start(Options(data));
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal(":0", client.Text("EVAL_RO", CountWrong, "0", $"{Rounds}"));
    }

    /// <summary>Runs and flushes all rounds but the last.</summary>
    private void Age()
    {
        using (var file = File.OpenHandle(_directory.Sub("probe"), FileMode.Create, FileAccess.Write))
        {
            Assert.SkipUnless(FileSystemStatus.Of(file).WritesInPlace, "bridges need a temporary directory on ext4 or XFS");
        }

        using var node = NodeProcess.Start(Options(Data));
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        for (var round = 0; round < Rounds; round++)
        {
            Assert.Equal(":1", client.Text("EVAL", Write, "0", $"{round}"));
            Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
        }

        Assert.Equal(ExitCodes.Success, node.Terminate());
    }

    private NodeProcess StartLastRound(FaultControl faults, string fault)
    {
        Age();
        faults.Set(fault);
        var node = NodeProcess.Start(Options(Data) with { Environment = faults.Environment });
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal(":1", client.Text("EVAL", Write, "0", $"{Rounds}"));
        return node;
    }

    private PowerLossJournal FlushUnderJournal()
    {
        var path = _directory.Sub("journal");
        _ = PowerLossJournal.NoteExisting(path, Data);
        using var notes = Posix.OpenAppend(path);
        using var node = NodeProcess.Start(Options(Data) with
        {
            Environment = new Dictionary<string, string>(StringComparer.Ordinal)
            {
                ["LD_PRELOAD"] = Shim.PowerLoss,
                ["POWERLOSS_DIR"] = Data,
                ["POWERLOSS_JOURNAL"] = path,
            },
        });
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal(":1", client.Text("EVAL", Write, "0", $"{Rounds}"));
        PowerLossJournal.NoteAnswer(notes, writer: 0, answers: 1);
        Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
        node.FreezeAndKill9();
        return PowerLossJournal.Read(path);
    }
}
