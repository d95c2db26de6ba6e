using KvNode.Conformance.Codis;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary>Files of a real Redis that come late, have renamed commands, or are larger than the node's memory.</summary>
public sealed class RedisVolumeEdgeTests : IDisposable
{
    private readonly RedisServers _servers = new();
    private readonly TempDirectory _volume = new("volume");

    public void Dispose()
    {
        _servers.Dispose();
        _volume.Dispose();
    }

    [Fact]
    public void ARenamedCommandLoadsWithTheSameSetting()
    {
        string[] flags = ["--appendonly", "yes", "--rename-command", "FLUSHDB", "x", "--rename-command", "DEL", "y"];
        Write(flags, "SET deleted 1", "x", "SET gone 1", "y gone", "SET expired 1", "EXPIRE expired -1", "SET stays 1");
        Assert.Matches("rename-command.*keys that they deleted come back", Refusal("--appendonly", "yes"));
        using var node = NodeProcess.Start(_volume.Path, flags);
        using var client = node.Connect(Patience);
        Assert.Equal(["stays"], client.Call("KEYS", "*").Texts());
    }

    [Theory]
    [InlineData("")]
    [InlineData("--maxmemory 100mb")]
    public void ANodeWithoutWritesLoadsALaterDump(string line)
    {
        var flags = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        Stop(NodeProcess.Start(_volume.Path, flags));
        using (var killed = NodeProcess.Start(_volume.Path, flags))
        {
            killed.Kill9();
        }

        Write([], "SET key 1", "SAVE");
        using var node = NodeProcess.Start(_volume.Path, flags);
        using var client = node.Connect(Patience);
        Assert.Equal(":1", client.Text("EXISTS", "key"));
        Assert.Equal(flags.Length == 0 ? "0" : $"{100 << 20}", client.Call("CONFIG", "GET", "maxmemory")[1].Text);
    }

    [Theory]
    [InlineData("CONFIG SET slowlog-max-len 7")]
    [InlineData("CONFIG SET slowlog-max-len 7; SET old 1; EVAL return 0; FLUSHALL")]
    public void ANodeWithoutKeysLoadsALaterDumpAndKeepsItsSettings(string commands)
    {
        var first = NodeProcess.Start(_volume.Path, "--maxmemory", "100mb");
        Run(first.Port, commands);
        Stop(first);
        Stop(NodeProcess.Start(_volume.Path, "--maxmemory", "200mb"));
        Write([], "SET key 1", "SAVE");
        using var node = NodeProcess.Start(_volume.Path);
        using var client = node.Connect(Patience);
        Assert.Equal(["key"], client.Call("KEYS", "*").Texts());
        Assert.Equal(["maxmemory", "0", "slowlog-max-len", "7"], client.Call("CONFIG", "GET", "maxmemory", "slowlog-max-len").Texts());
    }

    /// <summary>The new state would lack a password that no flag has.</summary>
    [Theory]
    [InlineData("slowlog-max-len 7", "first", ":1")]
    [InlineData("requirepass second", "second", ":0")]
    public void ADumpThatComesWhileTheNodeRunsOpensItToNobody(string setting, string password, string keys)
    {
        using var line = new RedisLine(isRedis: false);
        string[] flags = ["--dir", _volume.Path, "--requirepass", "first"];
        using (var first = line.Start(flags))
        {
            Run(line.Port, $"AUTH first; CONFIG SET {setting}");
            Write([], "SET key 1", "SAVE");
            first.Signal(Posix.SignalTerminate);
            Assert.Equal(0, first.WaitForExit(Patience));
        }

        using var node = line.Start(flags);
        using var client = new RespClient(line.Port, Patience);
        Assert.StartsWith("-NOAUTH", client.Text("DBSIZE"), StringComparison.Ordinal);
        Assert.Equal(("+OK", keys), (client.Text("AUTH", password), client.Text("DBSIZE")));
    }

