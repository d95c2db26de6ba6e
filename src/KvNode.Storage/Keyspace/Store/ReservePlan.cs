namespace KvNode.Storage;

/// <summary>A store's disk at one moment, in bytes.</summary>
/// <param name="FreePageBytes">The part of the store's file that later flushes can use.</param>
/// <param name="BufferBytes">The size at which a write buffer is flushed.</param>
internal readonly record struct VolumeSpace(long TotalBytes, long FreeBytes, long FreePageBytes, long LiveBytes, long BufferBytes)
{
    /// <summary>The write buffers hold so much now.</summary>
    public long UnflushedBytes { get; init; }

    /// <inheritdoc cref="MoveSpace.HeldBytes"/>
    public long HeldBytes { get; init; }

    /// <inheritdoc cref="MoveSpace.LentBytes"/>
    public long LentBytes { get; init; }

    /// <inheritdoc cref="Native.FileSystemStatus.KeepsOverwrittenBlocks"/>
    public bool KeepsOverwrittenBlocks { get; init; }

    /// <summary>The free pages that are no room until a compaction gives them back. On btrfs, the reuse of a page takes free space first, and may never
    /// return the old block. So free pages count there only as far as the free space could take them again.</summary>
    public long IdlePageBytes => KeepsOverwrittenBlocks ? Math.Max(0, FreePageBytes - FreeBytes) : 0;

    /// <summary>The space that the next flushes can use.</summary>
    public long RoomBytes => FreeBytes + FreePageBytes - IdlePageBytes;
}

/// <summary>The arithmetic of the <see cref="DiskReserve"/>. On a disk of 1,000 MB, for example, the reserve is 100 MB. With 500 MB of room left a flush
/// may take 100 MB, and with 200 MB only 25. So the room approaches the reserve in ever smaller steps. Without that, one write buffer of 128 MB could
/// take the whole reserve before any write is refused.</summary>
/// <param name="Budget">Null: no flush can reach the reserve.</param>
internal readonly record struct ReservePlan(long Bytes, bool IsInUse, FlushBudget? Budget)
{
    // The percent is of at most so much disk.
    private const long CountedDiskBytesMax = 10L << 30;

    // With more room, the means of the write buffer keep flushes small enough (BufferMeans).
    private const long AmpleRoomBytes = 16L << 30;

    // Two buffers and their log share the room above the reserve.
    private const int FlushesInRoom = 4;
    private const int FlushesInReserve = 8;

    private const int LentPerReserveMax = 4;

    /// <summary>The free space that a backup on the same disk must leave. It has half a reserve as a margin, because the log and the store go on growing.</summary>
    public long KeptFreeBytes { get; private init; }

    /// <summary>The further room with which a store on its reserve takes all writes again; 0: it takes them.</summary>
    public long MissingBytes { get; private init; }

    /// <inheritdoc cref="DiskReserve.WriteRoomBytes"/>
    public long WriteRoomBytes { get; private init; }

    public static ReservePlan Of(VolumeSpace space, int percent, bool wasInUse)
    {
        // A node without a reserve must not take and refuse writes in turns while a move has its space.
        var bytes = Math.Max(Math.Min(space.TotalBytes, CountedDiskBytesMax) * percent / 100, space.LentBytes / LentPerReserveMax);
        var roomBytes = space.RoomBytes - space.LentBytes;

        // A store with little data has nothing to delete: others have filled its disk. The gaps keep a refusal from coming and going with each flush.
        var resumingBytes = bytes * 3 / 2;
        var ownBytes = space.LentBytes > 0 ? long.MaxValue : space.LiveBytes + space.IdlePageBytes;
        var hasData = ownBytes >= bytes / 2;
        var isInUse = wasInUse
            ? roomBytes < resumingBytes && hasData
            : roomBytes < bytes && ownBytes >= bytes;

        // Free pages are of no use to the log. A flush may use the lent space, because it is there for the flushes of a trim.
        var shareBytes = Math.Min((space.RoomBytes - bytes) / FlushesInRoom, space.FreeBytes / 2);

        // Without a reserve, the last flush must fit into the space of a move.
        var lastBytes = bytes > 0 ? bytes : space.HeldBytes;
        var budget = new FlushBudget(Math.Max(shareBytes, lastBytes / FlushesInReserve), space.LiveBytes);
        var isAmple = lastBytes == 0 || roomBytes >= AmpleRoomBytes || budget.Covers(2 * space.BufferBytes, records: int.MaxValue);
        return new ReservePlan(bytes, isInUse, isAmple ? null : budget)
        {
            KeptFreeBytes = hasData ? Math.Max(0, resumingBytes - (roomBytes - space.FreeBytes)) : 0,
            MissingBytes = isInUse ? resumingBytes - roomBytes : 0,
            WriteRoomBytes = bytes == 0 || roomBytes < bytes ? long.MaxValue : Math.Max(0, roomBytes - (bytes / 2) - space.UnflushedBytes),
        };
    }
}
