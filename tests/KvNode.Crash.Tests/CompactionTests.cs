using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>RAFT COMPACT on a node under load: kills and power failures at each step, and a disk that fills up.</summary>
public sealed class CompactionTests : IDisposable
{
    private const int Writers = 3;

    // In a database of their own, which the load's checks do not count.
    private const string BallastDatabase = "1";

    private readonly TempDirectory _directory = new("compact");

    private string Data => _directory.Sub("data");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void TheFileShrinksAndInfoAndTheLogSaySo()
    {
        using var node = NodeProcess.Start(Options(Data));
        using var client = node.Connect();
        Assert.Equal(("0", "none"), (Info(client, "store_compact_in_progress"), Info(client, "store_compact_last_status")));
        Assert.Equal("-ERR no compaction is in progress", client.Text("RAFT", "COMPACT", "CANCEL"));
        AddBallast(client, 2500);
        _ = client.Call(["DEL", .. Enumerable.Range(0, 2500).Where(static i => i % 25 != 0).Select(static i => (RespArgument)$"ballast:{i}")]);
        Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
        var (file, live, free) = (Bytes(client, "file"), Bytes(client, "live"), Bytes(client, "free"));
        Assert.Equal(file, live + free);
        Assert.True(free > 10 * live, $"{free} bytes are free and {live} live");

        Assert.Equal("ok", Compact(client));
        Assert.InRange(new FileInfo(Path.Combine(Data, "lmdb", "data.mdb")).Length, 1, file / 15);
        Assert.Equal(":100", client.Text("DBSIZE"));
        Assert.Equal(ExitCodes.Success, node.Terminate());
        Assert.Matches($@"(?s)Compacting the store.*\(100 %\), time left: 0 s.*Compacted the store from {file} to \d+ bytes", node.ErrorText + node.Process.OutputText);
        Check(Data);
    }

    [Fact]
    public void AFollowerCompactsOnlyItsOwnStoreAndOnlyForAnAdmin()
    {
        using var leader = NodeProcess.Start(Options(Data));
        using var follower = NodeProcess.Start(_directory.Sub("follower"), "--join", $"127.0.0.1:{leader.Port}", "--write-buffer", "1mb");
        using var first = leader.Connect();
        using var second = follower.Connect();
        Assert.Equal("+OK", first.Text("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-@admin"));
        AddBallast(first, 300);
        Waiting.Until(() => second.Text("SELECT", BallastDatabase) == "+OK" && second.Text("DBSIZE") == ":300", "the follower does not catch up");
        Assert.Equal("ok", Compact(second));
        Assert.Equal("none", Info(first, "store_compact_last_status"));
        Assert.Equal("+OK", second.Text("SET", "after", "compaction"));
        Assert.Equal(":301", second.Text("DBSIZE"));
        Assert.Equal("+OK", second.Text("AUTH", "app", "secret"));
        Assert.StartsWith("-NOPERM ", second.Text("RAFT", "COMPACT"), StringComparison.Ordinal);
    }

    /// <summary>A power failure that loses nothing is a kill, so the journal has both for every step.</summary>
    [Fact]
    public void PowerLossOrAKillAtEachStepLosesNoAnsweredWrite() => Seeds.Run(nameof(PowerLossOrAKillAtEachStepLosesNoAnsweredWrite), random =>
    {
        var (data, path) = (_directory.Sub($"data{random.Next():x8}"), _directory.Sub($"journal{random.Next():x8}"));
        var load = CompactUnderJournal(data, path, random);
        var journal = PowerLossJournal.Read(path);
        var image = new CrashImage(journal);
        foreach (var (i, cut) in CutsOfCompaction(journal, random).Index())
        {
            var (place, mode) = (_directory.Sub("image"), (LossMode)(i % 4));
            image.Build(place, cut, mode, new Random(random.Next()));
            var answers = image.AnswersAt(cut, Writers);
            Check(place);
            using (var node = NodeProcess.Start(Options(place)))
            {
                _ = load.Verify(node.Port, writer => answers[writer], restart: false);
                AssertBallast(node, 300);
                Assert.False(Directory.Exists(Path.Combine(place, "lmdb", "compact")), $"cut {cut}, {mode}");
            }

            Directory.Delete(place, recursive: true);
        }
    });

    [Fact]
    public void ASlowCompactionRefusesASecondOneAndEndsByCancelKillOrStop() => Seeds.Run(nameof(ASlowCompactionRefusesASecondOneAndEndsByCancelKillOrStop), random =>
    {
        var data = _directory.Sub($"data{random.Next():x8}");
        var faults = new FaultControl(_directory, Path.Combine(data, "lmdb", "compact"));
        faults.Set("fsync=delay:150");
        using var node = new NodeSlot(NodeProcess.Start(Options(data) with { Environment = faults.Environment }));
        var load = new WriteLoad(Writers, random);
        using (var first = node.Current.Connect())
        {
            AddBallast(first, 2500);
        }

        foreach (var end in (string[])["cancel", "kill", "stop"])
        {
            using var client = node.Current.Connect();
            load.Start(node.Current.Port);
            Waiting.ForAnswers(load, 100, node.Current);
            Assert.Equal("+OK", client.Text("RAFT", "COMPACT"));
            Assert.Equal("-ERR a compaction is in progress already", client.Text("RAFT", "COMPACT"));
            Waiting.Until(() => Info(client, "store_compact_phase") == "copying", "the copy does not begin");
            if (end == "cancel")
            {
                Assert.Equal("+OK", client.Text("RAFT", "COMPACT", "CANCEL"));
                Assert.Equal("cancelled", AwaitEnd(client));
            }

            if (end == "kill")
            {
                node.Current.Kill9();
            }
            else
            {
                Assert.Equal(ExitCodes.Success, node.Current.Terminate());
            }

            load.Join();
            Assert.Equal(end == "kill", Directory.Exists(Path.Combine(data, "lmdb", "compact")));
            node.Replace(node.Current.Restart());
            _ = load.Verify(node.Current.Port);
            AssertBallast(node.Current, 2500);
        }
    });