    /// <summary>The dump may be a backup of the deleted keys.</summary>
    [Fact]
    public void ADumpThatWasThereBeforeTheDeletionBringsNoKeyBack()
    {
        var first = NodeProcess.Start(_volume.Path);
        Run(first.Port, "SET key 1");
        Write([], "SET key 1", "SAVE");
        Run(first.Port, "FLUSHALL");
        Stop(first);
        Stop(NodeProcess.Start(_volume.Path));
        using var node = NodeProcess.Start(_volume.Path);
        _ = node.LogWith("may be older than the deletion");
        using var client = node.Connect(Patience);
        Assert.Equal(":0", client.Text("DBSIZE"));
    }

    [Theory]
    [InlineData("SET own 1")]
    [InlineData("ACL SETUSER ada on")]
    [InlineData("FT.CREATE index SCHEMA n NUMERIC")]
    public void ANodeWithWritesKeepsItsState(string commands)
    {
        var first = NodeProcess.Start(_volume.Path, "--maxmemory", "100mb");
        Run(first.Port, commands);
        Stop(first);
        Stop(NodeProcess.Start(_volume.Path, "--maxmemory", "200mb"));
        Write([], "SET key 1", "SAVE");
        using var node = NodeProcess.Start(_volume.Path);
        _ = node.LogWith("the node has its own data");
        using var client = node.Connect(Patience);
        Assert.Equal(":0", client.Text("EXISTS", "key"));
    }

