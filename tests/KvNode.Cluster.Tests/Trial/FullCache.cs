using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.NamespaceLines;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>A cache that writes new keys all the time and deletes none, so its namespace must evict at each shard.
/// A read may find nothing, but never another value. No write may get <c>-OOM</c>.</summary>
internal sealed class FullCache(ShardedCluster sharded)
{
    /// <summary>These keys are spread and loose.</summary>
    public const string Prefix = "spread:loose:cache:";

    private const int LimitBytes = 512 << 10;
    private const int ValueBytes = 4000;
    private const int WritesOfRound = 8;

    /// <summary>A read picks among so many of the newest keys, which is more than three shards hold.</summary>
    private const int Reach = 500;

    private int _keys;
    private int _hits;
    private int _misses;

    public static string Namespace { get; } = $"{Prefix}* maxmemory={LimitBytes} policy=allkeys-lru";

    /// <summary>Its client for one chapter.</summary>
    public IFrontClient ClientOf(FrontLoad load) => new Client(this, load);

    /// <summary>Waits, under load, until each shard has evicted again.</summary>
    public void WaitForEvictions(FrontLoad load)
    {
        foreach (var node in sharded.Shards.Select(static shard => shard.WaitForLeader()))
        {
            var before = CountAt(node, "evicted_keys");
            load.WaitUntil(() => CountAt(node, "evicted_keys") > before, $"{node} evicts nothing from the cache");
        }
    }

    public override string ToString() => $"a cache with {_keys} writes, {_hits} hits and {_misses} misses";

    private static long CountAt(ClusterNode node, string field) => LinesAt(node).TryGetValue("cache", out var line) ? NumberIn(line, field) : 0;

    private static byte[] ValueOf(int key)
    {
        var value = new byte[ValueBytes];
        new Random(key).NextBytes(value);
        return value;
    }

    private void RunRound(RespClient connection, Random random, FrontLoad load)
    {
        for (var i = 0; i < WritesOfRound; i++)
        {
            var key = _keys++;
            connection.Send("SET", $"{Prefix}{key}", ValueOf(key));
        }

        var wanted = random.Next(Math.Max(0, _keys - Reach), _keys);
        connection.Send("GET", $"{Prefix}{wanted}");
        connection.Flush();
        for (var i = 0; i < WritesOfRound; i++)
        {
            _ = load.HasRun(connection.Read());
        }

        var reply = connection.Read();
        if (load.HasRun(reply, isWrite: false) != true)
        {
            return;
        }

        if (reply.IsNull)
        {
            _misses++;
            return;
        }

        Assert.True(reply.Bytes.AsSpan().SequenceEqual(ValueOf(wanted)), $"{Prefix}{wanted} has another value");
        _hits++;
    }

    /// <summary>Each member is back within the limit, and has not emptied the cache for that.</summary>
    private void RequireFull()
    {
        foreach (var node in sharded.Nodes)
        {
            sharded.WaitUntil(() => CountAt(node, "bytes") is > LimitBytes / 2 and <= LimitBytes, $"the cache of {node} is not at its limit");
        }
    }

    private sealed class Client(FullCache cache, FrontLoad load) : IFrontClient
    {
        public void RunRound(RespClient connection, Random random) => cache.RunRound(connection, random, load);

        public void Check(RespClient connection) => cache.RequireFull();

        public override string ToString() => cache.ToString();
    }
}
