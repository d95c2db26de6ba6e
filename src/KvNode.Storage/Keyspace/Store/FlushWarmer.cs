namespace KvNode.Storage;

/// <summary>Brings the pages into memory that a flush is about to change, many at a time. LMDB would wait for one after the other.</summary>
internal sealed class FlushWarmer(DiskKeyspace disk, DiskWriter writer)
{
    /// <summary>A call passes so many keys, or more if few of them have a cold page.</summary>
    public const int Keys = ColdPages.ReadsMax;

    private const int KeysMax = 32 * Keys;

    private readonly ColdPages _cold = new();
    private readonly KeyList _next = new();
    private int _keysAhead = Keys;

    /// <summary>The scattered reads so far.</summary>
    public long ColdReads => _cold.Fetched;

    /// <summary>Warms the keys of a buffer from a position on.</summary>
    /// <returns>The next call is due after so many.</returns>
    public int Warm(FlushCursor position)
    {
        if (!disk.HasColdPages)
        {
            return Keys;
        }

        _next.Clear();
        position.ListAhead(_next, _keysAhead);
        return Warm(_next, 0);
    }

    /// <summary>Warms the items from a position on. Items of a new collection go behind all others, so they need no old page.</summary>
    /// <param name="ahead">A cursor for this method's own use.</param>
    /// <inheritdoc cref="Warm(FlushCursor)" path="/returns"/>
    public int Warm(FlushItems ahead, FlushItems position)
    {
        if (position.IsOfNewCollection || !disk.HasColdPages)
        {
            return Keys;
        }

        _next.Clear();
        for (var more = ahead.MoveTo(position); more && _next.Count < _keysAhead && !_next.IsFull; more = ahead.MoveNext())
        {
            // The rounds end long before the chain of a long name does.
            var name = ahead.Current.Key;
            _next.Add(Tables.Items, name[..Math.Min(name.Length, Layout.TableKeyBytesMax)]);
        }

        return Warm(_next, 0);
    }

    /// <summary>Warms the keys of a list from an index on.</summary>
    /// <inheritdoc cref="Warm(FlushCursor)" path="/returns"/>
    public int Warm(KeyList keys, int first)
    {
        if (first >= keys.Count || !disk.HasColdPages)
        {
            return Keys;
        }

        var warmed = keys.Warm(first, writer.Before, _cold, _keysAhead);
        _keysAhead = Math.Clamp(2 * warmed, Keys, KeysMax);
        return warmed;
    }

    /// <summary>Warms the first records of a table that begin so, before they are removed.</summary>
    public void WarmRange(int table, ReadOnlySpan<byte> prefix, int recordsMax)
    {
        if (!disk.HasColdPages)
        {
            return;
        }

        using var records = writer.Before.OpenCursor(table);
        for (var more = records.SeekAtOrAfter(prefix); more && recordsMax > 0 && records.Key.StartsWith(prefix); more = records.MoveNext())
        {
            _ = records.Value;
            recordsMax -= Layout.RemovalsOf(records.Key.Length);
        }
    }

    /// <summary>Warms the records of due keys in the index of expiry.</summary>
    /// <returns>Their number.</returns>
    public int WarmDue(long clockMs, int recordsMax)
    {
        using var records = writer.Before.OpenCursor(Tables.Expiry);
        var count = 0;
        for (var more = records.SeekFirst(); more && count < recordsMax && ExpiryKey.ExpireAt(records.Key) <= clockMs; more = records.MoveNext())
        {
            count++;
        }

        return count;
    }
}

/// <summary>Walks the items that a finished buffer holds of some collections, in order.</summary>
/// <param name="ids">Ascending.</param>
internal sealed class FlushItems(WriteBuffer buffer, List<ulong> ids)
{
    private BufferCursor? _items;
    private int _at = -1;

    public BufferCursor Current => _items!;

    /// <summary>The disk has no item of this collection.</summary>
    public bool IsOfNewCollection => ids[_at] >= buffer.FirstCollectionId;

    public bool MoveNext()
    {
        var more = _items?.MoveNext() ?? false;
        while (!more && ++_at < ids.Count)
        {
            _items = buffer.Items.OpenCursor(ulong.MaxValue, ids[_at]);
            more = _items?.SeekAtOrAfter(default) ?? false;
        }

        _items = more ? _items : null;
        return more;
    }

    /// <summary>Goes to the item that another cursor stands on.</summary>
    public bool MoveTo(FlushItems other)
    {
        _at = other._at;
        _items = buffer.Items.OpenCursor(ulong.MaxValue, ids[_at]);
        return _items!.SeekAtOrAfter(other.Current.Key);
    }
}
