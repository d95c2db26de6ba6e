using System.Globalization;
using KvNode.Conformance.SameAsRedis;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A real Redis is a replica of a node.</summary>
public sealed class ReplicaTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _directory = new("replica");
    private readonly NodeProcess _node;

    public ReplicaTests() => _node = NodeProcess.Start(_directory.Sub("data"));

    public void Dispose()
    {
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void EverythingThatANodeWritesReachesItsReplica() => Seeds.Run(nameof(EverythingThatANodeWritesReachesItsReplica), random =>
    {
        using var client = _node.Connect();
        RandomWrites.Send(client, random, commands: 1000);
        using var redis = Start();
        using var replica = redis.Connect();
        WaitForAll(client, redis);
        Assert.Equal((0, ""), Compare(redis));

        // A later write can hide a difference, so the keys are compared often.
        const int Rounds = 3;
        foreach (var family in RandomWrites.Families)
        {
            for (var round = 0; round < Rounds; round++)
            {
                RandomWrites.Send(client, random, commands: 150, family);
                WaitForAll(client, redis);
                SameAsRedisTests.CompareKeys(client, replica, "PEXPIRETIME");
                Assert.Equal("+OK", replica.Text("CONFIG", "RESETSTAT"));
            }
        }

        Assert.Equal((0, ""), Compare(redis));
    });

    /// <summary>A replica hides an expired key, but counts it until its master deletes it.</summary>
    [Fact]
    public void TheReplicaKeepsNoKeyThatExpiredJustBeforeItsDatabaseOrItsNameChanged()
    {
        using var client = _node.Connect();
        using var redis = Start();
        using var replica = redis.Connect();
        WaitForAll(client, redis);

        // The leader deletes expired keys once a second, so not all rounds can come after a deletion.
        for (var round = 1; round <= 5; round++)
        {
            _ = client.Text("MSET", "moved", "1", "renamed", "1");
            _ = client.Text("SET", $"swapped{round}", "1", "PX", "1");
            _ = client.Text("EVAL", "redis.call('PEXPIRE', 'moved', 1) redis.call('MOVE', 'moved', 9)", "0");
            _ = client.Text("EVAL", "redis.call('PEXPIRE', 'renamed', 1) redis.call('RENAME', 'renamed', 'other')", "0");
            Assert.True(SpinWait.SpinUntil(() => client.Text("EXISTS", $"swapped{round}", "other") == ":0", Patience));
            Assert.Equal("+OK", client.Text("SWAPDB", "0", $"{round}"));
        }

        WaitForAll(client, redis);
        Assert.True(
            SpinWait.SpinUntil(() => replica.Call("INFO", "keyspace").Text.Split("\r\n").All(HasNoExpiringKey), Patience),
            replica.Call("INFO", "keyspace").Text);

        static bool HasNoExpiringKey(string line) => !line.StartsWith("db", StringComparison.Ordinal) || line.Contains(",expires=0,", StringComparison.Ordinal);
    }

    /// <summary>A replica reads every byte as a part of the stream, so nothing that it says may be answered.</summary>
    [Fact]
    public void NothingIsAnsweredAfterPsync()
    {
        using var client = _node.Connect();
        _ = client.Text("SET", "a", "1");
        using var replica = Follow("?", "-1", out var id, out var offset);
        replica.SendRaw("\n\nREPLCONF ACK 0\r\nSET b 2\r\nGET a\r\nnonsense\r\nPSYNC ? -1\r\n"u8);
        replica.Flush();
        Assert.Equal("+OK", client.Text("SET", "c", "3"));
        var command = replica.ReadRaw();
        Assert.Equal("*3\r\n$3\r\nSET\r\n$1\r\nc\r\n$1\r\n3\r\n"u8.ToArray(), command);
        Assert.Equal("nil", client.Text("GET", "b"));

        // Redis counts bytes from 1.
        using var next = Follow(id, $"{offset + command.Length + 1}", out var answer, out _);
        Assert.Equal(id, answer);
    }

    [Fact]
    public void WaitCountsTheReplicaThatHasTheLastWrite()
    {
        using var client = _node.Connect();
        using var redis = Start();
        WaitForAll(client, redis);
        Assert.Equal("+OK", client.Text("SET", "a", "1"));
        Assert.Equal(":1", client.Text("WAIT", "1", $"{Patience.TotalMilliseconds}"));
        using var replica = redis.Connect();
        Assert.Equal("\"1\"", replica.Text("GET", "a"));
        Assert.Contains($"port={redis.Port},state=online", client.Call("INFO", "replication").Text, StringComparison.Ordinal);
        Assert.Equal(":1", client.Text("CLIENT", "KILL", "TYPE", "replica"));
    }

    /// <summary>Whatever comes in the place of a replica, the node goes on.</summary>
    [Fact]
    public void DamagedHandshakesDoNoHarm() => Seeds.Run(nameof(DamagedHandshakesDoNoHarm), random =>
    {
        var handshake = "*1\r\n$4\r\nPING\r\n*3\r\n$8\r\nREPLCONF\r\n$14\r\nlistening-port\r\n$4\r\n6380\r\nREPLCONF capa eof capa psync2\r\n"u8
            + "PSYNC 0123456789012345678901234567890123456789 99\r\nREPLCONF ACK 12\r\n*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n$2\r\n17\r\n"u8;
        using var client = _node.Connect();
        for (var i = 0; i < 100; i++)
        {
            byte[] damaged = [.. handshake[..random.Next(1, handshake.Length + 1)]];
            for (var changes = random.Next(4); changes > 0; changes--)
            {
                damaged[random.Next(damaged.Length)] = (byte)random.Next(256);
            }

            using var replica = _node.Connect();
            replica.SendRaw(damaged);
            replica.Flush();
            Assert.Equal("+OK", client.Text("SET", "k", $"{i}"));
        }

        using var redis = Start();
        WaitForAll(client, redis);
        Assert.Equal((0, ""), Compare(redis));
    });

    /// <summary>Does what a replica does, up to the end of the copy.</summary>
    private RespClient Follow(string id, string offset, out string answer, out long place)
    {
        var replica = _node.Connect();
        Assert.Equal("+OK", replica.Text("REPLCONF", "capa", "psync2"));
        replica.Send("PSYNC", id, offset);
        replica.Flush();
        replica.SkipLineEnds();
        var words = replica.Read().ToString().Split(' ');
        answer = words[1];
        place = words.Length > 2 ? long.Parse(words[2], CultureInfo.InvariantCulture) : 0;
        if (words[0] == "+FULLRESYNC")
        {
            _ = replica.ReadFile();
        }

        return replica;
    }

    private RedisProcess Start()
    {
        var redis = RedisProcess.TryStart("--replicaof", "127.0.0.1", $"{_node.Port}");
        if (redis is null)
        {
            TestSkip.Because("redis-server missing: nobody can follow");
        }

        return redis;
    }

    private static void WaitForAll(RespClient client, RedisProcess redis)
    {
        using var replica = redis.Connect();
        Assert.True(SpinWait.SpinUntil(
            () => replica.Call("INFO", "replication").Text.Contains("master_link_status:up", StringComparison.Ordinal), Patience));
        var last = $"{Guid.NewGuid()}";
        _ = client.Text("SET", "last", last);
        Assert.True(SpinWait.SpinUntil(() => replica.Text("GET", "last") == $"\"{last}\"", Patience));

        // Redis goes on after a command that it cannot run.
        Assert.DoesNotContain("errorstat_", replica.Call("INFO", "errorstats").Text, StringComparison.Ordinal);
    }

    /// <returns>The exit code, and the lines that name keys.</returns>
    private (int Code, string Text) Compare(RedisProcess redis)
    {
        var run = Tool.Run(Repository.NodeBinary, ["compare", $"127.0.0.1:{_node.Port}", $"127.0.0.1:{redis.Port}"]);

        // The program finds the number of databases by a SELECT that fails.
        Assert.Equal("+OK", RedisServers.Do(redis, "CONFIG RESETSTAT"));
        var lines = run.Text.TrimEnd().Split('\n');
        Assert.Contains(" keys compared in ", lines[^1], StringComparison.Ordinal);
        return (run.ExitCode, string.Join('\n', lines[..^1]));
    }
}
