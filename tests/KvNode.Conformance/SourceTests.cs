using System.Globalization;
using KvNode.Conformance.SameAsRedis;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A node follows a real Redis, and takes its place.</summary>
public sealed class SourceTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _directory = new("source");
    private readonly NodeProcess _node;

    public SourceTests() => _node = NodeProcess.Start(_directory.Sub("data"));

    public void Dispose()
    {
        _node.Dispose();
        _directory.Dispose();
    }

    /// <summary>With a disk the source announces the length of its copy, and without one it does not.</summary>
    [Theory]
    [InlineData("yes")]
    [InlineData("no")]
    public void EverythingThatTheSourceWritesArrives(string isDiskless) => Seeds.Run($"{nameof(EverythingThatTheSourceWritesArrives)}({isDiskless})", random =>
    {
        using var redis = Start("--repl-diskless-sync", isDiskless);
        using var source = redis.Connect();
        using var client = _node.Connect();
        RandomWrites.Send(source, random, commands: 3000);
        _ = source.Text("EVAL", "for i = 1, 20000 do redis.call('RPUSH', 'long', i) redis.call('HSET', 'wide', i, i) end", "0");
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        RandomWrites.Send(source, random, commands: 3000);
        WaitForAll(source, client);
        RandomWrites.Send(source, random, commands: 3000);
        WaitForAll(source, client);
        Assert.StartsWith("-READONLY", client.Text("SET", "mine", "1"), StringComparison.Ordinal);
        Assert.StartsWith("-READONLY", client.Text("EVAL", "return redis.call('SET', 'mine', '1')", "0"), StringComparison.Ordinal);

        Assert.Equal((0, ""), Compare(redis));
        Assert.Equal("+OK", client.Text("REPLICAOF", "NO", "ONE"));
        SameAsRedisTests.CompareState(client, source);
        Assert.Equal("+OK", client.Text("SET", "mine", "1"));
    });

    [Fact]
    public void TheBalancerPortShowsTheLinkUntilTheCutover()
    {
        var port = Ports.Free();
        using var redis = Start();
        using var node = NodeProcess.Start(_directory.Sub("balanced"), "--balancer-addr", $"127.0.0.1:{port}");
        using var client = new RespClient(port, Patience);
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        Assert.Contains("role:slave\r\n", client.Call("INFO").Text, StringComparison.Ordinal);
        Until(() => client.Call("INFO", "replication").Text.Contains("master_link_status:up", StringComparison.Ordinal));
        Assert.Equal("+OK", client.Text("REPLICAOF", "NO", "ONE"));
        Assert.Contains("role:master\r\n", client.Call("INFO").Text, StringComparison.Ordinal);
    }

    /// <summary>FAILOVER at the source. Two replicas of each other would take no writes.</summary>
    [Fact]
    public void TheSourceCanHandOverToTheNode()
    {
        using var redis = Start();
        using var source = redis.Connect();
        using var client = _node.Connect();
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        Assert.Equal("+OK", source.Text("SET", "k", "1"));
        WaitForAll(source, client);

        // Somebody else cannot take the cluster away from it.
        using (var other = _node.Connect())
        {
            Assert.Equal("-ERR PSYNC FAILOVER replid must match my replid.", other.Text("PSYNC", new string('0', 40), "1", "FAILOVER"));
        }

        Assert.Equal("+OK", source.Text("FAILOVER"));
        Until(() => source.Call("INFO", "replication").Text.Contains("master_link_status:up", StringComparison.Ordinal));
        Assert.Equal("+OK", client.Text("SET", "k", "2"));
        Until(() => source.Text("GET", "k") == "\"2\"");
        Assert.Equal("-ERR PSYNC FAILOVER can't be sent to a master.", client.Text("PSYNC", "?", "-1", "FAILOVER"));
    }

    [Fact]
    public void WhatDiffersIsNamed()
    {
        using var redis = Start();
        using var source = redis.Connect();
        using var client = _node.Connect();
        string[] commands =
        [
            "SET same 1", "SET text 1", "RPUSH list a b", "SADD set a b", "ZADD board 1 a 2 b", "HSET hash a 1 b 2", "XADD stream 1-1 a 1", "XADD ids 1-1 a 1", "SET time 1 PXAT 99999999999999",
        ];
        foreach (var command in commands)
        {
            _ = source.Text(Script.Words(command));
            _ = client.Text(Script.Words(command));
        }

        Assert.Equal((0, ""), Compare(redis));
        foreach (var command in (string[])["SET text 2", "RPOPLPUSH list list", "SREM set a", "ZADD board 3 a", "HSET hash a 2", "XADD stream 2-1 a 1", "XSETID ids 2-1", "PERSIST time", "SET new 1"])
        {
            _ = client.Text(Script.Words(command));
        }

        Assert.Equal("+OK", source.Text("SET", "old", "1"));
        var (code, text) = Compare(redis);
        Assert.Equal(1, code);
        Assert.Equal(["board", "hash", "ids", "list", "new", "old", "set", "stream", "text", "time"], text.Split('\n').Select(static line => line.Split('"')[1]).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void TheCopyIsSeenWhenItIsCompleteAndNotBefore()
    {
        using var redis = Start();
        using var source = redis.Connect();
        using var client = _node.Connect();
        Assert.Equal("+OK", client.Text("SET", "old", "1"));
        _ = source.Text("EVAL", "for i = 1, 200000 do redis.call('SET', 'new' .. i, i) end", "0");
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        while (true)
        {
            var state = client.Text("EVAL_RO", "return {redis.call('EXISTS', 'old'), redis.call('DBSIZE')}", "0");
            if (state != "[:1, :1]")
            {
                Assert.Equal("[:0, :200000]", state);
                return;
            }

            Thread.Sleep(2);
        }
    }

    /// <summary>What cannot be stored replaces nothing.</summary>
    [Fact]
    public void ASourceThatCannotBeCopiedIsNamedAndChangesNothing()
    {
        using var redis = Start("--databases", "20");
        using var source = redis.Connect();
        using var client = _node.Connect();
        Assert.Equal("+OK", client.Text("SET", "old", "1"));
        Assert.Equal("+OK", source.Text("SELECT", "17"));
        Assert.Equal("+OK", source.Text("SET", "far", "1"));
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        Until(() => client.Call("INFO", "replication").Text.Contains("master_link_problem:it has keys in database 17", StringComparison.Ordinal));
        Assert.Equal("\"1\"", client.Text("GET", "old"));

        // Told so, the cluster leaves it out, and follows the rest.
        Assert.Equal("+OK", source.Text("SELECT", "0"));
        Assert.Equal("+OK", source.Text("SET", "near", "1"));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "replicaof-skip-unknown", "yes"));
        Until(() => client.Text("GET", "near") == "\"1\"");
        Assert.Equal("+OK", source.Text("SELECT", "18"));
        Assert.Equal("+OK", source.Text("SET", "far", "1"));
        Assert.Equal("+OK", source.Text("SELECT", "0"));
        WaitForAll(source, client);
        Assert.Contains("master_skipped:2\r\n", client.Call("INFO", "replication").Text, StringComparison.Ordinal);
        Assert.Equal("\"1\"", client.Text("GET", "near"));
    }

    /// <summary>It has more bytes than one write of a client may go through.</summary>
    [Fact]
    public void AStreamOfAnyLengthIsCopied()
    {
        using var redis = Start();
        using var source = redis.Connect();
        using var client = _node.Connect();
        _ = source.Text("EVAL", "local v = string.rep('v', 1e6) for i = 1, 140 do redis.call('XADD', 'k', i .. '-1', 'f', v) end", "0");
        Assert.Equal("+OK", source.Text("XGROUP", "CREATE", "k", "g", "0"));
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        WaitForAll(source, client);
        Assert.Equal(":140", client.Text("XLEN", "k"));
        Assert.Contains("\"g\"", client.Text("XINFO", "GROUPS", "k"), StringComparison.Ordinal);
    }

    /// <summary>The source has done the write, so the cluster must not go on without it.</summary>
    [Fact]
    public void AWriteThatIsRefusedHereLeadsToANewCopy()
    {
        using var redis = Start();
        using var source = redis.Connect();
        using var client = _node.Connect();
        Assert.Equal("+OK", source.Text("SET", "k", "1"));
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        WaitForAll(source, client);
        Assert.Equal("+OK", source.Text("DEBUG", "REPLICATE", "SET", "only-here", "1"));
        WaitForAll(source, client);
        Assert.Equal(":1", client.Text("EXISTS", "only-here"));
        Assert.Equal("+OK", source.Text("DEBUG", "REPLICATE", "LPUSH", "only-here", "1"));
        Until(() => client.Text("EXISTS", "only-here") == ":0");
        WaitForAll(source, client);
        Assert.Equal((0, ""), Compare(redis));

        // Told so, the cluster counts it, and goes on.
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "replicaof-skip-unknown", "yes"));
        Assert.Equal("+OK", client.Text("REPLICAOF", "NO", "ONE"));
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        WaitForAll(source, client);
        Assert.Equal("+OK", source.Text("DEBUG", "REPLICATE", "LPUSH", "k", "\n-ERR"));
        WaitForAll(source, client);
        Assert.Contains("master_skipped:1\r\n", client.Call("INFO", "replication").Text, StringComparison.Ordinal);
    }

    /// <summary>One entry of the log begins the copy, and the cluster follows all the time.</summary>
    [Fact]
    public void AllKeysCanBeCopiedAnewWhileTheClusterFollows()
    {
        using var redis = Start();
        using var source = redis.Connect();
        using var client = _node.Connect();
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        WaitForAll(source, client);
        Assert.Equal("-ERR syntax error", client.Text("RAFT", "FOLLOW", "127.0.0.1", $"{redis.Port}", "ONCE"));
        Assert.Equal("+OK", client.Text("RAFT", "FOLLOW", "127.0.0.1", $"{redis.Port}", "AGAIN"));
        Assert.StartsWith("-READONLY", client.Text("SET", "mine", "1"), StringComparison.Ordinal);
        Until(() => source.Call("INFO", "stats").Text.Contains("sync_full:2\r\n", StringComparison.Ordinal));
        WaitForAll(source, client);
        Assert.Equal((0, ""), Compare(redis));
    }

    /// <summary>Redis 7 brings functions in its stream, and an earlier one scripts.</summary>
    [Fact]
    public void ScriptsAndFunctionsArriveTooWhileTheClusterFollows()
    {
        using var redis = Start();
        using var source = redis.Connect();
        using var client = _node.Connect();
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        WaitForAll(source, client);
        Assert.Equal("\"lib\"", source.Text("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)"));
        Assert.Equal("+OK", source.Text("DEBUG", "REPLICATE", "SCRIPT", "LOAD", "return 7"));
        WaitForAll(source, client);
        Assert.Equal("+OK", client.Text("REPLICAOF", "NO", "ONE"));
        Assert.Equal(":7", client.Text("FCALL", "f", "0"));
        Assert.Equal(":7", client.Text("EVALSHA", source.Call("SCRIPT", "LOAD", "return 7").Text, "0"));
    }

    /// <summary>The state's clock stands still while the cluster follows. Times that count from now must not count from there.</summary>
    [Fact]
    public void TimesAreThoseOfTheSource()
    {
        using var redis = Start();
        using var source = redis.Connect();
        using var client = _node.Connect();
        Assert.Equal("+OK", source.Text("SET", "k", "1"));
        Assert.Equal("\"1-1\"", source.Text("XADD", "s", "1-1", "a", "b"));
        Assert.Equal("+OK", source.Text("XGROUP", "CREATE", "s", "g", "0"));
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        WaitForAll(source, client);
        var began = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        Until(() => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() > began);
        _ = source.Text("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">");

        // Redis before 6.2 says it like this.
        Assert.Equal("+OK", source.Text("DEBUG", "REPLICATE", "RESTORE", "copy", "1000000", source.Call("DUMP", "k").Bytes!));
        WaitForAll(source, client);
        Assert.Equal(DeliveredAt(source), DeliveredAt(client));
        Assert.InRange(long.Parse(client.Text("PEXPIRETIME", "copy").AsSpan(1), CultureInfo.InvariantCulture), began + 1_000_000, long.MaxValue);

        static string DeliveredAt(RespClient client) => client.Call("XINFO", "STREAM", "s", "FULL").Field("groups")![0].Field("pending")![0][2].Text;
    }

    /// <summary>"The same" means that the servers have said so.</summary>
    [Fact]
    public void ServersThatDoNotAnswerAreNotTheSame()
    {
        using var redis = Start("--databases", "20");
        using var source = redis.Connect();
        using var client = _node.Connect();
        Assert.Equal("+OK", source.Text("ACL", "SETUSER", "some", "on", ">secret", "~*", "+@all", "-scan"));
        Assert.Equal("+OK", source.Text("SET", "k", "1"));
        Assert.Equal("+OK", client.Text("SET", "k", "2"));
        var address = $"redis://some:secret@127.0.0.1:{redis.Port}";
        var run = Tool.Run(Repository.NodeBinary, ["compare", address, address]);
        Assert.Equal(74, run.ExitCode);
        Assert.Contains("NOPERM", run.Errors, StringComparison.Ordinal);

        Assert.Equal("+OK", client.Text("SET", "k", "1"));
        Assert.Equal("+OK", source.Text("SELECT", "17"));
        Assert.Equal("+OK", source.Text("SET", "far", "1"));
        Assert.Equal((1, "database 17: 1 keys, and the other server has no such database"), Compare(redis));
    }

    /// <summary>The source decides: a key may live on there, though its time has passed here.</summary>
    [Fact]
    public void KeysExpireWhenTheSourceSaysSo()
    {
        using var redis = Start();
        using var source = redis.Connect();
        using var client = _node.Connect();
        _ = source.Text("DEBUG", "SET-ACTIVE-EXPIRE", "0");
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        Assert.Equal("+OK", source.Text("SET", "k", "1", "PX", "300"));
        WaitForAll(source, client);
        Until(() => client.Text("GET", "k") == "nil");
        Assert.Equal("[\"0\", [\"last\"]]", client.Text("SCAN", "0"));
        Assert.Equal(":1", client.Text("DBSIZE"));
        Assert.Equal("nil", source.Text("GET", "k"));
        Assert.Equal(":5", source.Text("INCRBY", "k", "5"));
        WaitForAll(source, client);
        Assert.Equal("\"5\"", client.Text("GET", "k"));
    }

    private static RedisProcess Start(params string[] arguments)
    {
        var redis = RedisProcess.TryStart(["--enable-debug-command", "yes", .. arguments]);
        if (redis is null)
        {
            TestSkip.Because("redis-server missing: nothing to follow");
        }

        return redis;
    }

    /// <summary>The source itself waits until the node has confirmed what was written before.</summary>
    private static void WaitForAll(RespClient source, RespClient client)
    {
        Until(() => client.Call("INFO", "replication").Text.Contains("master_link_status:up", StringComparison.Ordinal));
        _ = source.Text("SET", "last", $"{Guid.NewGuid()}");
        Assert.Equal(":1", source.Text("WAIT", "1", $"{Patience.TotalMilliseconds}"));
    }

    /// <returns>The exit code, and the lines that name keys.</returns>
    private (int Code, string Text) Compare(RedisProcess redis)
    {
        var run = Tool.Run(Repository.NodeBinary, ["compare", $"127.0.0.1:{redis.Port}", $"127.0.0.1:{_node.Port}"]);
        var lines = run.Text.TrimEnd().Split('\n');
        Assert.Contains(" keys compared in ", lines[^1], StringComparison.Ordinal);
        return (run.ExitCode, string.Join('\n', lines[..^1]));
    }

    private static void Until(Func<bool> isSo) => Assert.True(SpinWait.SpinUntil(isSo, Patience));
}
