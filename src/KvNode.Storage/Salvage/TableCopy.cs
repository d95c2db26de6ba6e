using KvNode.Storage.Snapshots;

namespace KvNode.Storage.Salvage;

/// <summary>Copies the sound keys of one table into a new store that has all sound items already, and notes what is missing between them.</summary>
/// <param name="items">A cursor over those items.</param>
internal sealed class TableCopy(int table, InstallWriter writer, DiskCursor items, ValueLayouts layouts, long clockMs)
{
    private readonly List<LostRange> _gaps = [];
    private readonly List<LostRange> _partial = [];

    // The names of the damaged records since the last sound key; null for a hole.
    private readonly List<byte[]?> _damaged = [];
    private byte[]? _last;

    // A damaged record may have strayed from another place, where it has left no trace. A long key does so by a wrong id of its bucket.
    private bool _hasStray;

    /// <summary>The heads that are sound, also those whose items are not.</summary>
    public long Heads { get; private set; }

    public KeyCounts Copied { get; private set; }

    /// <inheritdoc cref="TimedIndex.CountOf(in KeyInfo)"/>
    public KeyCounts Timed { get; private set; }

    /// <param name="record">In the order of the keys.</param>
    /// <param name="prefixBytes">Of the record's name, before the key.</param>
    public void Add(RawRecord record, int prefixBytes)
    {
        var key = record.Name is { } name && name.Length >= prefixBytes ? name[prefixBytes..] : null;
        if (record.Record is null || ValueHead.Verify(record.Name, record.Record, layouts) is not null)
        {
            _hasStray |= record.IsMisplaced || record.Name?.Length >= Layout.LinkBytes;

            // A wrong length gives a name that the record cannot have had.
            _damaged.Add(key is { Length: > 0 and <= StoreLimits.KeyBytesMax } ? key : null);
            return;
        }

        EndGap(key);
        _last = key;
        AddHead(key!, record.Record);
    }

    /// <summary>Takes a record whose checksum matches.</summary>
    public void AddHead(byte[] key, byte[] record)
    {
        Heads++;
        var stored = record.AsSpan(..^RecordChecksum.Bytes);
        if (ValueHead.CollectionId(stored) is not 0 and var id && CountItems(id) != ValueHead.RecordCount(stored))
        {
            if (!ValueHead.IsDue(stored, clockMs))
            {
                _partial.Add(new LostRange(table, After: null, Before: null, key) { IsOfItems = true });
            }

            return;
        }

        writer.PutStored(table, key, stored);
        if (ValueHead.ExpireAt(stored) is not 0 and var expireAtMs)
        {
            writer.PutIndexed(Tables.Expiry, ExpiryKey.Write(new byte[ExpiryKey.BytesOf(table, key)], expireAtMs, table, key));
        }

        if (TimedIndex.TimeOf(stored) is not 0 and var timeMs)
        {
            writer.PutIndexed(Tables.Items, TimedIndex.NameEntry(timeMs, table, key));
        }

        Copied += KeyCounts.Of(stored);
        Timed += TimedIndex.CountOf(stored);
    }

    /// <summary>Compares the keys with their stored number. Damage that has cost no key is no loss, and a key may be missing without a trace.</summary>
    /// <param name="expected">Null: nothing tells that number, so each trace of damage counts.</param>
    public List<LostRange> End(long? expected)
    {
        EndGap(before: null);
        var missing = expected - Heads;
        if (missing == 0)
        {
            return _partial;
        }

        var isExplained = missing is null || _gaps.Count == missing || _gaps.Exists(static gap => gap.Key is null);
        return isExplained && !_hasStray ? [.. _gaps, .. _partial] : [.. _gaps, .. _partial, new LostRange(table, After: null, Before: null)];
    }

    private void EndGap(byte[]? before)
    {
        if (_damaged.Count == 0)
        {
            return;
        }

        var gap = new LostRange(table, _last, before);
        var names = _damaged.OfType<byte[]>().Where(name => gap.Covers(name)).ToList();
        _gaps.AddRange(names.Count == _damaged.Count ? names.Select(name => gap with { Key = name }) : [gap]);
        _damaged.Clear();
    }

    private long CountItems(ulong id)
    {
        var prefix = Collection.NameItem(new byte[Layout.ItemPrefixBytes], id, kind: 0, default)[..sizeof(ulong)];
        var count = 0L;
        for (var more = items.SeekAtOrAfter(prefix); more && items.Key.StartsWith(prefix); more = items.MoveNext())
        {
            count++;
        }

        return count;
    }
}
