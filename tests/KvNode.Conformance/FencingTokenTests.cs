using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Fencing tokens rise after a restore by <c>--parse-snapshot</c>, and the same commands still suit a Redis.</summary>
public sealed class FencingTokenTests(FencingTokenTests.Export export) : IClassFixture<FencingTokenTests.Export>, IDisposable
{
    private readonly TempDirectory _directory = new("tokens");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ANewNodeGivesGreaterTokensThanTheOldOneGaveAfterItsBackup()
    {
        using (var node = NodeProcess.Start(_directory.Sub("new")))
        {
            Assert.Contains("errors: 0,", Pipe(node.Port).Text, StringComparison.Ordinal);
            _ = node.Terminate();
        }

        using var again = NodeProcess.Start(_directory.Sub("new"));
        using var client = again.Connect();
        Assert.True(client.Call("GETREV", "kept")[1].Integer > export.LastToken);
        Assert.True(TakeLock(client, "lock") > export.LastToken);
    }

    [Fact]
    public void ABalancerPortRaisesTheTokensOfAllShards()
    {
        var port = Ports.Free();
        using var first = NodeProcess.Start(_directory.Sub("first"), "--cluster-mode", "--balancer-addr", $"127.0.0.1:{port}");
        using var second = NodeProcess.Start(_directory.Sub("second"), "--cluster-mode");
        _ = Tool.RunOk(Repository.NodeBinary, ["shards", "add", "--accept", "meet", $"127.0.0.1:{first.Port}", $"127.0.0.1:{second.Port}"]);
        Assert.Contains("errors: 0,", Pipe(port).Text, StringComparison.Ordinal);
        using var client = new RespClient(port);
        Assert.All(Enumerable.Range(0, 8), i => Assert.True(TakeLock(client, $"lock:{i}") > export.LastToken));
        using var other = second.Connect();
        Assert.InRange(other.Call("DBSIZE").Integer, 1, 8);
    }

    [Fact]
    public void AUserWhoMayNotRaiseTheTokensGetsAnError()
    {
        using var node = NodeProcess.Start(_directory.Sub("new"));
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("ACL", "SETUSER", "default", "-@dangerous"));
        var piped = Pipe(node.Port);
        Assert.Contains("errors: 1,", piped.Text, StringComparison.Ordinal);
        Assert.Contains("raiserev", piped.Errors + piped.Text, StringComparison.OrdinalIgnoreCase);
    }

    [Theory]
    [InlineData(Oracle.Redis7)]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void ARedisAnswersWithoutAnError(Oracle oracle)
    {
        using var redis = RedisProcess.Start(oracle);
        Assert.Contains("errors: 0,", Pipe(redis.Port).Text, StringComparison.Ordinal);
        using var client = redis.Connect();
        Assert.Equal(["kept"], client.Call("KEYS", "*").Texts());
    }

    private static long TakeLock(RespClient client, string key)
    {
        Assert.Equal("+OK", client.Text("SET", key, "holder"));
        return client.Call("GETREV", key)[1].Integer;
    }

    private ToolResult Pipe(int port) => Tool.Run("redis-cli", ["-p", $"{port}", "--pipe"], export.Commands);

    /// <summary>The commands of a node's backup. That node has given out further tokens afterwards.</summary>
    public sealed class Export
    {
        public Export()
        {
            using var directory = new TempDirectory("tokens");
            using var node = NodeProcess.Start(directory.Sub("old"));
            using var client = node.Connect();
            Assert.Equal(("+OK", "+OK"), (client.Text("SET", "kept", "1"), client.Text("RAFTSNAPSHOT")));
            LastToken = Enumerable.Range(0, 50).Max(_ => TakeLock(client, "lock"));
            Commands = Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", Path.Combine(directory.Sub("old"), "dump.kvnode")]).Output;
        }

        public byte[] Commands { get; }

        public long LastToken { get; }
    }
}