    [Theory]
    [InlineData("write=ENOSPC")]
    [InlineData("fsync=EIO")]
    public void AFaultOfTheNewFileEndsOnlyTheCompaction(string fault)
    {
        var faults = new FaultControl(_directory, Path.Combine(Data, "lmdb", "compact"));
        faults.Set("fsync=delay:150");
        using var node = NodeProcess.Start(Options(Data) with { Environment = faults.Environment });
        using var client = node.Connect();
        AddBallast(client, 2500);
        Assert.Equal("+OK", client.Text("RAFT", "COMPACT"));
        Waiting.Until(() => Info(client, "store_compact_phase") == "copying", "the copy does not begin");
        faults.Set(fault);
        Assert.Equal("err", AwaitEnd(client));
        Assert.NotEmpty(Info(client, "store_compact_last_error"));
        faults.Set("");
        Waiting.Until(() => Compact(client) == "ok", "no compaction succeeds on the healed disk");
        AssertBallast(node, 2500);
    }

    /// <summary>Fills a database with keys of 2 KB, and leaves the client in it.</summary>
    internal static void AddBallast(RespClient client, int keys)
    {
        Assert.Equal("+OK", client.Text("SELECT", BallastDatabase));
        for (var first = 0; first < keys; first += 100)
        {
            var pairs = Enumerable.Range(first, 100).SelectMany(static i => (RespArgument[])[$"ballast:{i}", new byte[2000]]);
            Assert.Equal("+OK", client.Text(["MSET", .. pairs]));
        }
    }

    internal static string Info(RespClient client, string field) =>
        client.Call("INFO", "persistence").Text.Split("\r\n").Single(line => line.StartsWith(field + ":", StringComparison.Ordinal))[(field.Length + 1)..];

    /// <returns>The outcome, as INFO has it.</returns>
    internal static string Compact(RespClient client)
    {
        Assert.Equal("+OK", client.Text("RAFT", "COMPACT"));
        return AwaitEnd(client);
    }

    internal static string AwaitEnd(RespClient client)
    {
        Waiting.Until(() => Info(client, "store_compact_in_progress") == "0", "the compaction does not end");
        return Info(client, "store_compact_last_status");
    }

    private static long Bytes(RespClient client, string kind) => long.Parse(Info(client, $"store_{kind}_bytes"));

    private static void AssertBallast(NodeProcess node, int keys)
    {
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("SELECT", BallastDatabase));
        Assert.Equal(keys, client.Call("KEYS", "ballast:*").Count);
    }

    private static void Check(string place) => _ = Tool.RunOk(Repository.NodeBinary, ["check", place]);

    private static NodeOptions Options(string data) => new() { DataDirectory = data, Arguments = ["--wal-segment-size", "1mb", "--write-buffer", "1mb"] };

    private static WriteLoad CompactUnderJournal(string data, string journal, Random random)
    {
        Directory.CreateDirectory(data);
        using var notes = Posix.OpenAppend(journal);
        var load = new WriteLoad(Writers, random) { AfterAnswer = (writer, count) => PowerLossJournal.NoteAnswer(notes, writer, count) };
        using var node = NodeProcess.Start(Options(data) with
        {
            Environment = new Dictionary<string, string>(StringComparer.Ordinal)
            {
                ["LD_PRELOAD"] = Shim.PowerLoss,
                ["POWERLOSS_DIR"] = data,
                ["POWERLOSS_JOURNAL"] = journal,
            },
        });
        using var admin = node.Connect(TimeSpan.FromSeconds(60));
        AddBallast(admin, 300);
        load.Start(node.Port);
        Waiting.ForAnswers(load, 500, node);
        Assert.Equal("+OK", admin.Text("RAFT", "COMPACT"));

        // Flushes go to the old file, then to the new one, and the log that they cover goes.
        Waiting.Until(() => admin.Text("RAFTSHRINKLOG") == "+OK" && Info(admin, "store_compact_in_progress") == "0", "the compaction does not end");
        Assert.Equal("ok", Info(admin, "store_compact_last_status"));
        Waiting.ForAnswers(load, 200, node);
        Assert.Equal("+OK", admin.Text("RAFTSHRINKLOG"));
        node.FreezeAndKill9();
        load.Join();
        return load;
    }

    /// <summary>The new folder, some moments of the copy, each step of the swap, and the end of the journal. Four cuts in a row get the four
    /// kinds of loss.</summary>
    private static int[] CutsOfCompaction(PowerLossJournal journal, Random random)
    {
        var begin = After(JournalKind.MakeDirectory, "/compact");
        var swap = After(JournalKind.Rename, "/compact/data.mdb");
        var locked = After(JournalKind.Rename, "/compact/lock.mdb");
        var gone = After(JournalKind.RemoveDirectory, "/compact");
        var end = journal.Records.Count;
        return
        [
            begin, random.Next(begin, swap), swap - 1, random.Next(begin, swap),
            swap, swap, swap, swap,
            locked - 1, end, locked, gone,
        ];

        int After(JournalKind kind, string path) =>
            1 + journal.Records.Index().First(record => record.Item.Kind == kind && record.Item.Path.EndsWith(path, StringComparison.Ordinal)).Index;
    }
}
