using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>The tag of a value's type. Each type of collection has a number of its own: see <see cref="ValueLayout"/>.
/// PERSISTED as the low four bits of a value's first byte.</summary>
public enum ValueKind : byte
{
    String = 0,
}

/// <summary>A key's metadata.</summary>
/// <param name="Kind">Of its value.</param>
/// <param name="Revision">Number of the write command that changed the key last, the same on every node.</param>
/// <param name="ExpireAtMs">The key's own time: from this moment of the state's clock on it is absent; 0 = never.</param>
public readonly record struct KeyInfo(ValueKind Kind, long Revision, long ExpireAtMs)
{
    /// <inheritdoc cref="ItemTimes.EndMs"/>
    public long EndMs { get; init; }

    /// <summary>The key goes with its last member, before its own time.</summary>
    public bool EndsEarly => EndMs != 0 && (ExpireAtMs == 0 || EndMs < ExpireAtMs);

    /// <summary>When the key goes, for either reason; 0 = never.</summary>
    public long AbsentAtMs => EndsEarly ? EndMs : ExpireAtMs;
}

/// <summary>The front of every value of a user key, and the checksum behind it. PERSISTED.</summary>
/// <remarks>
/// <code>
/// tag 1 | revision 8 | expire-at 8 (if tag &amp; 0x10) | string: its bytes              | CRC-32C 4 of key and all before it
///                                                    | others: id 8, count 8, metadata |
///                                                    | if tag &amp; 0x20: count 1, metadata, items |
/// </code>
/// The write buffer holds the same bytes without the checksum (<see cref="RecordChecksum"/>). With the tag bit 0x40,
/// a length 2 and a <see cref="StoredOrder"/> follow the metadata. A list with the bit 0x80 has a <see cref="ListShape"/> there.
/// </remarks>
internal static class ValueHead
{
    /// <summary>Tag, revision, expire-at.</summary>
    public const int BytesMax = 17;

    /// <summary>The longest payload of a collection: id, number of items, and metadata.</summary>
    public const int CollectionBytesMax = IdAndCountBytes + MetadataBytesMax;

    /// <summary>The shortest head of a collection, with its payload.</summary>
    public const int CollectionBytesMin = ShortBytes + IdAndCountBytes;

    /// <summary>A shorter value has no time of expiry, whatever its flags say.</summary>
    public const int ExpiringBytesMin = ShortBytes + sizeof(long);

    public const int MetadataBytesMax = 80;

    /// <summary>So many types of value fit in a tag.</summary>
    public const int Tags = KindMask + 1;

    /// <summary>The string is in chunks: see <see cref="StringChunks"/>.</summary>
    public const byte ChunksFlag = 0x80;

    /// <summary>The payload of a string is a <see cref="CompressedText"/>. For a collection the bit means inline items.</summary>
    public const byte CompressedFlag = InlineFlag;

    private const byte KindMask = 0x0F;
    private const byte ExpiryFlag = 0x10;
    private const byte InlineFlag = 0x20;
    private const byte OrderFlag = 0x40;
    private const byte FormMask = 0xE0;
    private const byte PiecesTag = ChunksFlag | (byte)ValueLayout.ListTag;
    private const int ShortBytes = 9;
    private const int IdAndCountBytes = 16;

    public static ValueKind Kind(ReadOnlySpan<byte> stored) => (ValueKind)(stored[0] & KindMask);

    /// <summary>The value has a form that came with level 2. A head with an order needs no mark, because older programs refuse its cluster level.</summary>
    public static bool IsOfSecondLevel(ReadOnlySpan<byte> stored) => (stored[0] & FormMask) is InlineFlag or ChunksFlag || HasItemTimes(stored);

    public static bool HasItemTimes(ReadOnlySpan<byte> stored) => Kind(stored) == ItemTimes.Tag;

    /// <summary>Of a value that <see cref="HasItemTimes"/>.</summary>
    public static ItemTimes Times(ReadOnlySpan<byte> stored) => ItemTimes.Read(Payload(stored)[MetadataAt(stored)..]);

