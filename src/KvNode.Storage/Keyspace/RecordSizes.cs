using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>Bytes of live data, and the part of them that belongs to keys which expire.</summary>
internal readonly record struct ByteCounts(long All, long Expiring)
{
    public static ByteCounts operator +(ByteCounts left, ByteCounts right) => new(left.All + right.All, left.Expiring + right.Expiring);

    public static ByteCounts operator -(ByteCounts left, ByteCounts right) => new(left.All - right.All, left.Expiring - right.Expiring);

    public static ByteCounts Of(long bytes, long expireAtMs) => new(bytes, expireAtMs == 0 ? 0 : bytes);
}

/// <summary>The numbers under which tables have their bytes: a table of user keys its own, and the system database 64. PERSISTED.</summary>
internal static class SizeSlots
{
    public const int OfSystem = Tables.KeyTables;

    public static int SlotOf(int table) => table == Tables.Replicated ? OfSystem : table;

    public static int TableAt(int slot) => slot == OfSystem ? Tables.Replicated : slot;

    public static int After(int slot) => slot == OfSystem ? Tables.FirstFurther : slot + 1;
}

/// <summary>The size of a key without its items. The default stands for no key.</summary>
/// <param name="Id">Of the items that count beside it; 0: there are none.</param>
internal readonly record struct HeadSize(long Bytes, ulong Id, long ExpireAtMs, ValueKind Kind = ValueKind.String)
{
    /// <param name="stored">Empty: there is no key.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static HeadSize Of(int keyBytes, ReadOnlySpan<byte> stored)
    {
        if (stored.IsEmpty)
        {
            return default;
        }

        var expireAtMs = ValueHead.ExpireAt(stored);
        var bytes = (long)RecordSizes.KeyOverhead + keyBytes + ValueHead.PlainLength(stored) + (expireAtMs == 0 ? 0 : RecordSizes.IndexOverhead + keyBytes);
        if (!ValueHead.IsInChunks(stored))
        {
            return new HeadSize(bytes, ValueHead.CollectionId(stored), expireAtMs, ValueHead.Kind(stored));
        }

        var chunks = ValueHead.ItemCount(stored);
        return new HeadSize(bytes + Math.Min(chunks * StringChunks.Bytes, StringChunks.LengthOf(stored)) + (chunks * RecordSizes.IndexOverhead), 0, expireAtMs);
    }
}

/// <summary>The size of a record is its uncompressed length and a fixed overhead, which stands for LMDB's headers and the free part of its pages.</summary>
/// <remarks>PERSISTED: the record <c>sizes</c> holds sums of these.</remarks>
internal static class RecordSizes
{
    public const int KeyOverhead = 56;
    public const int ItemOverhead = 24;
    public const int IndexOverhead = 32;

    /// <param name="nameBytes">With the collection's id and the kind of the item.</param>
    public static long OfItem(int nameBytes, int valueBytes) => (long)ItemOverhead + nameBytes + valueBytes;

    /// <summary>The same for an item that may come from the disk.</summary>
    public static long OfItem(int nameBytes, ValueKind kind, ReadOnlySpan<byte> item) => OfItem(nameBytes, CompressedText.LengthOfItem(kind, item));
}
