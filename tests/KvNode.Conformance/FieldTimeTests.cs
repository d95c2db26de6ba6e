using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>Fields of hashes that expire: by the real clock, and on the way to and from other servers.</summary>
public sealed class FieldTimeTests : IDisposable
{
    private const string Later = "4000000000000";
    private const string Times = "HPEXPIRETIME h FIELDS 3 a b c";

    private readonly TempDirectory _directory = new("field-times");
    private readonly RedisServers _servers = new();
    private readonly NodeProcess _node;
    private readonly RespClient _client;

    public FieldTimeTests()
    {
        _node = NodeProcess.Start(_directory.Sub("data"));
        _client = _node.Connect();
    }

    public void Dispose()
    {
        _client.Dispose();
        _servers.Dispose();
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void AnIdleNodeTellsOfFieldsThatExpire()
    {
        using var listener = _node.Connect();
        using var cache = _node.Connect();
        _ = Run("CONFIG SET notify-keyspace-events Khgn");
        _ = listener.Call("SUBSCRIBE", "__keyspace@0__:h");
        _ = Run("HSETEX h EX 900 FIELDS 3 a 1 b 2 c 3", "HPERSIST h FIELDS 1 a", "HGETEX h PXAT 1 FIELDS 1 c", "HPEXPIRE h 30 FIELDS 1 b");
        Expect("new hset hexpire hpersist hdel hexpire hexpired");
        _ = Run("HPEXPIRE h 30 FIELDS 1 a");
        Expect("hexpire hexpired del");
        _ = Run("HSETEX h EX 0 FIELDS 1 a 1");
        Expect("new hset hdel del");

        _ = cache.Call("HELLO", "3");
        _ = cache.Call("CLIENT", "TRACKING", "ON", "BCAST", "NOLOOP");
        _ = cache.Call("HSET", "c", "keep", "1");
        _ = cache.Call("HSETEX", "c", "PX", "30", "FIELDS", "1", "a", "1");
        Assert.Contains("invalidate", System.Text.Encoding.Latin1.GetString(cache.ReadRaw()), StringComparison.Ordinal);

        void Expect(string names) =>
            Assert.Equal(names, string.Join(' ', names.Split(' ').Select(_ => System.Text.Encoding.Latin1.GetString(listener.ReadRaw()).Split("\r\n")[^2])));
    }

    [Theory]
    [InlineData("HLEN h", ":1")]
    [InlineData("SORT_RO list BY nosort GET *->b", "[nil]")]
    [InlineData("EXISTS all", ":0")]
    public void AReadOfAnIdleNodeMissesAFieldFromItsTimeOn(string read, string reply)
    {
        _ = Run("RPUSH list h", "HSET h a 1");
        for (var round = 0; round < 5; round++)
        {
            _ = Run($"HSETEX {(read == "EXISTS all" ? "all" : "h")} PX 5 FIELDS 1 b 2");
            Thread.Sleep(8);
            Assert.Equal(reply, Run(read));
        }
    }

    /// <summary>Redis 7.0 knows no HPEXPIREAT. It has each field until it gets the HDEL.</summary>
    [Fact]
    public void OldAndNewServersFollowAsReplicas()
    {
        _ = Run("HSET copied a 1 b 2", $"HPEXPIREAT copied {Later} FIELDS 1 a");
        (RedisProcess Server, bool HasTimes)[] replicas =
            [.. Enum.GetValues<Oracle>().Select(oracle => (_servers.Start(oracle, "--replicaof", "127.0.0.1", $"{_node.Port}"), oracle != Oracle.Redis7))];
        Array.ForEach(replicas, static replica => WaitForLink(replica.Server));
        _ = Run(
            "MULTI", $"HSETEX first PXAT {Later} FIELDS 4 a 1 b 2 c 3 d 4", "HINCRBY first a 1", "HPERSIST first FIELDS 1 b", "HSET first c 4", "RENAME first h",
            "COPY h copy", "COPY h moved", "MOVE moved 1", "SET text 1", "EXEC", "HINCRBYFLOAT h a 0.5", "HPEXPIRE h 20 FIELDS 1 d", "HSETEX all PX 20 FIELDS 1 a 1");
        foreach (var (server, hasTimes) in replicas)
        {
            Until(server, "HLEN h", ":3");
            Until(server, "DBSIZE", ":4");
            Until(server, "HEXISTS h d", ":0");
            foreach (var read in (string[])["HMGET h a b c d", "GET text", "HMGET copied a b", "HLEN copy"])
            {
                Until(server, read, Run(read));
            }

            foreach (var key in hasTimes ? (string[])["h", "copy", "copied"] : [])
            {
                Until(server, $"HPEXPIRETIME {key} FIELDS 4 a b c d", Run($"HPEXPIRETIME {key} FIELDS 4 a b c d"));
            }

            Assert.True(!hasTimes || Do(server, "SELECT 1", "HPEXPIRETIME moved FIELDS 1 a") == $"[:{Later}]");
        }

        Assert.Contains("sync_full:3", _client.Call("INFO").Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void RandomWritesReachANewReplica(Oracle oracle) => Seeds.Run($"{nameof(RandomWritesReachANewReplica)}({oracle})", random =>
    {
        string[] families = ["field times", "field times", "hashes", "moves"];
        RandomWrites.Send(_client, random, commands: 300, families);
        var server = _servers.Start(oracle, "--replicaof", "127.0.0.1", $"{_node.Port}");
        WaitForLink(server);
        for (var round = 0; round < 10; round++)
        {
            // The commands of a pipeline share an entry, and so a transaction at the replica.
            RandomWrites.Send(_client, random, commands: 100, families);
            Assert.Equal(":1", Run($"WAIT 1 {Patience.TotalMilliseconds}"));
            foreach (var key in Enumerable.Range(0, 12).Select(static number => $"k{number}").Where(key => Run($"TYPE {key}") is "+hash" or "+none"))
            {
                foreach (var read in (string[])[$"HMGET {key} f0 f1 f2 f3 f4", $"HPEXPIRETIME {key} FIELDS 5 f0 f1 f2 f3 f4", $"PEXPIRETIME {key}"])
                {
                    Assert.Equal((read, Run(read)), (read, Do(server, read)));
                }
            }
        }
    });

    [Fact]
    public void AMoveOrASyncKeepsTheTimesOrSaysWhyNot()
    {
        var times = Run("HSET h a 1 b 2", $"HPEXPIREAT h {Later} FIELDS 1 a", Times);
        var old = _servers.Start();
        Assert.Contains("payload version", Run($"MIGRATE 127.0.0.1 {old.Port} h 0 60000"), StringComparison.Ordinal);
        Assert.Contains("HPEXPIREAT", Sync($"127.0.0.1:{_node.Port}", old, exitCode: 74), StringComparison.OrdinalIgnoreCase);

        // Neither server reads the other's payloads.
        var (redis, valkey) = (_servers.Start(Oracle.Redis8), _servers.Start(Oracle.Valkey9));
        _ = Sync($"127.0.0.1:{_node.Port}", redis) + Sync(Address(redis), valkey);
        Assert.Equal(times, Do(valkey, Times));
        Assert.Contains("HPEXPIREAT", Sync(Address(valkey), _servers.Start(), exitCode: 74), StringComparison.OrdinalIgnoreCase);

        using var other = NodeProcess.Start(_directory.Sub("other"));
        using var target = other.Connect();
        Assert.DoesNotContain("ERR", Run($"SLOTSMGRTONE-ASYNC 127.0.0.1 {other.Port} 60000 1 1 h"), StringComparison.Ordinal);
        Assert.Equal((times, ":0"), (target.Text("HPEXPIRETIME", "h", "FIELDS", "3", "a", "b", "c"), Run("EXISTS h")));

        static string Sync(string source, RedisProcess target, int exitCode = 0)
        {
            var result = Tool.Run(Repository.NodeBinary, ["sync", source, Address(target), "--once"], timeout: Patience);
            Assert.True(exitCode == result.ExitCode, $"{result.ExitCode}: {result.Text}{result.Errors}");
            return result.Text + result.Errors;
        }
    }

    /// <summary>Redis writes type 25 for a small hash and 24 for a large one. Valkey writes 22.</summary>
    [Theory]
    [InlineData(Oracle.Redis8, 1)]
    [InlineData(Oracle.Redis8, 100)]
    [InlineData(Oracle.Valkey9, 1)]
    public void PayloadsAndFilesOfNewServersKeepTheirTimes(Oracle oracle, int valueBytes)
    {
        var server = _servers.Start(oracle);
        var times = Do(server, $"HSET h a {new string('v', valueBytes)} b 2 c 3", $"HPEXPIREAT h {Later} FIELDS 1 a", "HPEXPIREAT h 4000000000007 FIELDS 1 c", Times);
        _ = Do(server, $"MIGRATE 127.0.0.1 {_node.Port} h 0 60000 COPY");
        Assert.Equal(times, Run(Times));
        Assert.EndsWith("expires=0,avg_ttl=0,subexpiry=1", _client.Call("INFO", "keyspace").Text.TrimEnd(), StringComparison.Ordinal);

        // Valkey reads no payload of Redis. It says so, and the key stays.
        var moved = Run($"MIGRATE 127.0.0.1 {server.Port} h 1 60000");
        Assert.Equal(times, oracle == Oracle.Redis8 ? Do(server, "SELECT 1", Times) : Run(Times));
        Assert.Equal(oracle == Oracle.Redis8, moved == "+OK");

        // This one comes in several pieces.
        using (var source = server.Connect())
        {
            _ = source.Call("EVAL", $"for i = 1, 3000 do redis.call('HSETEX', 'large', 'PXAT', {Later} + i, 'FIELDS', 1, i, string.rep('v', 500) .. i) end", "0");
        }

        _ = Run("FLUSHALL", $"REPLICAOF 127.0.0.1 {server.Port}");
        Until(() => Run("HLEN large") == ":3000", () => _client.Call("INFO", "replication").Text);
        Assert.Equal((times, "[:4000000000001 :4000000003000]"), (Run(Times), Run("HPEXPIRETIME large FIELDS 2 1 3000").Replace(",", "", StringComparison.Ordinal)));
    }

    [Fact]
    public void AFileForRedisHasTheTimes()
    {
        var times = Run("HSET h a 1 b 2", $"HPEXPIREAT h {Later} FIELDS 1 a", Times);
        var folder = Directory.CreateDirectory(_directory.Sub("file")).FullName;
        Assert.Equal(0, Tool.Run("redis-cli", ["-p", $"{_node.Port}", "--rdb", Path.Combine(folder, "dump.rdb")], timeout: Patience).ExitCode);
        Until(_servers.Start(Oracle.Redis8, "--dir", folder), Times, times);
    }

    /// <returns>The last reply.</returns>
    private string Run(params string[] commands) =>
        Array.ConvertAll(commands, command => _client.Text([.. command.Split(' ').Select(static word => (RespArgument)word)]))[^1];
}
