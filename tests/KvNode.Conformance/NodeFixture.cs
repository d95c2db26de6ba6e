using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>One node for the tests of one class, and one server of each kind to compare with.</summary>
public sealed class NodeFixture : IDisposable
{
    private readonly TempDirectory _directory = new("conformance");
    private readonly Dictionary<Oracle, RedisProcess> _servers = [];

    public NodeFixture() => Node = NodeProcess.Start(_directory.Sub("data"));

    public NodeProcess Node { get; }

    /// <summary>Redis 7.0. Skips the test when it is not installed.</summary>
    public RedisProcess Redis => Server(Oracle.Redis7);

    /// <summary>Starts the server at its first use. Skips the test when it is not installed.</summary>
    public RedisProcess Server(Oracle oracle)
    {
        lock (_servers)
        {
            return _servers.TryGetValue(oracle, out var server) ? server : _servers[oracle] = RedisProcess.Start(oracle);
        }
    }

    /// <summary>A connection to the emptied node.</summary>
    public RespClient ConnectEmptied()
    {
        var client = Node.Connect();
        Assert.Equal("+OK", client.Text("FLUSHALL"));
        return client;
    }

    public void Dispose()
    {
        Node.Dispose();
        foreach (var server in _servers.Values)
        {
            server.Dispose();
        }

        _directory.Dispose();
    }
}
