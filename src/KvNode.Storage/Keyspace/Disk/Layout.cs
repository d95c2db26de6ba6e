using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>
/// The layout of the data in LMDB: the tables, the records of <c>sys</c>, and how a key of any length becomes LMDB keys
/// of at most 511 bytes in the same order.
/// </summary>
/// <remarks>
/// <para>PERSISTED: every number and name here is on users' disks, described byte by byte in the README, and frozen by a
/// golden test. A change needs a new format version and a way to read the old one.</para>
/// <para>Integers are big-endian everywhere: ids and times need it to sort, the rest follows.</para>
/// <para>Key grammar of every table, K being the whole key:</para>
/// <code>
/// K = ""             sys "empty", "empty1", ...   -> value      (tables of user keys only)
/// |K| in 1..510      T   K                  -> value
/// |K| >= 511         T   K[0..511)          -> bucket id     (a physical key of 511 bytes is always such a link)
///                    rest R = K[511..]
/// |R| in 0..502      x   id R               -> value
/// |R| >= 503         x   id R[0..503)       -> bucket id     (8 + 503 = 511: again a link)
///                    R = R[503..], and so on
/// </code>
/// <para>Since a link has the greatest length, and everything in its bucket begins with the link's bytes, byte order of
/// keys is the order of the walk that goes into a bucket where it meets the link.</para>
/// </remarks>
internal static class Layout
{
    /// <summary>PERSISTED in sys "format".</summary>
    public const uint FormatVersion = 5;

    /// <summary>PERSISTED in sys "level" of a new store.</summary>
    public const uint FirstLevel = 1;

    /// <summary>PERSISTED in sys "level" once the store has held an item beyond <see cref="FirstLevelItemBytesMax"/>, or a record for which
    /// <see cref="HasSecondLevelKind"/> or <see cref="ValueHead.IsOfSecondLevel"/> holds.</summary>
    public const uint SecondLevel = 2;

    /// <summary>PERSISTED in sys "level" once a database from 16 on has had a table, or a value was a <see cref="CompressedText"/>.</summary>
    public const uint FourthLevel = 4;

    /// <summary>The highest cluster level whose records this program knows.</summary>
    public const uint Level = FourthLevel;

    /// <summary>LMDB's limit, compiled into it. A physical key of this length is a link to a bucket.</summary>
    public const int LinkBytes = 511;

    /// <summary>Longest key stored as it is.</summary>
    public const int ShortKeyBytesMax = LinkBytes - 1;

    public const int BucketIdBytes = 8;

    /// <summary>Bytes before the member in the key of an item: the collection's id 8, kind of item 1.</summary>
    public const int ItemPrefixBytes = 9;

    /// <summary>Key bytes a link in a bucket consumes.</summary>
    public const int ChunkBytes = LinkBytes - BucketIdBytes;

    /// <summary>Longest key of any table but that of items: a user key, and what a table may put in front of it.</summary>
    public const int TableKeyBytesMax = StoreLimits.KeyBytesMax + 32;

    /// <summary>Longest key of an item: id, kind, 8 bytes that order it, and a member.</summary>
    public const int ItemBytesMax = ItemPrefixBytes + sizeof(double) + StoreLimits.MemberBytesMax;

    /// <summary>The same for programs of <see cref="FirstLevel"/>. They would not find a longer item.</summary>
    public const int FirstLevelItemBytesMax = ItemPrefixBytes + sizeof(double) + StoreLimits.KeyBytesMax;

    /// <summary>Id of the first bucket and of the first collection; 0 is never one.</summary>
    public const ulong FirstId = 1;

    /// <summary>System records: format, level, state, databases, engine, empty keys, collections to remove.</summary>
    public static ReadOnlySpan<byte> SystemRecords => "sys"u8;

    public static ReadOnlySpan<byte> FormatKey => "format"u8;
    public static ReadOnlySpan<byte> LevelKey => "level"u8;
    public static ReadOnlySpan<byte> StateKey => "state"u8;
    public static ReadOnlySpan<byte> DatabasesKey => "databases"u8;
    public static ReadOnlySpan<byte> EngineKey => "engine"u8;

    /// <summary>An empty record: the store has held a long string in chunks. Its pages do not show that, because it may be nearly all zeros.</summary>
    public static ReadOnlySpan<byte> LongStringKey => "long"u8;

    /// <summary>See <see cref="DoubtfulGaps"/>. Only a damaged store has this record.</summary>
    public static ReadOnlySpan<byte> DoubtsKey => "doubts"u8;

    /// <summary>An id follows: the collection is gone, its items are still to remove.</summary>
    public static ReadOnlySpan<byte> RemovedPrefix => "removed"u8;

    public const int RemovedKeyBytes = 7 + sizeof(ulong);

    /// <summary>"KVND", then the version.</summary>
    public const int FormatBytes = 8;

    /// <summary>applied index 8, applied term 8, clock ms 8, revision 8, next bucket id 8, next collection id 8, installed
    /// index 8, installed term 8.</summary>
    public const int StateBytes = 64;

    public static ReadOnlySpan<byte> FormatMagic => "KVND"u8;

