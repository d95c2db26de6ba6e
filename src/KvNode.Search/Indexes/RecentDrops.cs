using System.Collections.Concurrent;

namespace KvNode.Search.Indexes;

/// <summary>The indexes that were just dropped without their documents. Their client is likely to create them again, as each worker of mem0 does at its
/// start, so queries wait for that. It is no part of the replicated state. Any thread.</summary>
internal sealed class RecentDrops
{
    private readonly ConcurrentDictionary<string, long> _untilMs = new(StringComparer.Ordinal);

    public long KeptMs { get; set; } = SearchLimits.RecreationMilliseconds;

    public void Add(string name) => _untilMs[name] = Environment.TickCount64 + KeptMs;

    public bool Contains(string name) => _untilMs.TryGetValue(name, out var untilMs) && Environment.TickCount64 < untilMs;

    public void RemoveOld()
    {
        foreach (var old in _untilMs.Where(static drop => drop.Value <= Environment.TickCount64))
        {
            _ = _untilMs.TryRemove(old);
        }
    }
}
