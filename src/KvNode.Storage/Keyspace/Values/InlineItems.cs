using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The items of a small collection, which stand in its head. The default value is for a collection that has another form.</summary>
/// <remarks>
/// PERSISTED: the entries follow each other in the order that <see cref="ItemPacking"/> gives.
/// <code>
/// entry   length of the value (4 bits), of the name (4 bits) | for each length of 15: what it has more, 1 | value | name
/// </code>
/// Stored entries never change, and live as long as the spans of their view. A writer changes a draft, which is a copy.
/// </remarks>
internal struct InlineItems
{
    private const int LongLength = 15;
    private const int LengthMax = LongLength + byte.MaxValue;

    private nint _stored;
    private int _length;

    /// <summary>An empty draft.</summary>
    /// <param name="draft">Has <see cref="StoreLimits.InlineBytesMax"/> bytes.</param>
    public InlineItems(ValueLayout layout, byte[] draft) => (Layout, Draft) = (layout, draft);

    /// <param name="stored">An inline head, in a write buffer or in LMDB's map.</param>
    public InlineItems(ValueLayout layout, ReadOnlySpan<byte> stored)
    {
        Layout = layout;
        Count = (int)ValueHead.ItemCount(stored) >> (layout.Packing == ItemPacking.ByValue ? 1 : 0);
        First = layout.Packing == ItemPacking.Numbered ? BinaryPrimitives.ReadInt64BigEndian(ValueHead.Metadata(stored, layout)) : 0;
        MoveTo(ValueHead.InlineEntries(stored, layout));
    }

    public ValueLayout Layout { get; }

    public readonly bool IsPresent => Layout is not null;

    /// <summary>The memory of a draft; null for stored entries.</summary>
    public byte[]? Draft { get; private set; }

    /// <summary>Number of entries.</summary>
    public int Count { get; private set; }

    /// <summary>Number of the items that they stand for.</summary>
    public readonly int Items => Count * Layout.ItemKinds.Length;

    /// <summary>For <see cref="ItemPacking.Numbered"/>: the name of the first item.</summary>
    public long First { get; private set; }

