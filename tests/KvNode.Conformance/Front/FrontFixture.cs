using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Three shards, and one standalone node to compare with.</summary>
public sealed class FrontFixture : IDisposable
{
    private readonly TempDirectory _directory = new("standalone");

    public FrontFixture()
    {
        // A slow machine must not end a wait for a shard.
        Shards = new ShardSet(3, static _ => ["--leader-wait", "60000", "--http", "127.0.0.1:0"]);
        try
        {
            Standalone = NodeProcess.Start(_directory.Sub("data"), "--durability", "low");
        }
        catch
        {
            Shards.Dispose();
            throw;
        }
    }

    public ShardSet Shards { get; }

    public NodeProcess Standalone { get; }

    public RespClient ConnectStandalone(int protocol = 2) => Shards.Connect(Standalone.Port, protocol);

    /// <summary>Closes the clients of the last test, and deletes all keys.</summary>
    public void Reset(bool isLoose = false)
    {
        Shards.CloseClients();
        RespClient[] nodes = [Shards.Data(0), Shards.Data(1), Shards.Data(2), ConnectStandalone()];
        Array.ForEach(nodes, node => node.Post($"CONFIG SET loose-keys {(isLoose ? "*" : "''")}; FLUSHALL"));
        Array.ForEach(nodes, static node => node.ExpectNext("+OK", "+OK"));
        Shards.CloseClients();
    }

    public void Dispose()
    {
        Shards.Dispose();
        Standalone.Dispose();
        _directory.Dispose();
    }
}

/// <summary>The classes of this collection share one <see cref="FrontFixture"/>.</summary>
[CollectionDefinition]
public sealed class SharedShards : ICollectionFixture<FrontFixture>;
