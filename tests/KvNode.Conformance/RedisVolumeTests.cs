using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary>A new node on the directory of a real Redis.</summary>
public sealed class RedisVolumeTests : IDisposable
{
    private const string Library = "#!lua name=l\nredis.register_function('seven', function() return 7 end)";

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _volume = new("volume");

    private string Dump => _volume.Sub("dump.rdb");

    private string Appended => _volume.Sub("appendonly.aof");

    public void Dispose()
    {
        _servers.Dispose();
        _volume.Dispose();
    }

    [Theory]
    [InlineData(Oracle.Redis8, "no", "yes")]
    [InlineData(Oracle.Redis8, "yes", "yes")]
    [InlineData(Oracle.Redis8, "yes", "no")]
    [InlineData(Oracle.Valkey9, "yes", "yes")]
    public void TheNodeHasWhatRedisLoads(Oracle oracle, string appendOnly, string preamble) => Seeds.Run(nameof(TheNodeHasWhatRedisLoads), random =>
    {
        string[] flags = ["--databases", "32", "--appendonly", appendOnly, "--aof-use-rdb-preamble", preamble];
        var redis = StartRedis(oracle, flags);
        using (var writer = redis.Connect(Patience))
        {
            RandomWrites.Send(writer, random, commands: 1000);
            NewerWrites.Round(writer, oracle, 1, isPlain: false);
            _ = writer.Call("FUNCTION", "LOAD", Library);
            _ = Do(redis, "BGREWRITEAOF");
            Until(() => Info(redis).Contains("aof_rewrite_in_progress:0", StringComparison.Ordinal));
            NewerWrites.Round(writer, oracle, 2, isPlain: false);
            RandomWrites.Send(writer, random, commands: 2000);
            _ = Do(redis, "SELECT 20", "SET session ada EX 100000", "SAVE", "SET unsaved 1");
        }

        Stop(redis);
        using var node = NodeProcess.Start(_volume.Path, flags);
        _ = Program(0, "compare", Address(StartRedis(oracle, flags)), $"127.0.0.1:{node.Port}");
        using var client = node.Connect(Patience);
        Assert.Equal(":7", client.Text("FCALL", "seven", "0"));
    });

    [Fact]
    public void TheFilesAreLoadedOnceAndRedisFindsThemAgain()
    {
        string[] flags = ["--databases", "32"];
        _ = Save(flags, "RPUSH queue a b", "SELECT 20", "HSET session name 1 city 2 age 3");
        var bytes = File.ReadAllBytes(Dump);
        Assert.Contains("set --databases", Refusal(65), StringComparison.Ordinal);
        using (var node = NodeProcess.Start(_volume.Path, flags))
        {
            _ = node.LogWith("Loaded 2 keys");
            using var client = node.Connect(Patience);
            Assert.Equal("redis", client.Call("CONFIG", "GET", "collection-order")[1].Text);
            _ = client.Call("SELECT", "20");
            Assert.Equal("name city age", string.Join(' ', client.Call("HKEYS", "session").Texts()));
            Run(node.Port, "LPOP queue; SAVE");
            node.Kill9();
        }

        // As after a copy of the volume.
        File.SetLastWriteTimeUtc(Dump, DateTime.UnixEpoch);
        AssertQueue("b");
        Assert.Equal(bytes, File.ReadAllBytes(Dump));

        Assert.Equal(":3", Save(flags, "RPUSH queue c"));
        Assert.Contains("has changed since this node loaded it", Refusal(64), StringComparison.Ordinal);
        File.Delete(_volume.Sub("redis-loaded"));
        AssertQueue("b");
        _ = Program(0, "check", _volume.Path);
    }

    [Fact]
    public void ARefusalNamesTheCommandAfterWhichANewerDumpLoads()
    {
        _ = Save([], "RPUSH queue a");
        AssertQueue("a");
        _ = Save([], "RPUSH queue b");
        File.WriteAllText(_volume.Sub("users.acl"), "");
        _ = Tool.RunOk("sh", ["-c", Refusal(64).Split("move the node's files aside: ")[1].Split('\n')[0]]);
        Assert.True(File.Exists(_volume.Sub("users.acl")));
        AssertQueue("a b");
    }

    [Fact]
    public void ADamagedDumpIsRefusedAndVersion15IsRead()
    {
        _ = Save([], "RPUSH queue a b");
        var bytes = File.ReadAllBytes(Dump);
        File.WriteAllBytes(Dump, [.. bytes[..^1], (byte)~bytes[^1]]);
        Assert.Matches("checksum is wrong.*move away '[^']*/dump.rdb'", Refusal(65));
        File.WriteAllBytes(Dump, bytes[..^12]);
        Assert.Contains("dump.rdb is truncated", Refusal(65), StringComparison.Ordinal);
        File.WriteAllBytes(Dump, [.. "REDIS0015"u8, .. bytes[9..^8], .. new byte[8]]);
        AssertQueue("a b");
    }

