namespace KvNode.Storage;

/// <summary>Some range tombstones of both buffers, oldest first.</summary>
/// <remarks>Sequence numbers go on from one buffer to the next, so they alone say which records a tombstone deletes. A record on disk counts as
/// older than all. If the disk has the sealed buffer's later writes already, that buffer still answers for them.</remarks>
internal readonly struct DeletedRanges
{
    private readonly ArraySegment<RangeTombstone> _flushing;
    private readonly ArraySegment<RangeTombstone> _top;

    /// <summary>Takes the tombstones after one sequence number, up to another.</summary>
    public DeletedRanges(RangeTombstone[]? flushing, RangeTombstone[] top, ulong after, ulong upTo) =>
        (_flushing, _top) = (Between(flushing ?? [], after, upTo), Between(top, after, upTo));

    public int Count => _flushing.Count + _top.Count;

    /// <summary>They have deleted so many records together.</summary>
    public long Keys
    {
        get
        {
            var keys = 0L;
            for (var i = 0; i < Count; i++)
            {
                keys += this[i].Keys;
            }

            return keys;
        }
    }

    public RangeTombstone this[int index] => index < _flushing.Count ? _flushing[index] : _top[index - _flushing.Count];

    /// <summary>The index of the first one that matches a key; <see cref="Count"/> if none does.</summary>
    public int IndexOf(int table, ReadOnlySpan<byte> key)
    {
        var index = 0;
        while (index < Count && !this[index].Matches(table, key))
        {
            index++;
        }

        return index;
    }

    public bool Matches(int table, ReadOnlySpan<byte> key) => IndexOf(table, key) < Count;

    /// <summary>One of them is of this collection's items.</summary>
    public bool HasItemsOf(ulong collectionId)
    {
        for (var i = 0; i < Count; i++)
        {
            if (this[i] is ItemTombstone items && items.CollectionId == collectionId)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The first one that deletes a value; null if none does.</summary>
    /// <param name="written">The value's sequence number; 0 for one on disk.</param>
    public RangeTombstone? FindDeleting(int table, ReadOnlySpan<byte> key, ulong written, ReadOnlySpan<byte> stored)
    {
        for (var i = 0; i < Count; i++)
        {
            if (this[i] is var range && written < range.Sequence && range.Matches(table, key) && range.Deletes(key, stored))
            {
                return range;
            }
        }

        return null;
    }

    private static ArraySegment<RangeTombstone> Between(RangeTombstone[] ranges, ulong after, ulong upTo)
    {
        var (first, end) = (0, ranges.Length);
        while (end > 0 && ranges[end - 1].Sequence > upTo)
        {
            end--;
        }

        while (first < end && ranges[first].Sequence <= after)
        {
            first++;
        }

        return new ArraySegment<RangeTombstone>(ranges, first, end - first);
    }
}
