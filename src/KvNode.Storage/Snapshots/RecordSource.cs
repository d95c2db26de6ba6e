using System.Buffers.Binary;

namespace KvNode.Storage.Snapshots;

/// <summary>The source of a snapshot's records: every key once, by database and in ascending byte order, and the items
/// of each collection in their order. One thread at a time.</summary>
/// <remarks>The spans are asked for again for each piece of a large value, and must then give the same bytes; they need
/// to live only until the next call on the source.</remarks>
public interface IRecordSource : IDisposable
{
    /// <summary>About how many keys and items there are, and how much disk they take; zeros if the source does not know.</summary>
    (long Records, long Bytes) Extent => default;

    /// <summary>Goes to the next key; the first call goes to the first.</summary>
    bool MoveNext();

    int Database { get; }

    ReadOnlySpan<byte> Key { get; }

    KeyInfo Info { get; }

    /// <summary>Of the key's value.</summary>
    ValueLayout Layout => ValueLayout.OfStrings;

    /// <summary>Of a string.</summary>
    int ValueLength { get; }

    /// <summary>Fills the target with the string's bytes from an offset on.</summary>
    void CopyValue(int offset, Span<byte> target);

    /// <summary>Items of a collection.</summary>
    long ItemCount { get; }

    /// <summary>See <see cref="Collection.Metadata"/>.</summary>
    ReadOnlySpan<byte> Metadata => default;

    /// <summary>See <see cref="Collection.Order"/>.</summary>
    ReadOnlySpan<byte> Order => default;

    /// <summary>Goes to the key's next item; the first call goes to the first.</summary>
    bool MoveNextItem();

    /// <summary>If the layout has several kinds of items, the kind stands before the name.</summary>
    ReadOnlySpan<byte> ItemName { get; }

    ReadOnlySpan<byte> ItemValue { get; }
}

/// <summary>Gives another value in a snapshot to a string of the system database.</summary>
/// <param name="IsPrefix">It covers all keys that begin with <paramref name="Key"/>.</param>
public sealed record RecordRewrite(byte[] Key, bool IsPrefix, Func<byte[], byte[]> Rewrite);

/// <summary>A view of the store as a snapshot's source. The view stays the caller's, and is disposed after it.</summary>
public sealed class StoreRecordSource(StoreReadView view) : IRecordSource
{
    private readonly int[] _databases =
        [.. view.DatabaseTables.List(), .. view.DatabaseTables.List(isAside: true).ConvertAll(KeyspaceView.AsideOf), KeyspaceView.SystemDatabase];

    private KeyCursor? _keys;
    private ItemCursor? _items;
    private long _itemsLeft;

    // Null: the walk has all keys.
    private (int Database, byte[] Key)? _start;

    // Null: the key has its stored value.
    private byte[]? _rewritten;

    public RecordRewrite[] Rewrites { get; init; } = [];

    public (long Records, long Bytes) Extent { get; } = view.Extent;

    public int Database => view.Database;

    public ReadOnlySpan<byte> Key => _keys!.Key;

    public KeyInfo Info => _keys!.Info;

    public ValueLayout Layout => view.Layouts[Info.Kind];

    public int ValueLength => _rewritten?.Length ?? _keys!.Value.Length;

    public long ItemCount => ValueHead.ItemCount(_keys!.Records.Stored);

    public ReadOnlySpan<byte> Metadata => ValueHead.Metadata(_keys!.Records.Stored, Layout);

    public ReadOnlySpan<byte> Order => ValueHead.Order(_keys!.Records.Stored, Layout);

    public ReadOnlySpan<byte> ItemName => _items!.Name;

    public ReadOnlySpan<byte> ItemValue => _items!.Value;

    /// <summary>Leaves out the keys before this one. Call it before the first <see cref="MoveNext"/>.</summary>
    public void SkipTo(int database, byte[] key)
    {
        _start = (database, key);
        view.Database = Array.Find(_databases, known => known >= database);
    }

    /// <summary>Leaves out the items before this one. Call it before the key's first <see cref="MoveNextItem"/>, and not for inline items.</summary>
    public void SkipToItem(ReadOnlySpan<byte> name)
    {
        var stored = _keys!.Records.Stored;
        _items = ValueHead.HasPieces(stored)
            ? new ItemCursor(ListCursor.OverAll(view, stored, name), view.Meter)
            : Collection.ScanAll(view, ValueHead.CollectionId(stored), Layout, name);
        _itemsLeft = 0;
    }

