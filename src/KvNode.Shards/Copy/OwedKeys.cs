using KvNode.Storage;

namespace KvNode.Shards.Copy;

/// <summary>Keys before the mark that a copy must send anew, the oldest first. One thread at a time.</summary>
internal sealed class OwedKeys
{
    // The memory of a key beside its name.
    private const int KeyBytes = 64;

    private readonly HashSet<byte[]> _keys = new(KeyComparer.Instance);
    private readonly Queue<byte[]> _order = new();
    private long _bytes;

    // The least number since there was none, and the stretches since it was reached.
    private int _fewest = int.MaxValue;
    private int _stretches;

    public bool IsEmpty => _order.Count == 0;

    /// <summary>Keys become owed faster than they are sent.</summary>
    public bool IsHopeless => _bytes > ShardLimits.CopyOwedBytesMax || _stretches > ShardLimits.CopyOwedStretchesMax;

    public byte[] Oldest => _order.Peek();

    public bool Contains(ReadOnlySpan<byte> key) => !IsEmpty && _keys.GetAlternateLookup<ReadOnlySpan<byte>>().Contains(key);

    public void Add(ReadOnlySpan<byte> key)
    {
        if (!Contains(key))
        {
            var name = key.ToArray();
            _ = _keys.Add(name);
            _order.Enqueue(name);
            _bytes += KeyBytes + name.Length;
        }
    }

    public void RemoveOldest()
    {
        var name = _order.Dequeue();
        _ = _keys.Remove(name);
        _bytes -= KeyBytes + name.Length;
    }

    /// <summary>A stretch has ended, and only these keys are left to copy.</summary>
    public void EndStretch() =>
        (_fewest, _stretches) = IsEmpty ? (int.MaxValue, 0) : _order.Count < _fewest ? (_order.Count, 0) : (_fewest, _stretches + 1);
}
