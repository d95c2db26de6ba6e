namespace KvNode.Commands.Stats;

/// <summary>The counters of a node's fronts, which give the clients of its balancer port all shards. Any thread.</summary>
internal sealed class FrontStats
{
    /// <summary>Requests, and parts of them, that went to another shard.</summary>
    public LoopCounter Forwarded;

    /// <summary>Reads over several shards that began again, because a key or a slot had changed.</summary>
    public long RepeatedReads;

    /// <summary>Errors that one cluster would not have given, such as CROSSSLOT.</summary>
    public long Errors;

    /// <summary>The keys of the other shards when they were last asked, by database.</summary>
    public IReadOnlyDictionary<int, KeyspaceCounts> KeysElsewhere { get; set; } = new Dictionary<int, KeyspaceCounts>();

    /// <summary>The same for their namespaces.</summary>
    public IReadOnlyList<NamespaceLine> NamespacesElsewhere { get; set; } = [];

    /// <summary>The shards that did not answer then. Their keys count as they did before, or not at all.</summary>
    public int UncountedShards { get; set; }

    public void Clear()
    {
        Forwarded.Clear();
        _ = Interlocked.Exchange(ref RepeatedReads, 0);
        _ = Interlocked.Exchange(ref Errors, 0);
    }
}

/// <summary>A line of INFO keyspace.</summary>
/// <param name="Timed">Keys with fields that expire.</param>
internal sealed record KeyspaceCounts(long Keys, long Expiring, long AverageTtlMs, long Timed)
{
    public KeyspaceCounts Add(KeyspaceCounts other)
    {
        var expiring = Expiring + other.Expiring;
        var averageMs = expiring == 0 ? 0 : (((double)AverageTtlMs * Expiring) + ((double)other.AverageTtlMs * other.Expiring)) / expiring;
        return new KeyspaceCounts(Keys + other.Keys, expiring, (long)averageMs, Timed + other.Timed);
    }
}