    /// <summary>The value is a collection that has its items in its head, and no id.</summary>
    public static bool IsInline(ReadOnlySpan<byte> stored) => (stored[0] & InlineFlag) != 0 && Kind(stored) != ValueKind.String;

    /// <summary>The payload is the string's bytes.</summary>
    public static bool IsWholeString(ReadOnlySpan<byte> stored) => (stored[0] & ~ExpiryFlag) == (byte)ValueKind.String;

    public static bool IsInChunks(ReadOnlySpan<byte> stored) => (stored[0] & ~ExpiryFlag) == ChunksFlag;

    /// <summary>The value is a list in pieces, a form that came with level 7.</summary>
    public static bool HasPieces(ReadOnlySpan<byte> stored) => (stored[0] & ~ExpiryFlag) == PiecesTag;

    /// <summary>Of a value that <see cref="HasPieces"/>.</summary>
    public static ListShape Shape(ReadOnlySpan<byte> stored) => ListShape.Read(Payload(stored)[(IdAndCountBytes + sizeof(long))..]);

    /// <summary>The number of records under a collection's id.</summary>
    public static long RecordCount(ReadOnlySpan<byte> stored) => HasPieces(stored) ? Shape(stored).Records : ItemCount(stored);

    public static bool IsCompressed(ReadOnlySpan<byte> stored) => (stored[0] & ~ExpiryFlag) == CompressedFlag;

    /// <summary>The length that the value has in the write buffer, where nothing is compressed.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int PlainLength(ReadOnlySpan<byte> stored) =>
        IsCompressed(stored) ? stored.Length - Payload(stored).Length + CompressedText.LengthOf(Payload(stored)) : stored.Length;

    public static long Revision(ReadOnlySpan<byte> stored) => BinaryPrimitives.ReadInt64BigEndian(stored[1..]);

    public static void SetRevision(Span<byte> stored, long revision) => BinaryPrimitives.WriteInt64BigEndian(stored[1..], revision);

    /// <inheritdoc cref="KeyInfo.AbsentAtMs"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static long ExpireAt(ReadOnlySpan<byte> stored) =>
        (stored[0] & ExpiryFlag) == 0 ? 0 : BinaryPrimitives.ReadInt64BigEndian(stored[ShortBytes..]);

    /// <summary>The one rule of expiry: a key is absent when its time has come by the state's clock.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsDue(ReadOnlySpan<byte> stored, long clockMs) =>
        (stored[0] & ExpiryFlag) != 0 && BinaryPrimitives.ReadInt64BigEndian(stored[ShortBytes..]) <= clockMs;

    public static KeyInfo Info(ReadOnlySpan<byte> stored) => HasItemTimes(stored)
        ? new(ItemTimes.Tag, Revision(stored), ItemTimes.ReadNumber(Payload(stored)[MetadataAt(stored)..])) { EndMs = Times(stored).EndMs }
        : new(Kind(stored), Revision(stored), ExpireAt(stored));

    /// <summary>The bytes after the head: a whole string's value, or the id and the count of the items.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ReadOnlySpan<byte> Payload(ReadOnlySpan<byte> stored) =>
        stored[((stored[0] & ExpiryFlag) == 0 ? ShortBytes : BytesMax)..];

    /// <summary>The id of the items or chunks that the value owns; 0 for other strings, and for inline items.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ulong CollectionId(ReadOnlySpan<byte> stored) =>
        IsWholeString(stored) || IsInline(stored) || IsCompressed(stored) ? 0 : BinaryPrimitives.ReadUInt64BigEndian(Payload(stored));

    /// <summary>Number of items of a collection.</summary>
    public static long ItemCount(ReadOnlySpan<byte> stored) =>
        IsInline(stored) ? Payload(stored)[0] : BinaryPrimitives.ReadInt64BigEndian(Payload(stored)[8..]);

    /// <summary>The collection's type keeps these bytes beside the number of items.</summary>
    public static ReadOnlySpan<byte> Metadata(ReadOnlySpan<byte> stored, ValueLayout layout) =>
        Payload(stored).Slice(MetadataAt(stored), layout.MetadataBytes);

