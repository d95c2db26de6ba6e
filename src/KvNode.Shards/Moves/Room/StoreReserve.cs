using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Shards.Moves.Room;

/// <summary>A file beside the store that holds space while the disk is short of it. A trim must flush the write buffer, and writes new pages before it
/// frees the old ones. So a full node releases this space, and refuses its clients' writes until there is room again.</summary>
/// <remarks>
/// <para>A node that its clients fill releases the space while a margin is still free. The members of a shard fill together, and a full disk keeps no old log.
/// Without the margin, the first member whose log fails would need a snapshot, for which its disk has no room.</para>
/// <para>One caller at a time.</para>
/// </remarks>
internal sealed class StoreReserve(IFeatureHost host, TimeProvider time)
{
    private const string FileName = DataFiles.StoreReserve;

    private readonly string _directory = host.Setting("dir")!;
    private long _releasedBytes;
    private long _releasedAt;
    private bool _hasTrimmed;
    private ulong _seenIndex;

    // The disk has had room for two margins since the last move. An import or a trim may leave less, and the clients may use all of that.
    private bool _keepsMargin;
    private bool _isReleasedAtMargin;

    public bool IsReleased => _releasedBytes > 0;

    /// <summary>The space is held or released, so <see cref="Adjust"/> is due often.</summary>
    public bool IsActive { get; private set; }

    private string FilePath => Path.Join(_directory, FileName);

    public static long BytesIn(string directory) => new FileInfo(Path.Join(directory, FileName)) is { Exists: true } file ? file.Length : 0;

    /// <param name="isMoving">A job waits or runs, or an import is open.</param>
    public void Adjust(bool isMoving)
    {
        var (isStuck, hasFlushFailed) = (IsActive && DiskReserves.FailureOf(host) is not null, host.Store.FlushError is not null);
        var (disk, bytes, isTrimming) = (DiskSpace.Of(_directory), BytesIn(_directory), !host.State.Moves.State.Leftovers.Slots.IsEmpty);
        var isIdle = !isMoving && !isTrimming;

        // A trim leaves room inside of pages, which no counter shows.
        _hasTrimmed = IsReleased && (_hasTrimmed || isTrimming);
        _keepsMargin = isIdle && bytes > 0 && (_keepsMargin || RoomOf(disk) >= 2 * MarginOf(disk));
        if (isStuck || hasFlushFailed)
        {
            // A full log may have a disk of its own. A failed flush counts even if the log has freed a segment since: it ends the budget,
            // and the buffer would outgrow the reserve before the next attempt.
            if (bytes > 0 && (hasFlushFailed || disk.FreeBytes < RoomLimits.StoreReserveSlackBytes))
            {
                Release(bytes, isAtMargin: false);
            }
        }
        else if (_keepsMargin && IsAtMargin(disk))
        {
            Release(bytes, isAtMargin: true);
        }
        else if (IsReleased ? (isIdle && _hasTrimmed) || HasRoomAgain(disk) : isIdle)
        {
            _releasedBytes = 0;
            Resize(disk, bytes);
        }

        bytes = BytesIn(_directory);
        IsActive = IsReleased || bytes > 0;
        var isRetrying = IsReleased && time.GetElapsedTime(_releasedAt).TotalMilliseconds < RoomLimits.FlushWaitMilliseconds;
        host.Store.LimitFlushes(IsActive && (!hasFlushFailed || isRetrying) ? PlanFlushes(disk, bytes) : null);
    }

    /// <summary>The margin is all that the log has when the store's file has taken the rest, so half the reserve of a small disk would be too little.</summary>
    private static long MarginOf(DiskSpace disk) => Math.Max(disk.ReserveBytes / 2, Math.Min(disk.TotalBytes / RoomLimits.MarginShare, RoomLimits.LogMarginBytes));

    /// <summary>A buffer must not outgrow the space that its flush can get.</summary>
    private FlushBudget PlanFlushes(DiskSpace disk, long heldBytes)
    {
        // Another program may take all free space at once. So a pause of the writes is used to flush more than the reserve would take.
        var store = host.Store.Status;
        if (heldBytes > 0 && store.AppliedIndex == _seenIndex && !new FlushBudget(heldBytes / 2, store.LiveBytes).Covers(store.BufferBytes, store.BufferKeys))
        {
            host.Store.RequestFlush();
        }

        // Two buffers and the log share the room, and LMDB cannot reuse the pages that the last flush has freed.
        // Free pages are of no use to the log, which only a flush releases.
        _seenIndex = store.AppliedIndex;
        var shareBytes = Math.Min((disk.FreeBytes + store.FreeBytes) / 4, disk.FreeBytes / 2);
        return new FlushBudget(Math.Max(shareBytes, RoomLimits.StoreReserveSlackBytes), store.LiveBytes);
    }

    private long RoomOf(DiskSpace disk) => disk.FreeBytes + host.Store.Status.FreeBytes;

    /// <summary>The last free pages are scattered or too new for a flush, so the file grows although it has them. They count only for half of the margin.</summary>
    private bool IsAtMargin(DiskSpace disk) => RoomOf(disk) < MarginOf(disk) || (RoomOf(disk) < 2 * MarginOf(disk) && disk.FreeBytes < MarginOf(disk) / 2);

    private bool HasRoomAgain(DiskSpace disk) => _isReleasedAtMargin
        ? RoomOf(disk) >= _releasedBytes + (2 * MarginOf(disk))
        : disk.FreeBytes >= _releasedBytes + RoomLimits.StoreReserveSlackBytes || RoomOf(disk) >= 3 * disk.ReserveBytes;

    private void Release(long bytes, bool isAtMargin)
    {
        // The refusal comes first, so that no client takes the space. A client that sees it must be able to delete.
        host.Store.Reserve.OwnerSparesDeletions |= isAtMargin;
        (_releasedBytes, host.Store.OutsideRefusal) = (bytes, DiskReserves.Refusal);
        _releasedAt = time.GetTimestamp();
        _isReleasedAtMargin = isAtMargin;
        File.Delete(FilePath);
        ShardLog.StoreReserveUsed(host.Logger, bytes);
        host.Store.RequestFlush();
    }

    private void Resize(DiskSpace disk, long bytes)
    {
        // Free pages serve a trim as well as the file does. So the file leaves as much to the log, which cannot use them.
        var availableBytes = bytes + disk.FreeBytes;
        var shareBytes = Math.Max(availableBytes - Math.Min(host.Store.Status.FreeBytes, MarginOf(disk)), RoomLimits.LogReservePartBytes);
        var wanted = Math.Min(Math.Min(disk.ReserveBytes / 4 * 3, shareBytes), availableBytes - RoomLimits.StoreReserveSlackBytes);
        if (bytes > 0 && disk.FreeBytes > 2 * RoomLimits.ShortDiskBytes)
        {
            File.Delete(FilePath);
        }
        else if (disk.FreeBytes < RoomLimits.ShortDiskBytes && wanted >= bytes + RoomLimits.LogReservePartBytes)
        {
            using var file = PrivateFiles.OpenHandle(FilePath, FileMode.Create, FileAccess.Write, preallocationSize: wanted);
            RandomAccess.SetLength(file, wanted);
        }
    }
}
