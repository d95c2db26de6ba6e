using System.Collections.Concurrent;
using KvNode.Commands.Settings;

namespace KvNode.Commands.Stats;

/// <summary>The evictions that this node has applied, and the writes of its clients that were refused, for each namespace. Any thread.</summary>
internal sealed class NamespaceStats
{
    private readonly ConcurrentDictionary<string, Counters> _byName = new(StringComparer.Ordinal);

    public (long EvictedKeys, long RefusedWrites) Of(string name) =>
        _byName.TryGetValue(name, out var counters) ? (Interlocked.Read(ref counters.EvictedKeys), Interlocked.Read(ref counters.RefusedWrites)) : default;

    public void CountEviction(string name) => Interlocked.Increment(ref CountersOf(name).EvictedKeys);

    public void CountRefusal(string name) => Interlocked.Increment(ref CountersOf(name).RefusedWrites);

    /// <summary>Forgets the namespaces that were removed.</summary>
    public void KeepOnly(NamespaceSet namespaces)
    {
        foreach (var name in _byName.Keys.Where(name => name != Namespace.Other && namespaces.Find(name) is null))
        {
            _ = _byName.TryRemove(name, out _);
        }
    }

    public void Clear() => _byName.Clear();

    private Counters CountersOf(string name) => _byName.GetOrAdd(name, static _ => new Counters());

    private sealed class Counters
    {
        public long EvictedKeys;
        public long RefusedWrites;
    }
}

/// <summary>One line of INFO namespaces.</summary>
/// <param name="IsCounting">The keys on disk are not all counted yet, so the limit waits.</param>
internal sealed record NamespaceLine(string Name, long Keys, long Bytes, long MaxMemoryBytes, string Policy, long EvictedKeys, long RefusedWrites, bool IsCounting)
{
    /// <summary>Adds the line of another shard.</summary>
    public NamespaceLine Add(NamespaceLine other) => new(
        Name, Keys + other.Keys, Bytes + other.Bytes, MaxMemoryBytes + other.MaxMemoryBytes, Policy,
        EvictedKeys + other.EvictedKeys, RefusedWrites + other.RefusedWrites, IsCounting || other.IsCounting);
}
