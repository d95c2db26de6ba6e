using KvNode.Conformance.Codis;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>MIGRATE to a real redis-server, from the node and from another redis-server: the same replies, and the same keys at both
/// ends.</summary>
public sealed class MigrateTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    /// <summary>What follows the address of the target.</summary>
    private static readonly string[] Orders =
    [
        "a 0 60000", "a 0 60000", "b 0 60000 COPY", "b 0 60000", "b 0 60000 REPLACE", "x 0 60000 KEYS a b", "c 0 x", "c 0 60000 FOO",
        "c 0 60000 AUTH", "brief 3 0", "taken 1 60000", "~ 1 60000 KEYS taken list hash set zset stream missing", "c",
    ];

    [Fact]
    public void KeysMoveAsFromARedis()
    {
        using var target = RedisProcess.TryStart()!;
        using var node = fixture.ConnectEmptied();
        using var redis = fixture.Redis.Connect();
        var expected = Move(redis, target);
        Assert.Equal(expected, Move(node, target));
        Assert.Contains("stream", expected, StringComparison.Ordinal);
    }

    [Fact]
    public void AKeyStaysWhenTheTargetIsNotThere()
    {
        using var node = fixture.ConnectEmptied();
        Assert.Equal("+OK", node.Text("SET", "k", "v"));
        Assert.StartsWith("-IOERR", node.Text("MIGRATE", "127.0.0.1", $"{Ports.Free()}", "k", "0", "1000"), StringComparison.Ordinal);
        Assert.Equal("\"v\"", node.Text("GET", "k"));
    }

    /// <summary>A mistyped port can be that of a web server, which answers too.</summary>
    [Theory]
    [InlineData("HTTP/1.1 400 Bad Request\r\n")]
    [InlineData("*1\r\n")]
    [InlineData("\r\n")]
    public void AKeyStaysWhenTheTargetIsNoRedis(string answer)
    {
        using var node = fixture.ConnectEmptied();
        Assert.Equal("+OK", node.Text("SET", "k", "v"));
        using var target = new FakeTarget(_ => answer).Start();
        Assert.StartsWith("-IOERR", node.Text("MIGRATE", "127.0.0.1", $"{target.Port}", "k", "0", "1000"), StringComparison.Ordinal);
        Assert.Equal("\"v\"", node.Text("GET", "k"));
    }

    [Fact]
    public void AKeyThatIsWrittenWhileItLeavesIsSentAgain()
    {
        using var node = fixture.ConnectEmptied();
        using var other = fixture.Node.Connect();
        Assert.Equal("+OK", node.Text("SET", "k", "old"));
        var restores = 0;
        using var target = new FakeTarget(command =>
        {
            if (command[0] == "RESTORE" && ++restores == 1)
            {
                Assert.Equal("+OK", other.Text("SET", "k", "new"));
            }

            return "+OK\r\n";
        }).Start();
        Assert.Equal("+OK", node.Text("MIGRATE", "127.0.0.1", $"{target.Port}", "k", "0", "60000"));
        Assert.Equal(":0", node.Text("EXISTS", "k"));
        var sent = target.Commands.Where(static command => command[0] == "RESTORE").ToArray();
        Assert.Equal(2, sent.Length);
        Assert.Contains("new", sent[1][3], StringComparison.Ordinal);
        Assert.Equal("REPLACE", sent[1][4]);
    }

    [Fact]
    public void AKeyThatIsDeletedWhileItLeavesIsDeletedThereToo()
    {
        using var node = fixture.ConnectEmptied();
        using var other = fixture.Node.Connect();
        Assert.Equal("+OK", node.Text("SET", "k", "old"));
        using var target = new FakeTarget(command =>
        {
            if (command[0] == "RESTORE")
            {
                Assert.Equal(":1", other.Text("DEL", "k"));
            }

            return command[0] == "DEL" ? ":1\r\n" : "+OK\r\n";
        }).Start();
        Assert.Equal("+OK", node.Text("MIGRATE", "127.0.0.1", $"{target.Port}", "k", "0", "60000"));
        Assert.Equal(["DEL", "k"], target.Commands[^1]);
    }

    /// <summary>A stream comes in one piece, however many entries it has.</summary>
    [Theory]
    [InlineData(40, 1_000_000)]
    [InlineData(100_000, 1)]
    public void ALongStreamMovesFromNodeToNode(int entries, int bytes)
    {
        using var directory = new TempDirectory("target");
        using var target = NodeProcess.Start(new NodeOptions { DataDirectory = directory.Sub("data") }.WithMemory(2048));
        using var there = target.Connect();
        using var node = fixture.ConnectEmptied();
        _ = node.Text("EVAL", "local v = string.rep('v', ARGV[2]) for i = 1, ARGV[1] do redis.call('XADD', 'k', i .. '-1', 'f', v) end", "0", $"{entries}", $"{bytes}");
        Assert.Equal("+OK", node.Text("MIGRATE", "127.0.0.1", $"{target.Port}", "k", "0", "60000"));
        Assert.Equal($":{entries}", there.Text("XLEN", "k"));
        Assert.Equal(":0", node.Text("EXISTS", "k"));
    }

    [Fact]
    public void AKeyCannotMoveToItsOwnCluster()
    {
        using var node = fixture.ConnectEmptied();
        Assert.Equal("+OK", node.Text("SET", "k", "v"));
        Assert.Equal(
            "-ERR the target is this cluster itself", node.Text("MIGRATE", "127.0.0.1", $"{fixture.Node.Port}", "k", "0", "60000", "REPLACE"));
        Assert.Equal("\"v\"", node.Text("GET", "k"));
    }

    /// <returns>All replies, then the keys of both servers.</returns>
    private static string Move(RespClient source, RedisProcess to)
    {
        using var target = to.Connect();
        _ = target.Text("FLUSHALL");
        _ = target.Text("SELECT", "1");
        _ = target.Text("SET", "taken", "there");
        foreach (var write in (string[])
        [
            "MSET a 1 b 2 c 3 taken here", "SET brief x EX 5000", "RPUSH list 1 two", "HSET hash f v", "SADD set m", "ZADD zset 1.5 m", "XADD stream 1-1 f v",
        ])
        {
            _ = source.Call([.. write.Split(' ').Select(static word => (RespArgument)word)]);
        }

        var replies = Orders.Select(order => source.Text(
            ["MIGRATE", "127.0.0.1", $"{to.Port}", .. order.Split(' ').Select(static word => (RespArgument)(word == "~" ? "" : word))]));
        return string.Join('\n', [.. replies, Keys(source), .. new[] { "0", "1", "3" }.Select(database =>
        {
            _ = target.Text("SELECT", database);
            return Keys(target);
        })]);
    }

    private static string Keys(RespClient client) =>
        string.Join(' ', client.Call("KEYS", "*").Texts().Order(StringComparer.Ordinal).Select(key => $"{key}:{client.Text("TYPE", key)}:{client.Text("TTL", key).Length}"));
}