    /// <summary>The entries of the items in an inline head, with their times.</summary>
    public static ReadOnlySpan<byte> InlineEntries(ReadOnlySpan<byte> stored, ValueLayout layout) =>
        Payload(stored)[(1 + layout.MetadataBytes + BytesOf(Order(stored, layout)))..];

    /// <summary>The number of a collection's items without those that hold the times of members.</summary>
    public static long CountWithoutTimes(ReadOnlySpan<byte> stored) => HasItemTimes(stored) ? Times(stored).Members : ItemCount(stored);

    public static bool HasOrder(ReadOnlySpan<byte> stored) => (stored[0] & OrderFlag) != 0;

    /// <summary>The collection's <see cref="StoredOrder"/>; empty: it has none.</summary>
    public static ReadOnlySpan<byte> Order(ReadOnlySpan<byte> stored, ValueLayout layout)
    {
        if (!HasOrder(stored))
        {
            return default;
        }

        var rest = Payload(stored)[OrderAt(stored, layout)..];
        return rest.Slice(sizeof(ushort), BinaryPrimitives.ReadUInt16BigEndian(rest));
    }

    /// <summary>The room that an order takes in a head.</summary>
    public static int BytesOf(ReadOnlySpan<byte> order) => order.IsEmpty ? 0 : sizeof(ushort) + order.Length;

    /// <summary>Writes the head.</summary>
    /// <returns>Its length.</returns>
    public static int Write(Span<byte> target, in KeyInfo info)
    {
        target[0] = (byte)info.Kind;
        BinaryPrimitives.WriteInt64BigEndian(target[1..], info.Revision);
        if (info.ExpireAtMs == 0)
        {
            return ShortBytes;
        }

        target[0] |= ExpiryFlag;
        BinaryPrimitives.WriteInt64BigEndian(target[ShortBytes..], info.ExpireAtMs);
        return BytesMax;
    }

    /// <summary>Writes the head of a collection with its payload.</summary>
    /// <param name="metadata">That of a list in pieces has its shape at the end.</param>
    /// <returns>The length of both.</returns>
    public static int Write(Span<byte> target, in KeyInfo info, ulong id, long count, ReadOnlySpan<byte> metadata, ReadOnlySpan<byte> order = default)
    {
        var length = WriteAround(target, info, IdAndCountBytes, metadata);
        BinaryPrimitives.WriteUInt64BigEndian(target[length..], id);
        BinaryPrimitives.WriteInt64BigEndian(target[(length + 8)..], count);
        if (info.Kind == ValueLayout.ListTag && metadata.Length == sizeof(long) + ListShape.Bytes)
        {
            target[0] |= PiecesTag;
        }

        return AppendOrder(target, length + IdAndCountBytes + metadata.Length, order);
    }

    /// <summary>Writes an inline head up to its entries.</summary>
    /// <returns>The length of that.</returns>
    public static int WriteInline(Span<byte> target, in KeyInfo info, int count, ReadOnlySpan<byte> metadata, ReadOnlySpan<byte> order = default)
    {
        var length = WriteAround(target, info, freeBytes: 1, metadata);
        target[0] |= InlineFlag;
        target[length] = checked((byte)count);
        return AppendOrder(target, length + 1 + metadata.Length, order);
    }

    /// <summary>Gives a new head the form of a stored value, whose payload it takes over.</summary>
    public static void CopyForm(Span<byte> head, ReadOnlySpan<byte> stored) => head[0] |= (byte)(stored[0] & FormMask);

    /// <summary>Gives a collection's payload another id.</summary>
    public static void WriteCollectionId(Span<byte> payload, ulong id) => BinaryPrimitives.WriteUInt64BigEndian(payload, id);