    /// <exception cref="DiskFormatException">A value on disk does not match its checksum.</exception>
    public bool MoveNext()
    {
        EndItems();
        while (true)
        {
            _keys ??= ScanDatabase();
            if (_keys.MoveNext())
            {
                _rewritten = view.Database == KeyspaceView.SystemDatabase ? RewriteValue() : null;
                return true;
            }

            if (view.Database == KeyspaceView.SystemDatabase)
            {
                return false;
            }

            _keys.Dispose();
            _keys = null;
            view.Database = _databases[Array.BinarySearch(_databases, view.Database) + 1];
        }
    }

    public void CopyValue(int offset, Span<byte> target)
    {
        if (_rewritten is null)
        {
            _keys!.Value.CopyTo(offset, target);
        }
        else
        {
            _rewritten.AsSpan(offset, target.Length).CopyTo(target);
        }
    }

    /// <exception cref="DiskFormatException">The walk has not found as many items as the key's head counts.</exception>
    public bool MoveNextItem()
    {
        if (_items is null)
        {
            _items = new ItemsOfKey(view, _keys!.Records.Stored).Scan();
            _itemsLeft = ItemCount;
        }

        var isFound = _items.MoveNext();
        if (!isFound && _itemsLeft > 0)
        {
            throw view.Layers.Disk.ReportDamage($"key {KeyText.Show(Key)} lacks {_itemsLeft} of its items");
        }

        _itemsLeft--;
        return isFound;
    }

    public void Dispose()
    {
        EndItems();
        _keys?.Dispose();
        view.Database = 0;
    }

    private byte[]? RewriteValue()
    {
        foreach (var (key, isPrefix, rewrite) in Rewrites)
        {
            if (Key.StartsWith(key) && (isPrefix || Key.Length == key.Length) && Info.Kind == ValueKind.String)
            {
                return rewrite([.. _keys!.Value.Join()]);
            }
        }

        return null;
    }

    private KeyCursor ScanDatabase()
    {
        // The count takes a walk over the whole table.
        if (_start is null)
        {
            view.Layers.Disk.VerifyCount(view.Table);
        }

        var range = new KeyRange { Start = _start is var (database, key) && database == view.Database ? key : default };
        return view.Scan(range, view.Database == 0 ? Math.Min(view.ClockMs, ImportClock.In(view.Layers)) : view.ClockMs);
    }

    private void EndItems()
    {
        _items?.Dispose();
        _items = null;
    }
}

/// <summary>Writes records as they stand in a <c>state.bin</c>, in pieces as large as the caller wants them. Memory is constant,
/// beside one copy of the longest name of an item.</summary>
/// <remarks>A source that breaks its promises is a mistake of ours and throws: no reader would take the file.</remarks>
internal sealed class RecordEncoder(IRecordSource source)
{
    // Kind, database, tag, revision, expire-at, lengths, count, metadata and order: they take less than this beside the key.
    private const int HeadBytesMax = 128 + StoredOrder.BytesMax;

    private readonly byte[] _previousKey = new byte[StoreLimits.KeyBytesMax];
    private byte[] _head = new byte[HeadBytesMax + StoreLimits.KeyBytesMax];
    private int _previousKeyLength = -1;
    private int _previousDatabase;

    // The part in hand: first its head, then its value, which is the key's or an item's.
    private int _headOffset;
    private int _headLength;
    private int _valueOffset;
    private int _valueLength;
    private bool _isItem;
    private long _itemsLeft;

    /// <summary>Keys written so far.</summary>
    public long Count { get; private set; }

    /// <summary>The same without the records of the system database.</summary>
    public long UserKeys { get; private set; }

    /// <summary>Keys and items written so far.</summary>
    public long Records { get; private set; }

    /// <summary>Writes the next bytes; fewer than there is room for only at the end.</summary>
    /// <exception cref="InvalidOperationException">The source broke a promise.</exception>
    public int Fill(Span<byte> target)
    {
        var length = 0;
        while (length < target.Length)
        {
            if (_headOffset < _headLength)
            {
                _headOffset += Copy(_head.AsSpan(_headOffset, _headLength - _headOffset), target, ref length);
            }
            else if (_valueOffset < _valueLength && _isItem)
            {
                _valueOffset += Copy(source.ItemValue[_valueOffset..], target, ref length);
            }
            else if (_valueOffset < _valueLength)
            {
                var count = Math.Min(_valueLength - _valueOffset, target.Length - length);
                source.CopyValue(_valueOffset, target.Slice(length, count));
                _valueOffset += count;
                length += count;
            }
            else if (!TryBeginPart())
            {
                break;
            }
        }

        return length;
    }