    [Fact]
    public void ControlCharactersOfAFileStayText()
    {
        var path = _volume.Sub("appendonly.aof");
        File.WriteAllText(path, "*1\r\n$7\r\nA\e[2J\nB\r\n");
        Assert.Contains(@"A\x1b[2J\x0aB", Refusal(), StringComparison.Ordinal);
        var target = _servers.Start(Oracle.Redis8, []);
        var text = Program(74, "sync", path, Address(target));
        Assert.Contains(@"A\x1b[2J\x0aB", text, StringComparison.OrdinalIgnoreCase);
        Assert.DoesNotContain('\e', text);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AStreamOfManyPiecesIsWhatRedisHas(bool isFollowed)
    {
        var redis = StartRedis([]);
        using var writer = redis.Connect(Patience);
        Assert.False(writer.Call("EVAL", """
            for i = 1, 20000 do redis.call('XADD', 's', i, 'f', i) end
            redis.call('XGROUP', 'CREATE', 's', 'g', 0)
            redis.call('XGROUP', 'CREATE', 's', 'idle', 5)
            for i = 1, 15000 do redis.call('XREADGROUP', 'GROUP', 'g', 'c' .. i % 3, 'COUNT', 1, 'STREAMS', 's', '>') end
            for i = 1, 9000, 2 do redis.call('XNACK', 's', 'g', 'FAIL', 'IDS', 1, i) end
            redis.call('XDEL', 's', 2)
            redis.call('XCFGSET', 's', 'IDMP-DURATION', 5000, 'IDMP-MAXSIZE', 10000)
            for i = 1, 6000 do redis.call('XADD', 's', 'IDMP', 'p' .. i % 2, string.rep('m', 20) .. i, '*', 'f', i) end
            redis.call('XGROUP', 'CREATE', 'empty', 'g', 0, 'MKSTREAM')
            return redis.call('EXPIRE', 's', 100000)
            """, 0).IsError);
        _ = Do(redis, "SAVE");
        using var node = isFollowed ? Follow(redis.Port) : NodeProcess.Start(_volume.Path);
        _ = Program(0, "compare", Address(redis), $"127.0.0.1:{node.Port}");

        // RESTORE reads the same stream whole.
        using var client = node.Connect(Patience);
        Assert.Equal("+OK", client.Text("RESTORE", "whole", 0, writer.Call("DUMP", "s").Bytes!));
        Assert.Equal(client.Call("DUMP", "whole").Bytes, client.Call("DUMP", "s").Bytes);
        Assert.Equal(client.Text("XINFO", "STREAM", "whole", "FULL"), client.Text("XINFO", "STREAM", "s", "FULL"));
        Assert.Equal(writer.Text("PEXPIRETIME", "s"), client.Text("PEXPIRETIME", "s"));
        Assert.Equal(0, node.Terminate());
        _ = Program(0, "check", isFollowed ? _volume.Sub("replica") : _volume.Path);
    }

    [Fact]
    public void AStreamNeedNotFitIntoTheMemory()
    {
        var redis = StartRedis(["--rdbcompression", "no"]);
        using var writer = redis.Connect(Patience);
        _ = writer.Call("EVAL", "local v = string.rep('v', 1000) for i = 1, 150000 do redis.call('XADD', 's', i, 'f', v) end", 0);
        _ = Do(redis, "XGROUP CREATE s g 0", "XREADGROUP GROUP g c COUNT 3 STREAMS s >", "XDEL s 2", "EXPIRE s 100000", "SAVE");
        using var node = StartSmall(_volume.Path);
        using var client = node.Connect(Patience);
        Assert.Equal(":149999", client.Text("XLEN", "s"));

        using var replica = Follow(redis.Port);
        using var reader = replica.Connect(Patience);
        Assert.Equal(client.Text("XINFO", "STREAM", "s", "FULL"), reader.Text("XINFO", "STREAM", "s", "FULL"));

        // The target refuses a RESTORE of this size.
        var target = _servers.Start(Oracle.Redis8, ["--proto-max-bulk-len", "10mb"]);
        _ = Program(0, "sync", _volume.Sub("dump.rdb"), Address(target));
        using var copy = target.Connect(Patience);
        string[] facts = ["length", "last-generated-id", "max-deleted-entry-id", "entries-added", "first-entry", "last-entry"];
        Assert.All(facts, fact => Assert.Equal($"{writer.Call("XINFO", "STREAM", "s").Field(fact)}", $"{copy.Call("XINFO", "STREAM", "s").Field(fact)}"));
        Assert.Equal(writer.Text("XPENDING", "s", "g"), copy.Text("XPENDING", "s", "g"));
        Assert.Equal(writer.Text("PEXPIRETIME", "s"), copy.Text("PEXPIRETIME", "s"));
    }

    [Theory]
    [InlineData(Oracle.Redis7)]
    [InlineData(null)]
    public void SyncBringsPendingEntriesThatAreLongerThanAnArgumentMayBe(Oracle? oracle)
    {
        var redis = StartRedis([]);
        using var writer = redis.Connect(Patience);
        Assert.False(writer.Call("EVAL", """
            for i = 1, 220000 do redis.call('XADD', 's', i, 'f', i) end
            redis.call('XGROUP', 'CREATE', 's', 'g', 0)
            redis.call('XGROUP', 'CREATE', 's', 'other', 5)
            redis.call('XREADGROUP', 'GROUP', 'other', 'c', 'COUNT', 3, 'STREAMS', 's', '>')
            for i = 1, 2150 do redis.call('XREADGROUP', 'GROUP', 'g', 'c' .. i % 3, 'COUNT', 100, 'STREAMS', 's', '>') end
            redis.call('XCLAIM', 's', 'g', 'c0', 0, 150, 'RETRYCOUNT', 70000)
            redis.call('XTRIM', 's', 'MINID', 50)
            redis.call('XDEL', 's', 77)
            if ARGV[1] == 'new' then redis.call('XNACK', 's', 'g', 'FAIL', 'IDS', 2, 999, 60) end
            return 1
            """, 0, oracle is null ? "new" : "old").IsError);
        _ = Do(redis, "SAVE");
        using var node = oracle is null ? NodeProcess.Start(_volume.Sub("target"), "--max-value", "2mb", "--durability", "low") : null;
        var port = node?.Port ?? _servers.Start(oracle!.Value, "--proto-max-bulk-len", "2mb").Port;
        _ = Program(0, "sync", _volume.Sub("dump.rdb"), $"127.0.0.1:{port}");
        using var copy = new RespClient(port, Patience);
        Assert.Equal(Facts(writer), Facts(copy));

        static string Facts(RespClient client)
        {
            string[] ofStream = ["length", "last-generated-id", "max-deleted-entry-id", "entries-added", "recorded-first-entry-id", "entries"];
            string[] ofGroup = ["name", "last-delivered-id", "entries-read", "pending"];
            var stream = client.Call("XINFO", "STREAM", "s", "FULL", "COUNT", 0);
            var groups = stream.Field("groups")!.Items!.SelectMany(group => ofGroup.Select(name => $"{group.Field(name)}"));
            return string.Join('\n', ofStream.Select(name => $"{stream.Field(name)}").Concat(groups));
        }
    }

    /// <summary>No package has the modules, so a node stands for a Redis with them.</summary>
    [Fact]
    public void AFilterAndASeriesNeedNotFitIntoTheMemory()
    {
        using var source = NodeProcess.Start(_volume.Sub("source"), "--durability", "low");
        using var writer = source.Connect(Patience);
        Run(source.Port, "BF.INSERT seen CAPACITY 2 EXPANSION 32768 ITEMS a b c; BF.RESERVE large 0.01 120000000; BF.MADD large a b; PEXPIRE large 9000000");
        Run(source.Port, "TS.CREATE raw IGNORE 5 9 LABELS a b; TS.CREATE sums; TS.CREATERULE raw sums AGGREGATION sum 70000");
        Assert.False(writer.Call("EVAL", "for i = 1, 30000 do redis.call('TS.ADD', 'raw', i * 7, i / 3) end", 0).IsError);
        _ = Tool.RunOk("redis-cli", ["-p", $"{source.Port}", "--rdb", _volume.Sub("dump.rdb")]);
        using var loaded = StartSmall(_volume.Path);

        // A node would send these types to a replica as commands, and Redis has them in its file.
        var dump = CodisVectors.Text(File.ReadAllBytes(_volume.Sub("dump.rdb")));
        using var redis = new FakeTarget(command => command switch
        {
            ["PSYNC", ..] => $"+FULLRESYNC {new string('a', 40)} 0\r\n${dump.Length}\r\n{dump}",
            ["REPLCONF", "ACK", ..] => "",
            _ => "+PONG\r\n",
        });
        using var replica = Follow(redis.Start().Port);
        NodeProcess[] nodes = [source, loaded, replica];
        _ = Assert.Single(nodes.Select(Facts).Distinct(StringComparer.Ordinal));

        static string Facts(NodeProcess node)
        {
            using var client = node.Connect(Patience);
            string[] commands =
            [
                "TS.ADD raw 999999 1", "TS.RANGE sums - +", "TS.MRANGE - + WITHLABELS FILTER a=b", "DUMP seen", "BF.INFO large", "BF.MEXISTS large a b c", "PEXPIRETIME large",
            ];
            return string.Join('\n', commands.Select(command => $"{ThresholdLoad.Call(client, command.Split(' '))}"));
        }
    }

    /// <summary>The runtime ends a process whose heap outgrows this limit of 128 MiB.</summary>
    private static NodeProcess StartSmall(string directory) => NodeProcess.Start(new NodeOptions
    {
        DataDirectory = directory,
        Arguments = ["--memory", "256mb"],
        Environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "8000000" },
    });

