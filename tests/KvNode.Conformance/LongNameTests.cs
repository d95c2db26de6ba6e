using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Members, fields, groups and consumers whose names are as long as values, beside the real Redis.</summary>
public sealed class LongNameTests : IDisposable
{
    // A, B and C stand for long names that differ in their last byte only.
    private static readonly string[] Writes =
    [
        "ZADD z 1 B 1 A 1 short 2 C", "ZINCRBY z -2 C", "SADD s A B", "SMOVE s t B", "HSET h A 1 B 2", "HINCRBY h A 5", "HDEL h B", "GEOADD g 13 38 A",
        "XADD x 1-1 A B", "XGROUP CREATE x A 0", "XGROUP CREATECONSUMER x A B", "XCLAIM x A B 0 1-1 FORCE JUSTID",
    ];

    private static readonly string[] Reads =
    [
        "ZRANGE z 0 -1 WITHSCORES", "ZREVRANGE z 0 1", "ZRANK z B", "ZSCORE z C", "SMEMBERS t", "SMISMEMBER s A B", "HGETALL h", "HEXISTS h B", "GEOHASH g A",
        "XRANGE x - +", "XPENDING x A",
    ];

    private readonly TempDirectory _directory = new("names");
    private readonly RedisServers _servers = new();

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(65_537)]
    [InlineData(700_000)]
    public void TheyAreStoredOrderedFoundAndRemoved(int length)
    {
        using var redis = _servers.Start().Connect();
        using var first = Start("data");
        using (var client = first.Connect())
        {
            Compare(client, redis, length, [.. Writes, .. Reads]);
        }

        Assert.Equal(0, first.Terminate());
        using var node = first.Restart();
        using var again = node.Connect();
        Compare(again, redis, length,
        [
            .. Reads, "ZUNIONSTORE u 2 z s", "ZRANGE u 0 -1 WITHSCORES", "COPY z c", "ZPOPMIN c", "ZREMRANGEBYSCORE c 1 1", "SPOP t", "SORT s ALPHA",
            "SSCAN s 0 MATCH *A", "EVAL return(redis.call('ZREM','z',redis.call('ZRANGE','z',0,0)[1])) 0", "XGROUP DELCONSUMER x A B", "XGROUP DESTROY x A",
            "SREM s A", "HDEL h A", "ZREM z A B", "ZRANGE z 0 -1", "EXISTS s t h c",
        ]);
    }

    [Fact]
    public void AMemberHasSixteenMebibytes()
    {
        const int Length = 16 << 20;
        using var redis = _servers.Start().Connect();
        using var first = NodeProcess.Start(new NodeOptions { DataDirectory = _directory.Sub("data"), Arguments = ["--write-buffer", "1mb"] }.WithMemory(1024));
        using (var client = first.Connect(RedisServers.Patience))
        {
            Compare(client, redis, Length, ["ZADD z 1 A 1 a 1 z"]);
        }

        Assert.Equal(0, first.Terminate());
        using var node = first.Restart();
        using var again = node.Connect(RedisServers.Patience);
        Compare(again, redis, Length, ["ZRANK z z", "ZRANGE z 1 1", "ZREM z B", "ZREM z A", "ZRANGE z 0 -1"]);
    }

    /// <summary>The first half of the writes travels in a full sync, and the second half as commands.</summary>
    [Fact]
    public void TheyComeFromASourceAndReachAReplicaAndABackup()
    {
        const int Length = 200_000;
        var (redis, replica) = (_servers.Start(), _servers.Start());
        using var node = Start("data");
        using var source = redis.Connect();
        using var client = node.Connect();
        using var copy = replica.Connect();
        Send(source, Length, Writes);
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        RedisServers.Until(() => client.Text("EXISTS", "x") == ":1");
        Assert.Equal("+OK", copy.Text("REPLICAOF", "127.0.0.1", $"{node.Port}"));
        RedisServers.WaitForLink(replica);

        // The stream follows the file as commands.
        Send(source, Length, ["SET synced 1"]);
        RedisServers.Until(replica, "EXISTS synced", ":1");
        Compare(copy, source, Length, Reads);
        Send(source, Length, ["FLUSHALL", .. Writes, "SET last 1"]);
        RedisServers.Until(replica, "EXISTS last", ":1");
        Compare(client, source, Length, Reads);
        Compare(copy, source, Length, Reads);

        Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
        var state = Directory.GetFiles(_directory.Sub("data"), "state.bin", SearchOption.AllDirectories)[0];
        using var loaded = Start("loaded");
        _ = Tool.RunOk("redis-cli", ["-p", $"{loaded.Port}", "--pipe"], Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", state]).Output);
        using var reader = loaded.Connect();
        Compare(reader, source, Length, Reads);
    }

    private static RespArgument[] Words(string command, int length) =>
        [.. command.Split(' ').Select(word => (RespArgument)(word is "A" or "B" or "C" ? word.PadLeft(length, 'n') : word))];

    private static void Send(RespClient client, int length, string[] commands) =>
        Assert.All(commands, command => Assert.False(client.Call(Words(command, length)).IsError));

    private static void Compare(RespClient node, RespClient redis, int length, string[] commands)
    {
        foreach (var command in commands)
        {
            var (actual, expected) = (Ask(node), Ask(redis));
            Assert.True(expected[0] != '-' && actual.AsSpan().SequenceEqual(expected), $"{command}: {Start(actual)}, and Redis says {Start(expected)}");

            byte[] Ask(RespClient client)
            {
                client.Send(Words(command, length));
                client.Flush();
                return client.ReadRaw();
            }
        }

        static string Start(byte[] reply) => Encoding.Latin1.GetString(reply, 0, Math.Min(100, reply.Length));
    }

    private NodeProcess Start(string name) => NodeProcess.Start(_directory.Sub(name), "--write-buffer", "1mb");
}