    [Fact]
    public void AnUnknownTypeIsNamedAndTheFlagsOfTheUserHold()
    {
        _ = Save([], "RPUSH queue a", "ARSET array 0 x");
        Assert.Contains("KvNode lacks: array", Refusal(65), StringComparison.Ordinal);
        using var node = NodeProcess.Spawn(
            new NodeOptions { DataDirectory = _volume.Path, Arguments = ["--replicaof-skip-unknown", "yes", "--collection-order", "bytes", "--requirepass", "secret"] },
            Ports.Free());
        Until(() => TryAsk(node, "DBSIZE").StartsWith("-NOAUTH", StringComparison.Ordinal), () => node.ErrorText);
        using var client = node.Connect(Patience);
        Assert.Equal(("+OK", ":1", "bytes"), (client.Text("AUTH", "secret"), client.Text("DBSIZE"), client.Call("CONFIG", "GET", "collection-order")[1].Text));
    }

    [Theory]
    [InlineData("", "")]
    [InlineData("", "#TS:1\r\n")]
    [InlineData("", "*3\r\n$5\r\nRPU")]
    [InlineData("", "*3\r\n$5")]
    [InlineData("; MULTI; RPUSH queue b", "")]
    public void ACorruptTailBelowItsLimitIsLeftOutAsInRedis(string open, string torn)
    {
        const string Flag = "--aof-load-corrupt-tail-max-size";
        var tail = torn + new string('\0', 4096);
        var text = Commands("RPUSH queue a" + open) + tail;
        File.WriteAllText(Appended, text);
        Assert.Contains($"{Flag} {tail.Length + 1}", Refusal(65, Flag, $"{tail.Length}", "--aof-load-truncated", "no"), StringComparison.Ordinal);
        string[] flags = [Flag, $"{tail.Length + 1}", "--aof-load-truncated", "no", "--appendonly", "yes"];
        using var node = NodeProcess.Start(_volume.Path, flags);
        _ = node.LogWith("bytes are left out");
        Assert.Equal(text, File.ReadAllText(Appended));
        using var client = node.Connect(Patience);
        using var redis = StartRedis(Oracle.Redis8, flags).Connect(Patience);
        Assert.All([client, redis], static server => Assert.Equal("[\"a\"]", server.Text("LRANGE", "queue", "0", "-1")));
    }

    [Fact]
    public void OnlyTheLastFileMayHaveACorruptTail()
    {
        string[] flags = ["--aof-load-corrupt-tail-max-size", "4"];
        _ = Directory.CreateDirectory(_volume.Sub("appendonlydir"));
        File.WriteAllText(_volume.Sub("appendonlydir/appendonly.aof.manifest"), "file a seq 1 type i\nfile b seq 2 type i\n");
        File.WriteAllText(_volume.Sub("appendonlydir/a"), Commands("SET a 1") + "\0");
        File.WriteAllText(_volume.Sub("appendonlydir/b"), "\0\0\0");
        Assert.DoesNotContain(flags[0], Refusal(65, flags), StringComparison.Ordinal);
        File.WriteAllText(_volume.Sub("appendonlydir/a"), Commands("SET a 1"));
        using var node = NodeProcess.Start(_volume.Path, flags);
        Assert.Equal(":1", TryAsk(node, "DBSIZE"));
    }

    /// <summary>The compressed bytes give a shorter text, so a node that unpacks them all calls the file damaged.</summary>
    [Theory]
    [InlineData("00", "0176", "a key of 396000000 bytes")]
    [InlineData("F5", "", "a library of 396000000 bytes")]
    [InlineData("FA", "0176", null)]
    [InlineData("FA016E", "", null)]
    public void AHugeCompressedTextIsJudgedByItsStatedLength(string before, string after, string? refusal)
    {
        const int PackedBytes = 4_500_000;
        var head = Convert.FromHexString($"{before}C380{PackedBytes:X8}80{88 * PackedBytes:X8}");
        File.WriteAllBytes(Dump, [.. "REDIS0011"u8, .. head, .. new byte[PackedBytes], .. Convert.FromHexString(after + "00016B0176FF"), .. new byte[sizeof(long)]]);
        if (refusal is not null)
        {
            Assert.Contains(refusal, Refusal(65), StringComparison.Ordinal);
        }

        using var node = NodeProcess.Start(_volume.Path, "--replicaof-skip-unknown", refusal is null ? "no" : "yes");
        using var client = node.Connect(Patience);
        Assert.Equal("[\"k\"]", client.Text("KEYS", "*"));
    }

