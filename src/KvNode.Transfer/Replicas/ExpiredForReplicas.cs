using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>Keys that have expired, until an entry of the log says so to the replicas. Each node notes them, and the leader gives them to the
/// log. So none is forgotten when the leader goes. Any thread.</summary>
internal sealed class ExpiredForReplicas
{
    private readonly Lock _lock = new();

    // By the database in which replicas have them.
    private readonly HashSet<byte[]>[] _keys = [.. Enumerable.Range(0, StoreLimits.Databases).Select(static _ => new HashSet<byte[]>(KeyComparer.Instance))];
    private volatile int _count;

    /// <summary>Further keys have to wait in the store.</summary>
    public bool IsFull => _count >= TransferLimits.ReplicaExpiredKeysMax;

    public void Add(IReadOnlyList<ExpiredKey> keys)
    {
        lock (_lock)
        {
            for (var i = 0; i < keys.Count; i++)
            {
                _count += _keys[keys[i].Database].Add(keys[i].Key) ? 1 : 0;
            }
        }
    }

    public void Remove(int database, ReadOnlySpan<byte> key)
    {
        lock (_lock)
        {
            _count -= _count > 0 && _keys[database].Remove(key.ToArray()) ? 1 : 0;
        }
    }

    /// <summary>Replicas swap two databases, with the expired keys in them. A deletion that is in flight then misses its key, which stays noted.</summary>
    public void Swap(int first, int second)
    {
        lock (_lock)
        {
            (_keys[first], _keys[second]) = (_keys[second], _keys[first]);
        }
    }

    public void Clear()
    {
        lock (_lock)
        {
            Array.ForEach(_keys, static keys => keys.Clear());
            _count = 0;
        }
    }

    public List<ExpiredKey> Some(int most)
    {
        lock (_lock)
        {
            return [.. _keys.SelectMany(static (keys, database) => keys.Select(key => new ExpiredKey(database, key))).Take(most)];
        }
    }
}
