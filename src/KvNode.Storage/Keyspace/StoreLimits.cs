namespace KvNode.Storage;

/// <summary>Limits of keys and values.</summary>
public static class StoreLimits
{
    /// <summary>The databases that each cluster has, numbered from 0.</summary>
    public const int Databases = 16;

    /// <summary>PERSISTED. Most databases that a cluster may be configured to have.</summary>
    public const int DatabasesMax = 16_384;

    /// <summary>Longest key, in bytes.</summary>
    public const int KeyBytesMax = 65_536;

    /// <summary>Longest value any node may be configured to accept, in bytes.</summary>
    public const int ValueBytesMax = 512 * 1024 * 1024;

    /// <summary>Longest member, field or other name that a client gives to an item of a collection, in bytes.</summary>
    public const int MemberBytesMax = ValueBytesMax;

    /// <summary>From here on a value is long: copying it takes a good part of a millisecond.</summary>
    public const int LongValueBytes = 1024 * 1024;

    /// <summary>Most bytes of items that a collection keeps in its head. Beyond that, a write copies more than it saves.</summary>
    public const int InlineBytesMax = 512;

    /// <summary>Most fields, members or elements there.</summary>
    public const int InlineEntriesMax = 128;

    /// <summary>From cluster level 7 on, the same for a collection that a command writes whole. Its key, metadata and order count too. The rest of
    /// the record has up to 41 bytes, and LMDB gives a record of more than 2,038 a page of 4 KiB for itself. PERSISTED: no head has more.</summary>
    public const int WholeInlineBytesMax = 1996;

    /// <summary>Most items of all kinds there. The head has one byte for their number, and no price of a rank depends on the form of so few.</summary>
    public const int WholeInlineItemsMax = byte.MaxValue;

    /// <summary>Most bytes of inline items that one batch writes and then replaces. Collections that it changes again after that get records.</summary>
    public const int ReplacedInlineBytesMax = 16 * 1024 * 1024;

    /// <summary>PERSISTED. Most bytes of a list's block or node. Four such records fill a page of 4 KiB, and a pop verifies only so much.</summary>
    internal const int ListRecordBytesMax = 980;

    /// <summary>A longer element of a list stays a record of its own. A block could hold 255 bytes, but would save little.</summary>
    internal const int PackedElementBytesMax = 128;

    /// <summary>The writer keeps the names of ordered collections in so much memory at most. That is enough for a thousand hashes of 400 fields.</summary>
    public const int KeptNamesBytesMax = 16 * 1024 * 1024;

    /// <summary>The head of an ordered collection can grow by so much in its place in the write buffer.</summary>
    public const int OrderRoomBytes = 32;

    /// <summary>From cluster level 2 on, a longer string that is stored at once goes into chunks. GET pays a third more for them, because it verifies each.</summary>
    /// <remarks>This and the next limit decide what the meter counts, so they are a part of the log's meaning.</remarks>
    public const int WholeStringBytesMax = 1024 * 1024;

    /// <summary>A longer string goes into chunks when it is made from other keys, or gets another key or time of expiry. A dense HyperLogLog is shorter.</summary>
    public const int CopiedStringBytesMax = 16 * 1024;

    /// <summary>A budget keeps at most so much room for the copy of one string into chunks. It is a part of the log's meaning.</summary>
    /// <remarks>Only cluster level 1 has left longer strings whole. With their full length, a transaction could not change three large bitmaps.</remarks>
    public const int ConvertedStringBytesMax = 16 * WholeStringBytesMax;

    /// <summary>The last moment at which a key can expire, in milliseconds since 1970.</summary>
    public const long ExpireAtMsMax = long.MaxValue;

    /// <summary>Most bytes of the engine's own state: a snapshot carries them in its header.</summary>
    public const int EngineStateBytesMax = 48 * 1024;

    /// <summary>The pages of a store that this machine creates. LMDB takes the kernel's size, up to 32 KiB.</summary>
    public static int NewPageBytes { get; } = Math.Min(Environment.SystemPageSize, 32 * 1024);

    /// <summary>After a check has found the pages of the index of expiry sound, no read starts another one for so long.</summary>
    public const int IndexCheckPauseMs = 600_000;

    /// <summary>The start checks all branches and leaves of a data file up to this size. See <c>StartCheck</c>.</summary>
    internal const long LeavesCheckedFileBytesMax = 32L << 20;

    /// <summary>The start checks all branches of a data file up to this size. They are about a hundredth of it.</summary>
    internal const long BranchesCheckedFileBytesMax = 4L << 30;
}