    public readonly unsafe ReadOnlySpan<byte> Bytes
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => Draft is null ? new ReadOnlySpan<byte>((byte*)_stored, _length) : new ReadOnlySpan<byte>(Draft, 0, _length);
    }

    /// <summary>A new collection may begin with inline items. The system database is left out: features open a key there twice at a time.</summary>
    public static bool AreAllowed(ValueLayout layout, int database) => layout.Packing != ItemPacking.None && database != KeyspaceView.SystemDatabase;

    /// <summary>The items of this kind have no entries of their own: see <see cref="ItemPacking.ByValue"/>.</summary>
    public readonly bool IsDerived(byte kind) => kind != Layout.ItemKinds[0];

    /// <summary>A head with this metadata can hold the entries.</summary>
    public readonly bool AgreesWith(ReadOnlySpan<byte> metadata) =>
        Layout.Packing != ItemPacking.Numbered || Count == 0 || First == BinaryPrimitives.ReadInt64BigEndian(metadata);

    /// <summary>Makes a draft of stored entries.</summary>
    public void CopyTo(byte[] draft)
    {
        Bytes.CopyTo(draft);
        Draft = draft;
    }

    /// <summary>Goes on with a stored copy of the entries.</summary>
    public unsafe void MoveTo(ReadOnlySpan<byte> stored) =>
        (_stored, _length, Draft) = ((nint)Unsafe.AsPointer(ref MemoryMarshal.GetReference(stored)), stored.Length, null);

    /// <param name="value">Of a draft it is valid until the next change.</param>
    public readonly bool TryGet(byte kind, scoped ReadOnlySpan<byte> name, out ReadOnlySpan<byte> value)
    {
        var isDerived = IsDerived(kind);
        var entry = isDerived ? FindDerived(name) : Find(name);
        value = isDerived ? default : entry.Value(Bytes);
        return entry.Exists;
    }

    /// <summary>Stores an item in a draft.</summary>
    /// <param name="isNew">The caller knows that there is no item of this name.</param>
    /// <returns>False when a head cannot hold the result. Nothing has changed then.</returns>
    public bool TryPut(byte kind, scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value, bool isNew)
    {
        if (IsDerived(kind))
        {
            return true;
        }

        var isNumbered = Layout.Packing == ItemPacking.Numbered;
        var storedName = isNumbered ? default : name;
        var old = isNew ? default : Find(name);
        if (old.Exists && old.NameAt - old.ValueAt == value.Length && Layout.Packing != ItemPacking.ByValue)
        {
            value.CopyTo(Draft.AsSpan(old.ValueAt));
            return true;
        }

        var bytes = SizeOf(storedName.Length, value.Length);
        if (Math.Max(name.Length, value.Length) > LengthMax || _length - old.Length + bytes > StoreLimits.InlineBytesMax
            || (!old.Exists && (Count == StoreLimits.InlineEntriesMax || (isNumbered && !IsNeighbour(name)))))
        {
            return false;
        }

        if (old.Exists && Layout.Packing == ItemPacking.ByValue)
        {
            Remove(old);
            old = default;
        }

        var at = old.Exists ? old.At : isNumbered ? TakeNumber(name) : FindPlace(name, value);
        Write(Replace(at, old.Length, bytes), storedName, value);
        Count += old.Exists ? 0 : 1;
        return true;
    }

    /// <summary>Deletes an item that a draft has.</summary>
    /// <inheritdoc cref="TryPut" path="/returns"/>
    public bool TryDelete(byte kind, scoped ReadOnlySpan<byte> name)
    {
        if (IsDerived(kind))
        {
            return true;
        }

        var entry = Find(name);
        Invariant.Check(entry.Exists, "an item that is deleted is there");
        if (Layout.Packing == ItemPacking.Numbered)
        {
            if (entry.At != 0 && entry.End != _length)
            {
                return false;
            }

            First += entry.At == 0 ? 1 : 0;
        }

        Remove(entry);
        return true;
    }

    /// <summary>The entries fill their bytes, are in order, and are as many as the head says.</summary>
    public readonly bool IsSound(long items)
    {
        var bytes = Bytes;
        var before = default(InlineEntry);
        for (var i = 0; i < Count; i++)
        {
            var at = before.End;
            if (at == bytes.Length || at + SizeOf(bytes[at] & LongLength, bytes[at] >> 4) > bytes.Length)
            {
                return false;
            }

            var entry = InlineEntry.Read(bytes, at);
            if (entry.End > bytes.Length || !(Layout.Packing == ItemPacking.Numbered
                ? entry.Name(bytes).IsEmpty
                : i == 0 || Compare(bytes, before, entry.Name(bytes), entry.Value(bytes)) < 0))
            {
                return false;
            }

            before = entry;
        }

        return before.End == bytes.Length && items == Items && (Count > 0 || Layout.MayBeEmpty);
    }

    private static int SizeOf(int nameBytes, int valueBytes) =>
        1 + nameBytes + valueBytes + (nameBytes < LongLength ? 0 : 1) + (valueBytes < LongLength ? 0 : 1);

    private static void Write(Span<byte> target, scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value)
    {
        target[0] = (byte)((Math.Min(value.Length, LongLength) << 4) | Math.Min(name.Length, LongLength));
        var at = 1;
        if (value.Length >= LongLength)
        {
            target[at++] = (byte)(value.Length - LongLength);
        }

        if (name.Length >= LongLength)
        {
            target[at++] = (byte)(name.Length - LongLength);
        }

        value.CopyTo(target[at..]);
        name.CopyTo(target[(at + value.Length)..]);
    }

    private readonly InlineEntry Find(scoped ReadOnlySpan<byte> name)
    {
        if (Layout.Packing == ItemPacking.Numbered)
        {
            return name.Length == sizeof(long) ? FindAt(BinaryPrimitives.ReadInt64BigEndian(name) - First) : default;
        }

        var bytes = Bytes;
        for (var at = 0; at < bytes.Length;)
        {
            var entry = InlineEntry.Read(bytes, at);

            // Names often differ only at their end.
            if (entry.End - entry.NameAt == name.Length && (name.IsEmpty || bytes[entry.End - 1] == name[^1]) && entry.Name(bytes).SequenceEqual(name))
            {
                return entry;
            }

            at = entry.End;
        }

        return default;
    }

    private readonly InlineEntry FindAt(long index)
    {
        var entry = default(InlineEntry);
        if ((ulong)index < (ulong)Count)
        {
            for (var bytes = Bytes; index >= 0; index--)
            {
                entry = InlineEntry.Read(bytes, entry.End);
            }
        }

        return entry;
    }

    private readonly InlineEntry FindDerived(scoped ReadOnlySpan<byte> name)
    {
        var bytes = Bytes;
        for (var at = 0; at < bytes.Length;)
        {
            var entry = InlineEntry.Read(bytes, at);
            if (entry.DerivedName(bytes).SequenceEqual(name))
            {
                return entry;
            }

            at = entry.End;
        }

        return default;
    }

    /// <summary>The offset at which a new entry belongs.</summary>
    private readonly int FindPlace(scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value)
    {
        var bytes = Bytes;
        var at = 0;
        while (at < bytes.Length && InlineEntry.Read(bytes, at) is var entry && Compare(bytes, entry, name, value) < 0)
        {
            at = entry.End;
        }

        return at;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private readonly int Compare(ReadOnlySpan<byte> bytes, InlineEntry entry, scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value)
    {
        var order = Layout.Packing != ItemPacking.ByValue ? 0
            : value.Length == sizeof(ulong) && entry.NameAt - entry.ValueAt == sizeof(ulong)
                ? BinaryPrimitives.ReadUInt64BigEndian(entry.Value(bytes)).CompareTo(BinaryPrimitives.ReadUInt64BigEndian(value))
            : entry.Value(bytes).SequenceCompareTo(value);
        return order != 0 ? order : entry.Name(bytes).SequenceCompareTo(name);
    }

    /// <summary>A new item of this number leaves no gap.</summary>
    private readonly bool IsNeighbour(scoped ReadOnlySpan<byte> name) =>
        name.Length == sizeof(long) && BinaryPrimitives.ReadInt64BigEndian(name) is var number && (Count == 0 || number == First - 1 || number == First + Count);

    /// <returns>The offset of the new entry.</returns>
    private int TakeNumber(scoped ReadOnlySpan<byte> name)
    {
        var number = BinaryPrimitives.ReadInt64BigEndian(name);
        First = Count == 0 ? number : Math.Min(First, number);
        return number == First ? 0 : _length;
    }

    private void Remove(InlineEntry entry)
    {
        _ = Replace(entry.At, entry.Length, 0);
        Count--;
    }

    /// <summary>Gives a part of the draft another length.</summary>
    private Span<byte> Replace(int at, int oldBytes, int newBytes)
    {
        if (oldBytes != newBytes)
        {
            Draft.AsSpan((at + oldBytes).._length).CopyTo(Draft.AsSpan(at + newBytes));
            _length += newBytes - oldBytes;
        }

        return Draft.AsSpan(at, newBytes);
    }

    /// <summary>The offsets of an entry and of its parts. The default value is no entry.</summary>
    internal readonly record struct InlineEntry(int At, int ValueAt, int NameAt, int End)
    {
        public bool Exists => End != 0;

        public int Length => End - At;

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public static InlineEntry Read(ReadOnlySpan<byte> bytes, int at)
        {
            var (valueBytes, nameBytes, valueAt) = (bytes[at] >> 4, bytes[at] & LongLength, at + 1);
            if (valueBytes == LongLength)
            {
                valueBytes += bytes[valueAt++];
            }

            if (nameBytes == LongLength)
            {
                nameBytes += bytes[valueAt++];
            }

            return new InlineEntry(at, valueAt, valueAt + valueBytes, valueAt + valueBytes + nameBytes);
        }

        public ReadOnlySpan<byte> Value(ReadOnlySpan<byte> bytes) => bytes[ValueAt..NameAt];

        public ReadOnlySpan<byte> Name(ReadOnlySpan<byte> bytes) => bytes[NameAt..End];

        public ReadOnlySpan<byte> DerivedName(ReadOnlySpan<byte> bytes) => bytes[ValueAt..End];
    }
}
