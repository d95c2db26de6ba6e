using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>Keys that have expired, until an entry of the log says so to the replicas. Each node notes them, and the leader gives them to the
/// log. So none is forgotten when the leader goes. Any thread.</summary>
internal sealed class ExpiredForReplicas
{
    private readonly Lock _lock = new();

    // By the database in which replicas have them.
    private readonly SortedList<int, HashSet<byte[]>> _keys = [];
    private volatile int _count;
    private long _bytes;

    /// <summary>Further keys have to wait in the store.</summary>
    public bool IsFull => _count >= TransferLimits.ReplicaExpiredKeysMax || Volatile.Read(ref _bytes) >= TransferLimits.ReplicaExpiredBytesMax;

    public void Add(IReadOnlyList<ExpiredKey> keys)
    {
        lock (_lock)
        {
            for (var i = 0; i < keys.Count; i++)
            {
                if (KeysOf(keys[i].Database).Add(keys[i].Key))
                {
                    _count++;
                    _bytes += keys[i].Key.Length;
                }
            }
        }
    }

    public void Remove(int database, ReadOnlySpan<byte> key)
    {
        lock (_lock)
        {
            if (_count > 0 && KeysOf(database).Remove(key.ToArray()))
            {
                _count--;
                _bytes -= key.Length;
            }
        }
    }

    /// <summary>Replicas swap two databases, with the expired keys in them. A deletion that is in flight then misses its key, which stays noted.</summary>
    public void Swap(int first, int second)
    {
        lock (_lock)
        {
            (_keys[first], _keys[second]) = (KeysOf(second), KeysOf(first));
        }
    }

    public void Clear()
    {
        lock (_lock)
        {
            _keys.Clear();
            _count = 0;
            _bytes = 0;
        }
    }

    public List<ExpiredKey> Some(int most)
    {
        lock (_lock)
        {
            return [.. _keys.SelectMany(static pair => pair.Value.Select(key => new ExpiredKey(pair.Key, key))).Take(most)];
        }
    }

    private HashSet<byte[]> KeysOf(int database) => _keys.TryGetValue(database, out var keys) ? keys : _keys[database] = new HashSet<byte[]>(KeyComparer.Instance);
}
