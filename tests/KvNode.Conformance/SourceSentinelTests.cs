using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>A node follows a Redis that a real Sentinel watches.</summary>
public sealed class SourceSentinelTests : IDisposable
{
    private readonly TempDirectory _directory = new("sentinel");
    private readonly RedisServers _servers = new();
    private readonly RedisProcess _source;
    private readonly NodeProcess _node;

    public SourceSentinelTests()
    {
        _source = _servers.Start();
        _node = NodeProcess.Start(_directory.Sub("data"));
    }

    public void Dispose()
    {
        _node.Dispose();
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void ASentinelNamesTheNewMasterButNeitherPromotesTheNodeNorUndoesTheSwitch()
    {
        using var client = _node.Connect(Patience);
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{_source.Port}"));
        Until(() => client.Call("INFO").Text.Contains("master_link_status:up", StringComparison.Ordinal));
        var port = Ports.Free();
        File.WriteAllText(_directory.Sub("sentinel.conf"), $"port {port}\nbind 127.0.0.1\ndir {_directory.Path}\nsentinel monitor old 127.0.0.1 {_source.Port} 1\n");
        using var process = new ChildProcess(new ChildStart { Program = "redis-server", Arguments = [_directory.Sub("sentinel.conf"), "--sentinel"] });
        Until(() => process.OutputText.Contains("+slave slave", StringComparison.Ordinal), () => process.OutputText);
        using var sentinel = new RespClient(port, Patience);
        Assert.Equal("+OK", sentinel.Text("SENTINEL", "DEBUG", "info-period", "500", "publish-period", "100", "ping-period", "200"));

        // It shows clients no replica once it has read the node's INFO.
        Until(() => sentinel.Text("SENTINEL", "REPLICAS", "old") == "[]");
        Assert.StartsWith("-NOGOODSLAVE", sentinel.Text("SENTINEL", "FAILOVER", "old"), StringComparison.Ordinal);

        var replica = _servers.StartReplica(_source);
        Until(() => sentinel.Text("SENTINEL", "FAILOVER", "old") == "+OK");
        Until(() => process.OutputText.Contains("+switch-master", StringComparison.Ordinal), () => process.OutputText);
        using var writer = _node.Connect(Patience);
        Assert.Contains($"master_port:{replica.Port}\r\n", writer.Call("INFO").Text, StringComparison.Ordinal);

        Assert.Equal("+OK", writer.Text("REPLICAOF", "NO", "ONE"));
        Assert.Equal("+OK", writer.Text("SET", "mine", "1"));
        Until(() => process.OutputText.Split($"+convert-to-slave slave 127.0.0.1:{_node.Port}").Length > 2, () => process.OutputText);
        Assert.Equal(":2", writer.Text("INCR", "mine"));
        Until(() => _node.ErrorText.Contains("SENTINEL RESET", StringComparison.Ordinal));
        Assert.Equal("+OK", writer.Text("REPLICAOF", "127.0.0.1", $"{replica.Port}"));
        Assert.StartsWith("-READONLY", writer.Text("INCR", "mine"), StringComparison.Ordinal);
    }

    /// <summary>A Sentinel that has read the INFO of an earlier release takes the node for a candidate.</summary>
    [Fact]
    public void TheOrderToTakeOverIsRefused()
    {
        using var client = _node.Connect(Patience);
        using var sentinel = _node.Connect(Patience);
        Assert.Equal("+OK", sentinel.Text("CLIENT", "SETNAME", "sentinel-0123abcd-cmd"));
        Assert.StartsWith("-ERR A Sentinel cannot", sentinel.Text("SLAVEOF", "127.0.0.1", $"{_source.Port}"), StringComparison.Ordinal);
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{_source.Port}"));
        Assert.Equal("+OK", sentinel.Text("MULTI"));
        Assert.StartsWith("-ERR A Sentinel cannot", sentinel.Text("SLAVEOF", "NO", "ONE"), StringComparison.Ordinal);
        Assert.Equal("+QUEUED", sentinel.Text("CLIENT", "KILL", "TYPE", "normal"));
        Assert.StartsWith("-EXECABORT", sentinel.Text("EXEC"), StringComparison.Ordinal);
        Assert.StartsWith("-READONLY", client.Text("SET", "mine", "1"), StringComparison.Ordinal);
    }
}