    /// <summary>Takes a value from disk apart and verifies it.</summary>
    /// <returns>The fault, in words; null when all is well.</returns>
    public static string? Verify(ReadOnlySpan<byte> key, ReadOnlySpan<byte> record, ValueLayouts layouts)
    {
        if (record.Length < ShortBytes + RecordChecksum.Bytes)
        {
            return $"has a value of {record.Length} bytes, too short for its head";
        }

        if (!RecordChecksum.Matches(key, record))
        {
            return "does not match its checksum";
        }

        var stored = record[..^RecordChecksum.Bytes];
        if (IsInChunks(stored))
        {
            var isSound = stored.Length == ((stored[0] & ExpiryFlag) == 0 ? ShortBytes : BytesMax) + StringChunks.PayloadBytes
                && StringChunks.LengthOf(stored) is > 0 and <= StoreLimits.ValueBytesMax;
            return isSound ? null : "has a string in chunks with a wrong head";
        }

        if (HasPieces(stored))
        {
            var isSound = stored.Length == ((stored[0] & ExpiryFlag) == 0 ? ShortBytes : BytesMax) + IdAndCountBytes + sizeof(long) + ListShape.Bytes;
            return isSound && layouts.Find(ValueLayout.ListTag) is not null ? null : "has a list in pieces with a wrong head";
        }

        if (IsCompressed(stored))
        {
            return stored.Length > BytesMax && CompressedText.HasHead(Payload(stored)) ? null : CompressedText.Finding;
        }

        var known = (stored[0] & ~(KindMask | ExpiryFlag | InlineFlag | OrderFlag)) == 0 && layouts.Find(Kind(stored)) is { } layout && HasRightLength(stored, layout);
        return known ? null : $"has a value with the tag 0x{stored[0]:x2} that this program does not know";
    }

    private static int MetadataAt(ReadOnlySpan<byte> stored) => IsInline(stored) ? 1 : IdAndCountBytes;

    private static int OrderAt(ReadOnlySpan<byte> stored, ValueLayout layout) => MetadataAt(stored) + layout.MetadataBytes;

    /// <summary>Writes the head of a collection, and its metadata after so many free bytes.</summary>
    /// <returns>The offset of the free bytes.</returns>
    private static int WriteAround(Span<byte> target, in KeyInfo info, int freeBytes, ReadOnlySpan<byte> metadata)
    {
        var hasTimes = info.Kind == ItemTimes.Tag;
        var length = Write(target, hasTimes ? info with { ExpireAtMs = (info with { EndMs = ItemTimes.Read(metadata).EndMs }).AbsentAtMs } : info);
        metadata.CopyTo(target[(length + freeBytes)..]);
        if (hasTimes)
        {
            _ = ItemTimes.WriteNumber(target[(length + freeBytes)..], info.ExpireAtMs);
        }

        return length;
    }

    private static int AppendOrder(Span<byte> head, int length, ReadOnlySpan<byte> order)
    {
        if (!order.IsEmpty)
        {
            head[0] |= OrderFlag;
            BinaryPrimitives.WriteUInt16BigEndian(head[length..], (ushort)order.Length);
            order.CopyTo(head[(length + sizeof(ushort))..]);
        }

        return length + BytesOf(order);
    }

    private static bool HasRightLength(ReadOnlySpan<byte> stored, ValueLayout layout)
    {
        var payload = stored.Length - ((stored[0] & ExpiryFlag) == 0 ? ShortBytes : BytesMax);
        if (HasOrder(stored))
        {
            var at = OrderAt(stored, layout);
            if (!layout.MayHaveOrder || payload < at + sizeof(ushort))
            {
                return false;
            }

            payload -= sizeof(ushort) + BinaryPrimitives.ReadUInt16BigEndian(Payload(stored)[at..]);
        }

        if (IsInline(stored))
        {
            var bytes = payload - 1 - layout.MetadataBytes;
            return layout.Packing != ItemPacking.None && bytes is >= 0 and <= StoreLimits.WholeInlineBytesMax
                && (!HasItemTimes(stored) || (ulong)Times(stored).Members <= (ulong)(bytes / sizeof(long)));
        }

        return Kind(stored) == ValueKind.String
            ? payload is >= 0 and <= StoreLimits.ValueBytesMax
            : payload == IdAndCountBytes + layout.MetadataBytes;
    }
}