    /// <summary>Programs of <see cref="FirstLevel"/> do not know the kind of the item with this key, and would not keep such items true.</summary>
    public static bool HasSecondLevelKind(ReadOnlySpan<byte> key) => key.Length >= ItemPrefixBytes && key[ItemPrefixBytes - 1] is (byte)'i' or (byte)'q';

    public static int KeyBytesMaxOf(int table) => table == Tables.Items ? ItemBytesMax : TableKeyBytesMax;

    /// <summary>The number of links in the chain of a key of this length.</summary>
    public static int LinksOf(int keyBytes) => keyBytes < LinkBytes ? 0 : 1 + ((keyBytes - LinkBytes) / ChunkBytes);

    /// <summary>The work of removing a key, in short records: one more for each page of its chain.</summary>
    public static int RemovalsOf(int keyBytes) => 1 + (keyBytes / 4096);

    public static void WriteFormat(Span<byte> target, uint version)
    {
        FormatMagic.CopyTo(target);
        BinaryPrimitives.WriteUInt32BigEndian(target[4..], version);
    }

    /// <summary>False when the record is not a format record at all.</summary>
    public static bool TryReadFormat(ReadOnlySpan<byte> record, out uint version)
    {
        version = 0;
        return record.Length == FormatBytes && record.StartsWith(FormatMagic) &&
            BinaryPrimitives.TryReadUInt32BigEndian(record[4..], out version);
    }

    public static void WriteState(Span<byte> target, in DiskState state, ulong nextBucketId)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target, state.AppliedIndex);
        BinaryPrimitives.WriteUInt64BigEndian(target[8..], state.AppliedTerm);
        BinaryPrimitives.WriteInt64BigEndian(target[16..], state.ClockMs);
        BinaryPrimitives.WriteInt64BigEndian(target[24..], state.Revision);
        BinaryPrimitives.WriteUInt64BigEndian(target[32..], nextBucketId);
        BinaryPrimitives.WriteUInt64BigEndian(target[40..], state.NextCollectionId);
        BinaryPrimitives.WriteUInt64BigEndian(target[48..], state.InstalledIndex);
        BinaryPrimitives.WriteUInt64BigEndian(target[56..], state.InstalledTerm);
    }

    /// <summary>False when the record has not the length of a state record.</summary>
    public static bool TryReadState(ReadOnlySpan<byte> record, out DiskState state, out ulong nextBucketId)
    {
        state = default;
        nextBucketId = 0;
        if (record.Length != StateBytes)
        {
            return false;
        }

        state = new DiskState
        {
            AppliedIndex = BinaryPrimitives.ReadUInt64BigEndian(record),
            AppliedTerm = BinaryPrimitives.ReadUInt64BigEndian(record[8..]),
            ClockMs = BinaryPrimitives.ReadInt64BigEndian(record[16..]),
            Revision = BinaryPrimitives.ReadInt64BigEndian(record[24..]),
            NextCollectionId = BinaryPrimitives.ReadUInt64BigEndian(record[40..]),
            InstalledIndex = BinaryPrimitives.ReadUInt64BigEndian(record[48..]),
            InstalledTerm = BinaryPrimitives.ReadUInt64BigEndian(record[56..]),
        };
        nextBucketId = BinaryPrimitives.ReadUInt64BigEndian(record[32..]);
        return true;
    }

    /// <summary>The part of a key that is its record in its own table: all of it, or the link's bytes.</summary>
    public static ReadOnlySpan<byte> FirstPhysical(ReadOnlySpan<byte> key) =>
        key.Length <= ShortKeyBytesMax ? key : key[..LinkBytes];

    /// <summary>Writes the physical key of <paramref name="rest"/> in a bucket: id and rest, or id and first chunk.</summary>
    /// <param name="buffer">At least <see cref="LinkBytes"/>.</param>
    /// <returns>The written part of the buffer.</returns>
    public static ReadOnlySpan<byte> BucketPhysical(Span<byte> buffer, ulong id, ReadOnlySpan<byte> rest)
    {
        var taken = Math.Min(rest.Length, ChunkBytes);
        BinaryPrimitives.WriteUInt64BigEndian(buffer, id);
        rest[..taken].CopyTo(buffer[BucketIdBytes..]);
        return buffer[..(BucketIdBytes + taken)];
    }

    public static bool IsLink(ReadOnlySpan<byte> physical) => physical.Length == LinkBytes;

    public static ulong ReadId(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadUInt64BigEndian(bytes);
}

/// <summary>The log position and clock of the store's content, committed in the same transaction as the content.</summary>
internal readonly record struct DiskState
{
    /// <summary>Index of the last log entry whose effect is in the data.</summary>
    public ulong AppliedIndex { get; init; }

    /// <summary>Term of that entry.</summary>
    public ulong AppliedTerm { get; init; }

    /// <summary>The state machine's clock, milliseconds since 1970: greatest leader time applied.</summary>
    public long ClockMs { get; init; }

    /// <summary>Write commands applied since the cluster began.</summary>
    public long Revision { get; init; }

    /// <summary>The id that the next collection gets. This node's own; never used twice.</summary>
    public ulong NextCollectionId { get; init; }

    /// <summary>Index of the last snapshot that was installed as a whole; 0 as long as none was.</summary>
    public ulong InstalledIndex { get; init; }

    /// <summary>Term of that entry.</summary>
    public ulong InstalledTerm { get; init; }
}
