using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Three shards, and one standalone node to compare with.</summary>
public class FrontFixture : IDisposable
{
    private const string DefaultLimit = @"CONFIG SET client-output-buffer-limit pubsub\x2032mb\x208mb\x2060";

    private readonly TempDirectory _directory = new("standalone");

    public FrontFixture()
        : this([])
    {
    }

    /// <param name="flagsOfFirst">Of the shard that the others meet.</param>
    protected FrontFixture(string[] flagsOfFirst)
    {
        // A slow machine must not end a wait for a shard. The confined program has too little memory for the longest value.
        Shards = new ShardSet(3, shard => ["--leader-wait", "60000", "--http", "127.0.0.1:0", .. shard == 0 ? flagsOfFirst : []], mebibytes: 2048);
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

    /// <summary>Closes the clients of the last test, deletes all keys, and gives subscribers their default limit.</summary>
    public void Reset(bool isLoose = false)
    {
        Shards.CloseClients();
        RespClient[] nodes = [Shards.Data(0), Shards.Data(1), Shards.Data(2), ConnectStandalone()];
        Array.ForEach(nodes, node => node.Post($"CONFIG SET loose-keys {(isLoose ? "*" : "''")}; FLUSHALL; {DefaultLimit}"));
        Array.ForEach(nodes, static node => node.ExpectNext("+OK", "+OK", "+OK"));
        Shards.CloseClients();
    }

    public void Dispose()
    {
        Shards.Dispose();
        Standalone.Dispose();
        _directory.Dispose();
        GC.SuppressFinalize(this);
    }
}

/// <summary>The first shard is the anchor shard.</summary>
public sealed class SpreadFixture() : FrontFixture(["--spread-keys", "session:* cache:*"]);

/// <summary>The classes of this collection share one <see cref="FrontFixture"/>.</summary>
[CollectionDefinition]
public sealed class SharedShards : ICollectionFixture<FrontFixture>;