    [Fact]
    public void AnOldFileWithATruncatedTailIsReadAsRedisDoes()
    {
        var text = Commands("RPUSH queue a; PEXPIREAT queue 1000; RPUSH queue b; PERSIST queue; SET gone 1 PXAT 1000; SETEX stays 100000 1; "
            + "XGROUP CREATE s g 0 MKSTREAM; XGROUP CREATECONSUMER s g c; MULTI; RPUSH queue c; RPUSH queue d")[..^3];
        File.WriteAllText(Appended, text);
        Assert.Contains("redis-check-aof", Refusal(65, "--aof-load-truncated", "no"), StringComparison.Ordinal);
        using var node = NodeProcess.Start(_volume.Path);
        _ = node.LogWith("is truncated");
        Assert.Equal(text, File.ReadAllText(Appended));
        using var client = node.Connect(Patience);
        using var redis = StartRedis(Oracle.Redis8, ["--appendonly", "yes"]).Connect(Patience);
        Assert.All([client, redis], static server =>
        {
            Assert.Equal((":2", ":0", ":1"), (server.Text("LLEN", "queue"), server.Text("EXISTS", "gone"), server.Text("EXISTS", "stays")));
            Assert.InRange(server.Call("XINFO", "CONSUMERS", "s", "g")[0].Field("idle")!.Integer, 0, 86_400_000);
        });
    }

    [Fact]
    public void ClientsGetLoadingMeanwhile()
    {
        // The load waits for a writer of the pipe.
        _ = Tool.RunOk("mkfifo", [Dump]);
        using var node = NodeProcess.Spawn(new NodeOptions { DataDirectory = _volume.Path }, Ports.Free());
        _ = node.LogWith("Clients get -LOADING");
        Assert.Equal("-LOADING Redis is loading the dataset in memory", TryAsk(node, "PING"));
        Assert.Contains("loading:1", TryAsk(node, "INFO"), StringComparison.Ordinal);
    }

    [Fact]
    public void AStopOrACrashStartsTheLoadAgain()
    {
        const int Pushes = 200_000;
        File.WriteAllText(Appended, string.Concat(Enumerable.Repeat(Commands("RPUSH queue element"), Pushes)));
        foreach (var end in (Action<NodeProcess>[])[static node => Assert.Equal(0, node.Terminate()), static node => node.Kill9()])
        {
            using var ended = NodeProcess.Spawn(new NodeOptions { DataDirectory = _volume.Path, Arguments = ["--write-buffer", "1mb"] }, Ports.Free());
            Until(() => new FileInfo(_volume.Sub("lmdb/data.mdb")) is { Exists: true, Length: > 1 << 20 }, () => ended.ErrorText);
            end(ended);
        }

        using var last = NodeProcess.Start(_volume.Path);
        using var client = last.Connect(Patience);
        Assert.Equal(Pushes, client.Call("LLEN", "queue").Integer);
    }

    private static string Commands(string commands) => string.Concat(commands.Split("; ").Select(static command => command.Split(' '))
        .Select(static words => $"*{words.Length}\r\n" + string.Concat(words.Select(static word => $"${word.Length}\r\n{word}\r\n"))));

    private static string TryAsk(NodeProcess node, string command)
    {
        try
        {
            using var client = node.Connect(Patience);
            return client.Text(command);
        }
        catch (Exception e) when (e is IOException or System.Net.Sockets.SocketException)
        {
            return e.Message;
        }
    }

    private static void Stop(RedisProcess redis) => _ = Tool.RunOk("redis-cli", ["-p", $"{redis.Port}", "SHUTDOWN", "NOSAVE"]);

    private RedisProcess StartRedis(Oracle oracle, string[] flags)
    {
        var redis = _servers.Start(oracle, ["--dir", _volume.Path, .. flags]);
        Until(redis, "PING", "+PONG");
        return redis;
    }

    private string Save(string[] flags, params string[] commands)
    {
        var redis = StartRedis(Oracle.Redis8, flags);
        var reply = Do(redis, commands);
        _ = Do(redis, "SAVE");
        Stop(redis);
        return reply;
    }

    private string Refusal(int exitCode, params string[] flags)
    {
        var refusal = Assert.Throws<NodeStartException>(() => NodeProcess.Start(_volume.Path, flags).Dispose());
        Assert.True(refusal.ExitCode == exitCode, refusal.Message);
        return refusal.Message;
    }

    private void AssertQueue(string elements)
    {
        using var node = NodeProcess.Start(_volume.Path);
        using var client = node.Connect(Patience);
        Assert.Equal(elements, string.Join(' ', client.Call("LRANGE", "queue", "0", "-1").Texts()));
        Assert.Equal(0, node.Terminate());
    }
}
