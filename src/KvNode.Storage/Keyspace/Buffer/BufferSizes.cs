using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>A change of the size of a table, or of a collection's items.</summary>
/// <param name="Id">Of the collection; 0: the change is of the table.</param>
/// <param name="UntilMs">The change is void from this time on, because its key has expired; 0: it lasts.</param>
internal readonly record struct SizeChange(ulong Id, int Slot, long UntilMs, ByteCounts Bytes);

/// <summary>By how much the writes of one buffer change the size of the layers below it.</summary>
internal sealed class BufferSizes
{
    // Changes that end with the expiry of their keys.
    private readonly Dictionary<(long UntilMs, int Slot), long> _timed = [];
    private readonly PriorityQueue<int, long> _times = new();

    /// <summary>Under the lock of the store's count, as are the methods.</summary>
    public ByTable<ByteCounts> Tables { get; } = new();

    /// <summary>The same for the items of each collection, up to the last write of its head. The writer's.</summary>
    public Dictionary<ulong, long> Items { get; } = [];

    public void Add(in SizeChange change)
    {
        Tables[change.Slot] += change.Bytes;
        if (change.UntilMs != 0)
        {
            CollectionsMarshal.GetValueRefOrAddDefault(_timed, (change.UntilMs, change.Slot), out var isKnown) += change.Bytes.All;
            if (!isKnown)
            {
                _times.Enqueue(change.Slot, change.UntilMs);
            }
        }
    }

    /// <summary>Takes back the changes of the keys that expire by this time.</summary>
    public void Expire(long timeMs)
    {
        while (_times.TryPeek(out var slot, out var untilMs) && untilMs <= timeMs)
        {
            _ = _times.Dequeue();
            _ = _timed.Remove((untilMs, slot), out var bytes);
            Tables[slot] -= new ByteCounts(bytes, bytes);
        }
    }
}
