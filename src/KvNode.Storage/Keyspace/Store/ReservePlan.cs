namespace KvNode.Storage;

/// <summary>A store's disk at one moment, in bytes.</summary>
/// <param name="FreePageBytes">The part of the store's file that later flushes can use.</param>
/// <param name="BufferBytes">The size at which a write buffer is flushed.</param>
internal readonly record struct VolumeSpace(long TotalBytes, long FreeBytes, long FreePageBytes, long LiveBytes, long BufferBytes);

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

    /// <summary>The free space that a backup on the same disk must leave. It has half a reserve as a margin, because the log and the store go on growing.</summary>
    public long KeptFreeBytes { get; private init; }

    /// <summary>The further room with which a store on its reserve takes all writes again; 0: it takes them.</summary>
    public long MissingBytes { get; private init; }

    public static ReservePlan Of(VolumeSpace space, int percent, bool wasInUse)
    {
        var bytes = Math.Min(space.TotalBytes, CountedDiskBytesMax) * percent / 100;
        var roomBytes = space.FreeBytes + space.FreePageBytes;

        // A store with little data has nothing to delete: others have filled its disk. The gaps keep a refusal from coming and going with each flush.
        var resumingBytes = bytes * 3 / 2;
        var hasData = space.LiveBytes >= bytes / 2;
        var isInUse = wasInUse
            ? roomBytes < resumingBytes && hasData
            : roomBytes < bytes && space.LiveBytes >= bytes;

        // Free pages are of no use to the log.
        var shareBytes = Math.Min((roomBytes - bytes) / FlushesInRoom, space.FreeBytes / 2);
        var budget = new FlushBudget(Math.Max(shareBytes, bytes / FlushesInReserve), space.LiveBytes);
        var isAmple = bytes == 0 || roomBytes >= AmpleRoomBytes || budget.Covers(2 * space.BufferBytes, records: int.MaxValue);
        return new ReservePlan(bytes, isInUse, isAmple ? null : budget)
        {
            KeptFreeBytes = hasData ? Math.Max(0, resumingBytes - space.FreePageBytes) : 0,
            MissingBytes = isInUse ? resumingBytes - roomBytes : 0,
        };
    }
}
