using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>The two sizes of a record: what <c>maxmemory</c> counts, and about what it takes in LMDB without compression.</summary>
internal readonly record struct RecordSize(long Counted, long Stored)
{
    public static RecordSize operator +(RecordSize left, RecordSize right) => new(left.Counted + right.Counted, left.Stored + right.Stored);

    public static RecordSize operator -(RecordSize left, RecordSize right) => new(left.Counted - right.Counted, left.Stored - right.Stored);
}

/// <summary>The counted bytes of live data, the part of them that belongs to keys which expire, the stored bytes, and the number of keys.
/// Only the disk has stored bytes.</summary>
internal readonly record struct ByteCounts(long All, long Expiring, long Stored = 0, long Keys = 0)
{
    public static ByteCounts operator +(ByteCounts left, ByteCounts right) =>
        new(left.All + right.All, left.Expiring + right.Expiring, left.Stored + right.Stored, left.Keys + right.Keys);

    public static ByteCounts operator -(ByteCounts left, ByteCounts right) =>
        new(left.All - right.All, left.Expiring - right.Expiring, left.Stored - right.Stored, left.Keys - right.Keys);

    public static ByteCounts Of(long bytes, long expireAtMs) => new(bytes, expireAtMs == 0 ? 0 : bytes);

    public static ByteCounts Of(RecordSize size, long expireAtMs) => Of(size.Counted, expireAtMs) with { Stored = size.Stored };
}

/// <summary>The numbers under which tables have their bytes: a table of user keys its own, and the system database 64. PERSISTED.</summary>
internal static class SizeSlots
{
    public const int OfSystem = Tables.KeyTables;

    public static int SlotOf(int table) => table == Tables.Replicated ? OfSystem : table;

    public static int TableAt(int slot) => slot == OfSystem ? Tables.Replicated : slot;

    public static int After(int slot) => slot == OfSystem ? Tables.FirstFurther : slot + 1;
}

/// <summary>The size of a key without the items that have records of their own. The default stands for no key.</summary>
/// <param name="Id">Of the items that count beside it; 0: there are none.</param>
/// <param name="Layout">Null for a string, and for a type that this program does not know.</param>
internal readonly record struct HeadSize(RecordSize Size, ulong Id, long ExpireAtMs, ValueLayout? Layout = null)
{
    /// <summary>1, or 0 for no key.</summary>
    public int Keys => Size.Counted == 0 ? 0 : 1;

    /// <summary>The counts of the key, whose items have this size.</summary>
    public ByteCounts With(RecordSize items) => ByteCounts.Of(Size + items, ExpireAtMs) with { Keys = Keys };

    /// <param name="stored">Empty: there is no key.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static HeadSize Of(int keyBytes, ReadOnlySpan<byte> stored, ValueLayouts layouts)
    {
        if (stored.IsEmpty)
        {
            return default;
        }

        var (expireAtMs, length) = (ValueHead.ExpireAt(stored), ValueHead.PlainLength(stored));
        var size = new RecordSize(
            (long)RecordSizes.CountedKeyOverhead + keyBytes + length + (expireAtMs == 0 ? 0 : RecordSizes.CountedExpiryOverhead),
            (long)RecordSizes.KeyOverhead + keyBytes + length + (expireAtMs == 0 ? 0 : RecordSizes.IndexOverhead + keyBytes));
        if (ValueHead.Kind(stored) != ValueKind.String)
        {
            var layout = layouts.Find(ValueHead.Kind(stored));
            return new HeadSize(size with { Counted = size.Counted + OfPacking(stored, layout) }, ValueHead.CollectionId(stored), expireAtMs, layout);
        }

        if (ValueHead.IsInChunks(stored))
        {
            var chunks = ValueHead.ItemCount(stored);
            var bytes = Math.Min(chunks * StringChunks.Bytes, StringChunks.LengthOf(stored));
            size += new RecordSize(bytes, bytes + (chunks * RecordSizes.IndexOverhead));
        }

        return new HeadSize(size, Id: 0, expireAtMs);
    }

    /// <summary>The bytes that <see cref="PackedSize"/> adds to the length of a collection's head, or takes from it. Each write asks, so it walks no entries.</summary>
    private static long OfPacking(ReadOnlySpan<byte> stored, ValueLayout? layout)
    {
        if (layout?.PackedSize is not { } packed)
        {
            return 0;
        }

        var items = ValueHead.CountWithoutTimes(stored);
        if (!ValueHead.IsInline(stored))
        {
            return items > packed.ItemsMax ? items * RecordSizes.ItemOverhead : 0;
        }

        // Two items share an entry. Its score takes 8 bytes here, and does not count.
        if (layout.Packing == ItemPacking.ByValue)
        {
            return -(items / 2 * sizeof(double));
        }

        var payload = ValueHead.Payload(stored);
        return payload.Length <= items * PackedSize.IntegerBytesMax ? PackedSize.OfShortTexts(payload) - payload.Length : 0;
    }
}

/// <summary>The stored size of a record is its uncompressed length and a fixed overhead, which stands for LMDB's headers and the free part of its pages.
/// The counted size has the overheads of Redis instead.</summary>
/// <remarks>PERSISTED: the record <c>sizes</c> holds sums of both. A change of either needs a new <see cref="DiskSizes.Version"/>.</remarks>
internal static class RecordSizes
{
    public const int KeyOverhead = 56;
    public const int ItemOverhead = 24;
    public const int IndexOverhead = 32;

    // With the 9 bytes of each head, and the 8 of a time of expiry, a key counts 32 bytes and a TTL 16.
    public const int CountedKeyOverhead = 23;
    public const int CountedExpiryOverhead = 8;

    /// <param name="nameBytes">With the collection's id and the kind of the item.</param>
    public static long StoredOfItem(int nameBytes, int valueBytes) => (long)ItemOverhead + nameBytes + valueBytes;

    /// <param name="name">With the collection's id and the kind of the item.</param>
    /// <param name="item">From the disk it may be compressed.</param>
    public static RecordSize OfItem(ValueLayout? layout, ReadOnlySpan<byte> name, ReadOnlySpan<byte> item)
    {
        var stored = StoredOfItem(name.Length, CompressedText.LengthOfItem(layout?.Tag ?? default, item));
        if (layout?.PackedSize is not { } packed)
        {
            return new RecordSize(stored, stored);
        }

        var kind = name[sizeof(ulong)];
        var isOfTree = layout.Tag == ValueLayout.ListTag && kind is ListPiece.Block or ListPiece.Node;
        return new RecordSize(isOfTree ? OfTree(packed, kind, item) : packed.OfItem(kind, name[Layout.ItemPrefixBytes..], item), stored);
    }

    /// <summary>A block counts what its elements count as single records, and a node counts nothing.</summary>
    private static long OfTree(PackedSize packed, byte kind, ReadOnlySpan<byte> record)
    {
        if (kind == ListPiece.Node)
        {
            return 0;
        }

        // Only the node has the number of the elements. It is the one at which lengths and elements fill the record.
        var (count, bytes) = (0, 0);
        while (count + bytes < record.Length)
        {
            bytes += record[count++];
        }

        var counted = 0L;
        var elements = record[count..];
        foreach (var length in record[..count])
        {
            var element = elements[..Math.Min(length, elements.Length)];
            counted += packed.OfItem(ListPiece.Run, default, element);
            elements = elements[element.Length..];
        }

        return counted;
    }
}
