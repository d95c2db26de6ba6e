namespace KvNode.Storage.Snapshots;

/// <summary>
/// Reads a <c>state.bin</c>, key by key and item by item, values in pieces; constant memory (about 0.5 MiB) whatever the
/// file claims. The name of an item is held whole, and takes memory as its bytes arrive.
/// </summary>
/// <remarks>
/// Nothing may be trusted before <see cref="MoveNext"/> has returned false: only then are count, checksum and the
/// frame's end verified. One thread at a time. The stream stays the caller's.
/// </remarks>
public sealed class SnapshotReader : ISnapshotRecords
{
    private readonly BufferedInput _input;
    private readonly ValueLayouts _layouts;
    private readonly byte[] _metadata = new byte[ValueHead.MetadataBytesMax];

    // Two buffers that change roles: the key in hand and the one before it.
    private byte[] _key = new byte[StoreLimits.KeyBytesMax];
    private byte[] _previousKey = new byte[StoreLimits.KeyBytesMax];
    private byte[] _item = new byte[StoreLimits.KeyBytesMax];
    private byte[] _order = new byte[StoredOrder.BytesMax];
    private int _orderLength;
    private int _keyLength = -1;
    private int _itemLength;
    private long _itemsLeft;
    private long _valueLeft;
    private long _recordsRead;
    private bool _ended;

    /// <summary>Reads and checks the header.</summary>
    /// <exception cref="SnapshotFormatException">Not a snapshot of this format.</exception>
    public SnapshotReader(Stream source, ValueLayouts layouts)
    {
        _layouts = layouts;
        _input = new BufferedInput(new Lz4FrameReader(source));
        try
        {
            Header = SnapshotFormat.ReadHeader(_input);
        }
        catch
        {
            _input.Dispose();
            throw;
        }
    }

    public SnapshotHeader Header { get; }

    public int Database { get; private set; }

    /// <summary>The key in hand; valid until the next <see cref="MoveNext"/>.</summary>
    public ReadOnlySpan<byte> Key => _key.AsSpan(0, Math.Max(_keyLength, 0));

    public KeyInfo Info { get; private set; }

    /// <summary>Of the key's value.</summary>
    public ValueLayout Layout { get; private set; } = ValueLayout.OfStrings;

    /// <summary>Items of the key's collection; 0 for a string.</summary>
    public long ItemCount { get; private set; }

    /// <summary>See <see cref="Collection.Metadata"/>.</summary>
    public ReadOnlySpan<byte> Metadata => _metadata.AsSpan(0, Layout.MetadataBytes);

    public ReadOnlySpan<byte> Order => _order.AsSpan(0, _orderLength);

    /// <inheritdoc cref="IRecordSource.ItemName"/>
    public ReadOnlySpan<byte> ItemName => _item.AsSpan(0, _itemLength);

    /// <summary>Length of the value in hand: the string's, or the item's.</summary>
    public int ValueLength { get; private set; }

    long ISnapshotRecords.ValueLength => ValueLength;

    /// <summary>Goes to the next key, over what was left of this one. False: the whole file has been verified.</summary>
    /// <exception cref="SnapshotFormatException">Damaged or cut short; where is in the message.</exception>
    public bool MoveNext()
    {
        if (_ended)
        {
            return false;
        }

        while (MoveNextItem())
        {
            // Nobody wanted it.
        }

        _input.Skip(_valueLeft, "a value");
        _valueLeft = 0;
        var at = _input.Position;
        if (!(Header.IsFirstFormat ? TryReadFirstFormatRecord(at) : TryReadRecord(at)))
        {
            VerifyEnd();
            return false;
        }

        _recordsRead++;
        return true;
    }

    /// <summary>Goes to the key's next item, over what was left of the one in hand; false when all have been read.</summary>
    /// <exception cref="SnapshotFormatException">Damaged or cut short.</exception>
    public bool MoveNextItem()
    {
        if (_itemsLeft == 0)
        {
            return false;
        }

        _itemsLeft--;
        _input.Skip(_valueLeft, "a value");
        _itemLength = ReadBytes(ref _item, _input.ReadUInt32("a member"), Collection.NameBytesMax, "a member");
        ReadValueLength();
        return true;
    }

    /// <summary>Takes the next piece of the value in hand; 0 when all of it has been taken (or the target is empty).</summary>
    /// <exception cref="SnapshotFormatException">Damaged or cut short.</exception>
    public int ReadValue(Span<byte> target) => _input.ReadPiece(target, ref _valueLeft, "a value");

    public void Dispose() => _input.Dispose();

    private byte ReadByte() => _input.ReadByte("a record");

    private bool TryReadRecord(long at)
    {
        var kind = ReadByte();
        if (kind == SnapshotFormat.EndRecord)
        {
            return false;
        }

        if (kind != SnapshotFormat.KeyRecord)
        {
            throw new SnapshotFormatException($"record of the unknown kind {kind} at byte {at} of the content: written by a newer program?");
        }

        ReadKey(at);
        return true;
    }

