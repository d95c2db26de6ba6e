using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The counts to which a key belongs. A negative number stands for none.</summary>
/// <param name="Slot">Of its table.</param>
/// <param name="Prefix">Its position in a <see cref="PrefixMap"/>.</param>
internal readonly record struct SizePlace(int Slot, int Prefix);

/// <summary>A change of the size of a table, or of a collection's items.</summary>
/// <param name="Id">Of the collection; 0: the change is of the table.</param>
/// <param name="UntilMs">The change is void from this time on, because its key has expired; 0: it lasts.</param>
internal readonly record struct SizeChange(ulong Id, SizePlace Place, long UntilMs, ByteCounts Bytes);

/// <summary>By how much the writes of one buffer change the size of the layers below it.</summary>
/// <param name="map">The prefixes when the buffer began.</param>
/// <param name="isWhole">False: only the keys under limited prefixes count, so that the other strings need no lookup.</param>
internal sealed class BufferSizes(PrefixMap map, bool isWhole)
{
    // Changes that end with the expiry of their keys.
    private readonly Dictionary<(long UntilMs, SizePlace Place), (long Bytes, long Keys)> _timed = [];
    private readonly PriorityQueue<SizePlace, long> _times = new();

    public PrefixMap Map => map;

    public bool IsWhole => isWhole;

    /// <summary>Under the lock of the store's count, as are the <see cref="Prefixes"/> and the methods that change them.</summary>
    public ByTable<ByteCounts> Tables { get; } = new();

    /// <summary>In the order of the <see cref="Map"/>.</summary>
    public ByteCounts[] Prefixes { get; } = new ByteCounts[map.Count];

    /// <summary>The same for the items of each collection, up to the last write of its head. The writer's.</summary>
    public Dictionary<ulong, long> Items { get; } = [];

    /// <summary>The writes under this prefix are counted.</summary>
    /// <param name="prefix">Negative: the writes outside all prefixes.</param>
    public bool Covers(int prefix) => isWhole || (prefix >= 0 && map[prefix].IsLimited);

    public void Add(in SizeChange change)
    {
        Add(change.Place, change.Bytes);
        if (change.UntilMs != 0)
        {
            ref var timed = ref CollectionsMarshal.GetValueRefOrAddDefault(_timed, (change.UntilMs, change.Place), out var isKnown);
            timed = (timed.Bytes + change.Bytes.All, timed.Keys + change.Bytes.Keys);
            if (!isKnown)
            {
                _times.Enqueue(change.Place, change.UntilMs);
            }
        }
    }

    /// <summary>Takes back the changes of the keys that expire by this time.</summary>
    public void Expire(long timeMs)
    {
        while (_times.TryPeek(out var place, out var untilMs) && untilMs <= timeMs)
        {
            _ = _times.Dequeue();
            _ = _timed.Remove((untilMs, place), out var timed);
            Add(place, new ByteCounts(-timed.Bytes, -timed.Bytes, Keys: -timed.Keys));
        }
    }

    private void Add(SizePlace place, ByteCounts counts)
    {
        Tables[place.Slot] += counts;
        if (place.Prefix >= 0)
        {
            Prefixes[place.Prefix] += counts;
        }
    }
}

/// <summary>A write buffer as the store's count knows it.</summary>
/// <param name="Sizes">Null: its writes are not counted.</param>
internal readonly record struct CountedBuffer(BufferSizes? Sizes, bool HasWrites)
{
    /// <summary>The buffer has writes that its sizes lack.</summary>
    public bool IsMissing => HasWrites && Sizes is not { IsWhole: true };
}
