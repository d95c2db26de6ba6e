using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A real full disk: a small tmpfs. Needs root for the mount. Most tests run on a plain node, and on one that can be a shard.</summary>
public sealed class DiskFullTests : IDisposable
{
    private const int ValueBytes = 8000;

    private readonly TempDirectory _directory = new("diskfull");
    private readonly string _mount;
    private bool _mounted;

    public DiskFullTests() => _mount = _directory.Sub("disk");

    public void Dispose()
    {
        if (_mounted)
        {
            _ = Tool.Run("umount", ["-l", _mount]);
        }

        _directory.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void SmallDiskFillsUpThenIsEnlargedAndNothingAnsweredIsLost(bool isShard)
    {
        Mount("40m");
        using var node = new NodeSlot(StartWithoutReserve(isShard));
        using var client = node.Current.Connect();
        var stored = FillUntilRefused(client, 0);
        AssertServesReads(client, stored);
        Assert.StartsWith("-MISCONF ", client.Text("SET", "another", new byte[ValueBytes]), StringComparison.Ordinal);

        // Restart on the full disk: what was answered is there, and reads work.
        node.Current.Kill9();
        node.Replace(node.Current.Restart());
        using var second = node.Current.Connect();
        AssertServesReads(second, stored);

        Remount("160m");
        SetWhenAccepted(second, "resumed", [1]);
        var more = stored + 300;
        for (var i = stored; i < more; i++)
        {
            SetWhenAccepted(second, Key(i), Value(i));
        }

        node.Current.Kill9();
        node.Replace(node.Current.Restart());
        using var third = node.Current.Connect();
        AssertServesReads(third, more);
        Assert.Equal($":{more + 1}", third.Text("DBSIZE"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void WritesResumeOnTheRunningNodeWhenSpaceIsBack(bool isShard)
    {
        Mount("40m");
        using var node = StartWithoutReserve(isShard);
        using var client = node.Connect();
        var stored = FillUntilRefused(client, 0);
        Remount("120m");
        SetWhenAccepted(client, "resumed", [1]);
        SetWhenAccepted(client, Key(stored), Value(stored));
        AssertServesReads(client, stored + 1);
        Assert.Equal(ExitCodes.Success, node.Terminate());
        using var again = node.Restart();
        using var reader = again.Connect();
        AssertServesReads(reader, stored + 1);
        Assert.Equal($":{stored + 2}", reader.Text("DBSIZE"));
    }

    [Fact]
    public void EmptyNodeIsSmallAndKeepsRoomInItsLogWhenAnotherProgramFillsTheDisk()
    {
        Mount("600m");
        var data = Path.Combine(_mount, "data");
        using var node = new NodeSlot(NodeProcess.Start(data, "--wal-segment-size", "64mb"));
        Waiting.Until(() => Directory.GetFiles(data, "*.wal", SearchOption.AllDirectories).Length == 2, "the second segment is not made");
        var drive = new DriveInfo(_mount);
        Assert.InRange(drive.TotalSize - drive.TotalFreeSpace, 0, 8 << 20);

        Remount("16m");
        var filler = Path.Combine(_mount, "filler");
        _ = Assert.Throws<IOException>(() => File.AppendAllBytes(filler, new byte[16 << 20]));

        // The restart needs a vote in the log.
        node.Current.Kill9();
        node.Replace(node.Current.Restart());
        using var client = node.Current.Connect();
        Assert.Equal("+OK", client.Text("SET", "gone", "soon"));
        Assert.Equal(":1", client.Text("DEL", "gone"));
        var stored = FillUntilRefused(client, 0);
        node.Current.Kill9();
        node.Replace(node.Current.Restart());
        using var second = node.Current.Connect();
        AssertServesReads(second, stored);

        File.Delete(filler);
        SetWhenAccepted(second, Key(stored), Value(stored));
        AssertServesReads(second, stored + 1);
    }

    [Fact]
    public void CompactionRefusesWithoutRoomAndGivesUpWhenTheDiskFills()
    {
        Mount("30m");
        var data = Path.Combine(_mount, "data");
        var faults = new FaultControl(_directory, Path.Combine(data, "lmdb", "compact"));
        faults.Set("fsync=delay:150");
        using var node = NodeProcess.Start(new NodeOptions
        {
            DataDirectory = data,
            Arguments = ["--wal-segment-size", "1mb", "--write-buffer", "1mb", "--disk-reserve", "0"],
            Environment = faults.Environment,
        });
        using var client = node.Connect();
        CompactionTests.AddBallast(client, 2500);
        Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
        Assert.Matches(@"^-ERR not enough disk space: the compaction needs \d+ bytes, and \d+ are free$", client.Text("RAFT", "COMPACT"));

        Remount("80m");
        Assert.Equal("+OK", client.Text("RAFT", "COMPACT"));
        Waiting.Until(() => CompactionTests.Info(client, "store_compact_phase") == "copying", "the copy does not begin");
        var filler = Path.Combine(_mount, "filler");
        _ = Assert.Throws<IOException>(() => File.AppendAllBytes(filler, new byte[80 << 20]));
        Assert.Equal("err", CompactionTests.AwaitEnd(client));
        Assert.Matches("nearly full|no space|cut short", CompactionTests.Info(client, "store_compact_last_error"));
        Assert.False(Directory.Exists(Path.Combine(data, "lmdb", "compact")));

        File.Delete(filler);
        faults.Set("");
        SetWhenAccepted(client, "resumed", [1]);
        Assert.Equal("ok", CompactionTests.Compact(client));
        Assert.Equal(":2501", client.Text("DBSIZE"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AfterFlushAllAFullNodeCompactsAndTakesWritesAgain(bool isShard)
    {
        Mount("64m");
        using var node = Start(isShard, Path.Combine(_mount, "data"), "--wal-segment-size", "64mb");
        using var client = node.Connect();
        _ = FillToTheReserve(client);
        Assert.Equal("+OK", client.Text("FLUSHALL"));
        Assert.Equal("ok", CompactionTests.Compact(client));
        Assert.InRange(long.Parse(CompactionTests.Info(client, "store_file_bytes")), 1, 1 << 20);
        SetWhenAccepted(client, "resumed", [1]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ANodeOnItsReserveDeliversMessagesAndLetsAnOperatorTurnOnEviction(bool isShard)
    {
        Mount("64m");
        using var node = Start(isShard, Path.Combine(_mount, "data"), "--wal-segment-size", "1mb");
        using var client = node.Connect();
        using var subscriber = node.Connect();
        _ = subscriber.Call("SUBSCRIBE", "news");
        _ = FillToTheReserve(client);
        Assert.Equal(":1", client.Text("PUBLISH", "news", "full"));
        Assert.Equal("+OK", client.Text("ACL", "SETUSER", "ann", "on"));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", "5mb", "maxmemory-policy", "allkeys-lru"));
        SetWhenAccepted(client, "resumed", [1]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ANodeOnItsReserveSaysHowMuchToFree(bool isShard)
    {
        Mount("64m");
        var filler = Path.Combine(_mount, "filler");
        File.WriteAllBytes(filler, new byte[20 << 20]);
        using var node = Start(isShard, Path.Combine(_mount, "data"), "--wal-segment-size", "1mb");
        using var client = node.Connect();
        var missingBytes = 0L;
        Waiting.Until(
            () =>
            {
                _ = FillToTheReserve(client);
                missingBytes = long.Parse(CompactionTests.Info(client, "store_reserve_missing_bytes"));
                return missingBytes > 0 && node.Process.ErrorText.Contains("kept for commands that delete. Delete keys or other files to free ", StringComparison.Ordinal);
            },
            "the node does not say how much to free");
        Assert.InRange(missingBytes, 1, 10 << 20);

        File.Delete(filler);
        SetWhenAccepted(client, "resumed", [1]);
        Assert.Equal("0", CompactionTests.Info(client, "store_reserve_missing_bytes"));
    }

    /// <summary>The reserve is 16 MiB, and a backup of the 20 MiB of values would leave about 10.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void BackupsStopBeforeTheReserve(bool isShard)
    {
        Mount("64m");
        var data = Path.Combine(_mount, "data");
        string[] flags = ["--wal-segment-size", "1mb", "--disk-reserve", "25"];
        using (var first = Start(isShard, data, flags))
        {
            using var writer = first.Connect();
            Assert.All(Enumerable.Range(0, 26), batch => Assert.Equal("+OK", writer.Text(["MSET", .. PairsOf(batch)])));
            Assert.Equal("+OK", writer.Text("RAFTSHRINKLOG"));
            Assert.Equal(ExitCodes.Success, first.Terminate());
        }

        File.WriteAllBytes(Path.Combine(_mount, "filler"), new byte[Math.Max(0, new DriveInfo(_mount).AvailableFreeSpace - (30 << 20))]);
        using var node = Start(isShard, data, [.. flags, "--backup-to", Path.Combine(_mount, "archive")]);
        using var client = node.Connect();
        _ = node.LogWith("/full' is nearly full");
        Assert.Matches(@"^-ERR .*no space left in .*, where 2\d MiB must stay free", client.Text("RAFTSNAPSHOT"));
        Assert.Equal("+OK", client.Text("SET", "still", "taken"));

        File.Delete(Path.Combine(_mount, "filler"));
        Remount("200m");
        Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));

        static IEnumerable<RespArgument> PairsOf(int batch) => Enumerable.Range(100 * batch, 100).SelectMany(static i => (RespArgument[])[Key(i), Value(i)]);
    }

    [Fact]
    public void AShardWithoutAReserveLetsItsUserDeleteWithTheSpaceOfAMove()
    {
        Mount("40m");
        using var node = NodeProcess.Start(Path.Combine(_mount, "data"), "--cluster-mode", "--wal-segment-size", "1mb", "--disk-reserve", "0");
        using var client = node.Connect();
        Waiting.Until(() => File.Exists(Path.Combine(_mount, "data", "store.reserve")), "the node keeps no space");
        var stored = FillUntilRefused(client, 0);
        Waiting.Until(
            () =>
            {
                stored = FillUntilRefused(client, stored);
                return client.Text("SET", "a", "b").Contains("kept for commands that delete", StringComparison.Ordinal);
            },
            "the node does not release its space");

        // The node refuses deletions while it repeats a failed flush.
        for (var i = 0; i < stored * 9 / 10; i++)
        {
            Waiting.Until(() => client.Text("DEL", Key(i)) == ":1", "a deletion is refused");
        }

        SetWhenAccepted(client, "resumed", [1]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void DeletionsPassBesideRefusedWritesAndAfterAKill(bool isShard)
    {
        Mount("64m");
        using var node = new NodeSlot(Start(isShard, Path.Combine(_mount, "data"), "--wal-segment-size", "1mb"));
        using var first = node.Current.Connect();
        var stored = FillToTheReserve(first);
        node.Current.Kill9();
        node.Replace(node.Current.Restart());
        using var client = node.Current.Connect();
        AssertServesReads(client, stored);
        DeleteBesideWrites(node.Current, stored);
        SetWhenAccepted(client, "resumed", [1]);
        node.Current.Kill9();
        node.Replace(node.Current.Restart());
        using var last = node.Current.Connect();
        AssertServesReads(last, stored / 2);
    }

    /// <summary>Each deleted key rewrites a page of its own, so all deletions together would need the whole store once more.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ScatteredDeletionsAreFlushedInPortionsThatFitTheReserve(bool isShard)
    {
        const int Spread = 7919;
        Mount("40m");
        using var node = Start(isShard, Path.Combine(_mount, "data"), "--wal-segment-size", "64mb");
        using var client = node.Connect();
        var batches = 0;
        while (client.Text(["MSET", .. KeysOf(batches).SelectMany(static key => (RespArgument[])[key, new byte[500]])]) == "+OK")
        {
            batches++;
        }

        foreach (var batch in Enumerable.Range(0, batches).Where(static batch => batch % 10 != 0))
        {
            Assert.Equal(":100", client.Text(["DEL", .. KeysOf(batch)]));
        }

        Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
        SetWhenAccepted(client, "resumed", [1]);

        static IEnumerable<RespArgument> KeysOf(int batch) => Enumerable.Range(100 * batch, 100).Select(static i => (RespArgument)Key(i * Spread % 100_003));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ALeaderOnItsReserveTakesTheDeletionsOfAnotherMember(bool isShard)
    {
        // Both members are short of space, so a hand-over does not help.
        Mount("128m");
        using var first = Start(isShard, Path.Combine(_mount, "first"), "--wal-segment-size", "1mb");
        using var second = Start(isShard, Path.Combine(_mount, "second"), "--wal-segment-size", "1mb", "--join", $"127.0.0.1:{first.Port}");
        Waiting.Until(() => HasCaughtUp(second), "the second member does not catch up");
        using var client = second.Connect();
        var stored = FillToTheReserve(client);
        DeleteBesideWrites(client.Call("ROLE")[0].Text == "master" ? first : second, stored);
        SetWhenAccepted(client, "resumed", [1]);
        AssertServesReads(client, stored / 2);
    }

    /// <summary>The log has room for the value, and the store then has none.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AWriteThatTheStoreCouldNeverFlushIsRefusedAlone(bool isShard)
    {
        Mount("80m");
        using var node = Start(isShard, Path.Combine(_mount, "data"), "--wal-segment-size", "1mb");
        using var client = node.Connect();
        var value = new byte[45 << 20];
        new Random(1).NextBytes(value);
        Assert.EndsWith("kept for commands that delete", client.Text("SET", "large", value), StringComparison.Ordinal);
        _ = node.LogWith("Some writes are refused");
        Assert.Equal("+OK", client.Text("SET", "smaller", value[..(20 << 20)]));
        Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
    }

    /// <summary>statfs reports no blocks and no free blocks for it.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ATmpfsWithoutALimitTakesWritesAndBackups(bool isShard)
    {
        Mount("0");
        using var node = Start(isShard, Path.Combine(_mount, "data"), "--wal-segment-size", "1mb");
        using var client = node.Connect();
        Assert.All(Enumerable.Range(0, 400), i => Assert.Equal("+OK", client.Text("SET", Key(i), Value(i))));
        Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
        Assert.Equal("ok", CompactionTests.Compact(client));
        AssertServesReads(client, 400);
    }

    /// <summary>A member forwards no write before that, and closes the connection after <c>-LOADING</c>.</summary>
    private static bool HasCaughtUp(NodeProcess member)
    {
        using var client = member.Connect();
        return client.Text("DEL", "none") == ":0";
    }

    /// <summary>A refusal may end once more, when the log gives up a segment. The last refused write is a script, which has no flag that says that it takes space.</summary>
    private static int FillToTheReserve(RespClient client)
    {
        var stored = 0;
        Waiting.Until(
            () =>
            {
                stored = FillUntilRefused(client, stored);
                return client.Text("EVAL", "return redis.call('SET', 'a', 'b')", "0").Contains("kept for commands that delete", StringComparison.Ordinal);
            },
            "the node does not refuse writes for its reserve");
        return stored;
    }

    /// <summary>Deletes the upper half of the keys, while other clients try to write.</summary>
    private static void DeleteBesideWrites(NodeProcess node, int stored)
    {
        using var done = new CancellationTokenSource();
        var writers = Enumerable.Range(0, 3).Select(_ => Task.Factory.StartNew(Write, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)).ToArray();
        try
        {
            using var client = node.Connect();
            foreach (var keys in Enumerable.Range(stored / 2, stored - (stored / 2)).Chunk(20))
            {
                Assert.Equal($":{keys.Length}", client.Text([keys[0] % 3 == 0 ? "UNLINK" : "DEL", .. keys.Select(static i => (RespArgument)Key(i))]));
            }
        }
        finally
        {
            done.Cancel();
            Task.WaitAll(writers);
        }

        void Write()
        {
            using var writer = node.Connect();
            while (!done.IsCancellationRequested)
            {
                _ = writer.Text("SET", "other", "value");
            }
        }
    }

    private static int FillUntilRefused(RespClient client, int from)
    {
        for (var i = from; i < from + 100_000; i++)
        {
            var reply = client.Text("SET", Key(i), Value(i));
            if (reply != "+OK")
            {
                Assert.StartsWith("-MISCONF ", reply, StringComparison.Ordinal);
                Assert.Contains("space", reply, StringComparison.OrdinalIgnoreCase);
                return i;
            }
        }

        throw new InvalidOperationException("the small disk never fills up");
    }

    /// <summary>The node looks every now and then whether there is space again; until then it refuses.</summary>
    private static void SetWhenAccepted(RespClient client, string key, byte[] value) =>
        Waiting.Until(
            () =>
            {
                var reply = client.Text("SET", key, value);
                Assert.True(reply == "+OK" || reply.StartsWith("-MISCONF ", StringComparison.Ordinal), reply);
                return reply == "+OK";
            },
            "writes do not resume when space is back",
            seconds: 60);

    private static void AssertServesReads(RespClient client, int stored)
    {
        Assert.True(stored > 100, $"only {stored} values of {ValueBytes} bytes fitted");
        var keys = client.Call("KEYS", "fill:*");
        Assert.Equal(stored, keys.Count);
        for (var i = 0; i < stored; i += 37)
        {
            Assert.Equal(Value(i), client.Call("GET", Key(i)).Bytes);
        }
    }

    private static string Key(int number) => $"fill:{number:d6}";

    private static byte[] Value(int number)
    {
        var value = new byte[ValueBytes];
        new Random(number).NextBytes(value);
        return value;
    }

    private static NodeProcess Start(bool isShard, string data, params string[] flags) => NodeProcess.Start(data, isShard ? ["--cluster-mode", .. flags] : flags);

    /// <summary>Without a reserve, so that the log and the flush meet the end of the disk.</summary>
    private NodeProcess StartWithoutReserve(bool isShard) => Start(
        isShard, Path.Combine(_mount, "data"), "--wal-segment-size", "1mb", "--write-buffer", "1mb", "--disk-reserve", "0");

    private void Mount(string size)
    {
        Directory.CreateDirectory(_mount);
        Tmpfs.Mount(_mount, size);
        _mounted = true;
    }

    private void Remount(string size) => Tmpfs.Resize(_mount, size);
}