    private static int Copy(ReadOnlySpan<byte> bytes, Span<byte> target, ref int length)
    {
        var count = Math.Min(bytes.Length, target.Length - length);
        bytes[..count].CopyTo(target[length..]);
        length += count;
        return count;
    }

    private static void Promise(bool kept, string what)
    {
        if (!kept)
        {
            throw new InvalidOperationException($"the snapshot's source gave {what}");
        }
    }

    private bool TryBeginPart()
    {
        _headOffset = _valueOffset = 0;
        if (_itemsLeft > 0)
        {
            _itemsLeft--;
            Promise(source.MoveNextItem(), "fewer items than it counted");
            BeginItem();
            Records++;
            return true;
        }

        Promise(!_isItem || !source.MoveNextItem(), "more items than it counted");
        _headLength = _valueLength = 0;
        _isItem = false;
        if (!source.MoveNext())
        {
            return false;
        }

        BeginKey();
        Count++;
        UserKeys += source.Database == KeyspaceView.SystemDatabase ? 0 : 1;
        Records++;
        return true;
    }

    private void BeginKey()
    {
        var key = source.Key;
        var info = source.Info;
        Promise(key.Length <= StoreLimits.KeyBytesMax, "a key over the limit");
        Promise(
            source.Database > _previousDatabase || (source.Database == _previousDatabase && (_previousKeyLength < 0 ||
                _previousKey.AsSpan(0, _previousKeyLength).SequenceCompareTo(key) < 0)),
            "keys out of order");
        key.CopyTo(_previousKey);
        _previousKeyLength = key.Length;
        _previousDatabase = source.Database;

        _head[0] = SnapshotFormat.KeyRecord;
        _headLength = 1 + DatabaseCode.Write(_head.AsSpan(1), source.Database);
        var tagAt = _headLength++;
        _head[tagAt] = (byte)((byte)info.Kind | (info.ExpireAtMs == 0 ? 0 : SnapshotFormat.ExpiryFlag));
        BinaryPrimitives.WriteInt64LittleEndian(_head.AsSpan(_headLength), info.Revision);
        _headLength += sizeof(long);
        if (info.ExpireAtMs != 0)
        {
            BinaryPrimitives.WriteInt64LittleEndian(_head.AsSpan(_headLength), info.ExpireAtMs);
            _headLength += sizeof(long);
        }

        AppendBytes(key);
        if (info.Kind == ValueKind.String)
        {
            BeginValue(source.ValueLength);
            return;
        }

        var layout = source.Layout;
        Promise(layout.Tag == info.Kind, "a collection without its layout");
        _itemsLeft = source.ItemCount;
        Promise(_itemsLeft > 0 || layout.MayBeEmpty, "an empty collection");
        BinaryPrimitives.WriteInt64LittleEndian(_head.AsSpan(_headLength), _itemsLeft);
        _headLength += sizeof(long);
        Promise(source.Metadata.Length == layout.MetadataBytes, "a collection without its metadata");
        source.Metadata.CopyTo(_head.AsSpan(_headLength));
        _headLength += source.Metadata.Length;
        if (!source.Order.IsEmpty)
        {
            _head[tagAt] |= SnapshotFormat.OrderFlag;
            AppendBytes(source.Order);
        }
    }

    private void BeginItem()
    {
        _isItem = true;
        _headLength = 0;
        var name = source.ItemName;
        Promise(name.Length <= Collection.NameBytesMax, "a member over the limit");
        if (_head.Length < HeadBytesMax + name.Length)
        {
            _head = new byte[HeadBytesMax + name.Length];
        }

        AppendBytes(name);
        BeginValue(source.ItemValue.Length);
    }

    private void BeginValue(int length)
    {
        Promise(length <= StoreLimits.ValueBytesMax, "a value over the limit");
        BinaryPrimitives.WriteInt32LittleEndian(_head.AsSpan(_headLength), length);
        _headLength += sizeof(int);
        _valueLength = length;
    }

    private void AppendBytes(ReadOnlySpan<byte> bytes)
    {
        BinaryPrimitives.WriteInt32LittleEndian(_head.AsSpan(_headLength), bytes.Length);
        bytes.CopyTo(_head.AsSpan(_headLength + sizeof(int)));
        _headLength += sizeof(int) + bytes.Length;
    }
}