    private static void Stop(NodeProcess node)
    {
        using (node)
        {
            Assert.Equal(0, node.Terminate());
        }
    }

    /// <summary>A node with little memory that has taken the keys of a source by REPLICAOF, and follows it no more.</summary>
    private NodeProcess Follow(int port)
    {
        var node = StartSmall(_volume.Sub("replica"));
        try
        {
            using var client = node.Connect(Patience);
            Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", port));
            var info = "";
            Until(() => (info = client.Call("INFO", "replication").Text).Contains("status:up", StringComparison.Ordinal) || info.Contains("_problem", StringComparison.Ordinal));
            Assert.DoesNotContain("master_link_problem", info, StringComparison.Ordinal);
            Assert.Equal("+OK", client.Text("REPLICAOF", "NO", "ONE"));
            return node;
        }
        catch
        {
            node.Dispose();
            throw;
        }
    }

    private RedisProcess StartRedis(string[] flags)
    {
        var redis = _servers.Start(Oracle.Redis8, ["--dir", _volume.Path, .. flags]);
        Until(redis, "PING", "+PONG");
        return redis;
    }

    private void Write(string[] flags, params string[] commands)
    {
        var redis = StartRedis(flags);
        _ = Do(redis, commands);
        _ = Tool.RunOk("redis-cli", ["-p", $"{redis.Port}", "SHUTDOWN", "NOSAVE"]);
    }

    private string Refusal(params string[] flags) => Assert.Throws<NodeStartException>(() => NodeProcess.Start(_volume.Path, flags).Dispose()).Message;
}
