using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Shards.Moves.Room;

/// <summary>A file beside the store that holds space for a move while the disk is short of it. A trim must flush the write buffer, and writes new pages
/// before it frees the old ones. The <see cref="DiskReserve"/> is only a number, which workers or another program may have used up by then. So a full node
/// lends this space to the move, and takes it back afterwards.</summary>
/// <remarks>One caller at a time.</remarks>
internal sealed class StoreReserve(IFeatureHost host)
{
    private const string FileName = DataFiles.StoreReserve;

    private readonly string _directory = host.Setting("dir")!;
    private bool _hasTrimmed;
    private ulong _seenIndex;

    /// <summary>The space is held or lent, so <see cref="Adjust"/> is due often.</summary>
    public bool IsActive { get; private set; }

    private DiskReserve Reserve => host.Store.Reserve;

    private bool IsLent => Reserve.Move.LentBytes > 0;

    private string FilePath => Path.Join(_directory, FileName);

    public static long BytesIn(string directory) => new FileInfo(Path.Join(directory, FileName)) is { Exists: true } file ? file.Length : 0;

    /// <param name="isMoving">A job waits or runs, or an import is open.</param>
    public void Adjust(bool isMoving)
    {
        var disk = DiskSpace.Of(_directory);
        var bytes = BytesIn(_directory);
        var isTrimming = !host.State.Moves.State.Leftovers.Slots.IsEmpty;
        var isIdle = !isMoving && !isTrimming;
        _hasTrimmed = IsLent && (_hasTrimmed || isTrimming);

        // A node that cannot write cannot even begin a move. A full log may have a disk of its own.
        var isStuck = host.Store.FlushError is not null || (host.RaftStatus.LogRefusal is not null && disk.FreeBytes < RoomLimits.StoreReserveSlackBytes);
        if (bytes > 0 && (isStuck || (!isIdle && Reserve.IsInUse)))
        {
            Lend(bytes);
        }
        else if (!isStuck && isIdle && (!IsLent || _hasTrimmed || !Reserve.IsInUse))
        {
            // A trim also leaves room inside of pages, which no counter shows. So the loan ends with it, and the file may stay smaller for a while.
            Resize(disk, bytes);
            Reserve.Move = Reserve.Move with { LentBytes = 0 };
        }

        bytes = BytesIn(_directory);
        Reserve.Move = Reserve.Move with { HeldBytes = bytes };
        IsActive = IsLent || bytes > 0;
        FlushInPause(bytes);
    }

    /// <summary>Another program may take all free space at once. So a pause of the writes is used to flush a buffer that the file could not make room for.</summary>
    private void FlushInPause(long heldBytes)
    {
        var store = host.Store.Status;
        if (heldBytes > 0 && store.AppliedIndex == _seenIndex && !new FlushBudget(heldBytes / 2, store.LiveBytes).Covers(store.BufferBytes, store.BufferKeys))
        {
            host.Store.RequestFlush();
        }

        _seenIndex = store.AppliedIndex;
    }

    private void Lend(long bytes)
    {
        // The reserve learns of it first, so that no client takes the space.
        Reserve.Move = Reserve.Move with { LentBytes = bytes };
        File.Delete(FilePath);
        ShardLog.StoreReserveUsed(host.Logger, bytes);
        host.Store.RequestFlush();
    }

    /// <summary>The file takes only the free space beyond that with which writes resume, so it never stops them, and leaves the log its part.</summary>
    private void Resize(DiskSpace disk, long bytes)
    {
        var spareBytes = disk.FreeBytes - (Reserve.Bytes * 3 / 2) - RoomLimits.StoreReserveSlackBytes;
        var wanted = Math.Min(disk.ReserveBytes / 4 * 3, bytes + spareBytes);
        if (bytes > 0 && spareBytes > 2 * RoomLimits.ShortDiskBytes)
        {
            File.Delete(FilePath);
        }
        else if (spareBytes < RoomLimits.ShortDiskBytes && wanted >= bytes + RoomLimits.LogReservePartBytes)
        {
            using var file = PrivateFiles.OpenHandle(FilePath, FileMode.Create, FileAccess.Write, preallocationSize: wanted);
            RandomAccess.SetLength(file, wanted);
        }
    }
}