    /// <summary><c>u32 length, key, u32 length, 00, string</c>. The second length counts the zero byte too.</summary>
    private bool TryReadFirstFormatRecord(long at)
    {
        var keyLength = _input.ReadUInt32("a key");
        if (keyLength == SnapshotFormat.FirstEndMark)
        {
            return false;
        }

        ReadName(at, database: 0, keyLength);
        var storedLength = _input.ReadUInt32("a value");
        if (storedLength is 0 or > StoreLimits.ValueBytesMax + 1 || ReadByte() != 0)
        {
            throw new SnapshotFormatException($"corrupt: a value that is no string at byte {at} of the content");
        }

        Info = new KeyInfo(ValueKind.String, WriteView.FirstRevision, ExpireAtMs: 0);
        _valueLeft = ValueLength = (int)storedLength - 1;
        return true;
    }

    private void ReadKey(long at)
    {
        var code = ReadByte();
        var database = code == DatabaseCode.Further ? DatabaseCode.Read([code, ReadByte(), ReadByte()]) : DatabaseCode.Read([code]);
        var tag = ReadByte();
        var kind = (ValueKind)(tag & ~(SnapshotFormat.ExpiryFlag | SnapshotFormat.OrderFlag));
        var hasOrder = (tag & SnapshotFormat.OrderFlag) != 0;
        var revision = (long)_input.ReadUInt64("a record");
        var expires = (tag & SnapshotFormat.ExpiryFlag) != 0;
        var expireAt = expires ? (long)_input.ReadUInt64("a record") : 0;
        if (database < 0 || (int)kind >= ValueHead.Tags || revision < 0 ||
            expireAt < 0 || expires != (expireAt != 0) || (hasOrder && _layouts.Find(kind) is not { MayHaveOrder: true }))
        {
            throw new SnapshotFormatException($"corrupt: a key with impossible numbers at byte {at} of the content");
        }

        Layout = _layouts.Find(kind) ?? throw new SnapshotFormatException(
            $"corrupt: a key with impossible numbers at byte {at} of the content: no type of value has the tag {(int)kind}");
        ReadName(at, database, _input.ReadUInt32("a key"));
        Info = new KeyInfo(kind, revision, expireAt);
        ItemCount = 0;
        _orderLength = 0;
        ValueLength = 0;
        if (kind == ValueKind.String)
        {
            ReadValueLength();
            return;
        }

        ItemCount = _itemsLeft = (long)_input.ReadUInt64("a number of items");
        if (ItemCount < (Layout.MayBeEmpty ? 0 : 1))
        {
            throw new SnapshotFormatException($"corrupt: a collection of {ItemCount} items at byte {at} of the content");
        }

        _input.ReadExactly(_metadata.AsSpan(0, Layout.MetadataBytes), "a collection");
        if (hasOrder)
        {
            ReadOrder(at);
        }
    }

    private void ReadOrder(long at)
    {
        _orderLength = ReadBytes(ref _order, _input.ReadUInt32("an order"), StoredOrder.BytesMax, "an order");
        if (!StoredOrder.IsSound(Order, Info.Kind == ItemTimes.Tag ? ItemTimes.Read(Metadata).Members : ItemCount))
        {
            throw new SnapshotFormatException($"corrupt: an order that does not fit its members at byte {at} of the content");
        }
    }

    private void ReadName(long at, int database, uint length)
    {
        (_key, _previousKey) = (_previousKey, _key);
        var previousLength = _keyLength;
        _keyLength = ReadBytes(ref _key, length, StoreLimits.KeyBytesMax, "a key");
        var isFirst = previousLength < 0 || database > Database;
        if (database < Database || (!isFirst && _previousKey.AsSpan(0, previousLength).SequenceCompareTo(Key) >= 0))
        {
            throw new SnapshotFormatException($"corrupt: keys out of order at byte {at} of the content");
        }

        Database = database;
    }

    /// <param name="target">Grows with the bytes that are there, not with those that are claimed.</param>
    /// <param name="length">The number that was just read.</param>
    private int ReadBytes(ref byte[] target, uint length, int lengthMax, string what)
    {
        var at = _input.Position - sizeof(uint);
        if (length > lengthMax)
        {
            throw new SnapshotFormatException(
                $"{what} of {length} bytes at byte {at} of the content: over the limit of {lengthMax}");
        }

        var read = 0;
        while (target.Length < length)
        {
            _input.ReadExactly(target.AsSpan(read), what);
            read = target.Length;
            Array.Resize(ref target, (int)Math.Min(length, 2L * read));
        }

        _input.ReadExactly(target.AsSpan(read, (int)length - read), what);
        return (int)length;
    }

    private void ReadValueLength()
    {
        var at = _input.Position;
        var length = _input.ReadUInt32("a value");
        if (length > StoreLimits.ValueBytesMax)
        {
            throw new SnapshotFormatException(
                $"value of {length} bytes at byte {at} of the content: over the limit of {StoreLimits.ValueBytesMax}");
        }

        _valueLeft = ValueLength = (int)length;
    }

    private void VerifyEnd()
    {
        var count = _input.ReadUInt64("the footer");
        var computed = _input.Checksum;
        if (_input.ReadUInt32("the footer") != computed)
        {
            throw new SnapshotFormatException("corrupt: the content's checksum does not match");
        }

        if (count != (ulong)_recordsRead)
        {
            throw new SnapshotFormatException($"corrupt: {_recordsRead} keys, where the footer says {count}");
        }

        // This also makes the frame verify its own end, checksum and that nothing follows.
        if (!_input.AtEnd)
        {
            throw new SnapshotFormatException("corrupt: content goes on after the footer");
        }

        _ended = true;
        _keyLength = -1;
        ValueLength = 0;
    }
}
