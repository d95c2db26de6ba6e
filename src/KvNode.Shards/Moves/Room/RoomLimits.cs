namespace KvNode.Shards.Moves.Room;

/// <summary>The bounds that keep a move from filling a disk or <c>maxmemory</c>.</summary>
internal static class RoomLimits
{
    /// <summary>An import leaves one in so many bytes of each disk and of <c>maxmemory</c> to the target's clients.</summary>
    public const int ReserveShare = 20;

    public const long DiskReserveBytesMin = 16L << 20;
    public const long DiskReserveBytesMax = 512L << 20;

    /// <summary>Each record of a step is taken to have at least so many bytes, and to rewrite a page of its own.</summary>
    public const int RecordBytes = 64;

    /// <summary>A trim on a disk without room still deletes so many keys between two flushes.</summary>
    public const int TrimKeysMin = 64;

    /// <summary>The answers of the members hold so long.</summary>
    public const int LookMilliseconds = 500;

    /// <summary>A step waits so long for the flush of a member that is short of room.</summary>
    public const int FlushWaitMilliseconds = 5_000;

    /// <summary>The <see cref="LogReserve"/> has so many parts of this size. One part is enough for the smallest segment of the log.</summary>
    public const int LogReserveParts = 4;

    public const int LogReservePartBytes = 1 << 20;

    /// <summary>The log takes a part of its reserve within this time.</summary>
    public const int LogResumeMilliseconds = 2_000;

    /// <summary>A member holds its <see cref="StoreReserve"/> when less is free beyond the reserve for deletions.</summary>
    public const long ShortDiskBytes = 2L << 30;

    /// <summary>The <see cref="StoreReserve"/> leaves so much more of the disk free than writes need.</summary>
    public const long StoreReserveSlackBytes = 2 << 20;

    /// <summary>The reserves are checked this often: on a disk with much room, and on a short one or during a move.</summary>
    public static readonly TimeSpan IdlePollPeriod = TimeSpan.FromSeconds(1);

    public static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(50);
}
