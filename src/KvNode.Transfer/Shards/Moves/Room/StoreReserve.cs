using KvNode.Commands.Table.Features;

namespace KvNode.Transfer.Shards.Moves.Room;

/// <summary>A file beside the store that holds space while the disk is short of it. A trim must flush the write buffer, and writes new pages before it
/// frees the old ones. So a full node releases this space, and refuses its clients' writes until there is room again.</summary>
/// <remarks>One caller at a time.</remarks>
internal sealed class StoreReserve(IFeatureHost host)
{
    private const string FileName = "store.reserve";

    private readonly string _directory = host.Setting("dir")!;
    private long _releasedBytes;
    private bool _hasTrimmed;

    public bool IsReleased => _releasedBytes > 0;

    /// <summary>The time until the next <see cref="Adjust"/>.</summary>
    public TimeSpan PollPeriod { get; private set; } = RoomLimits.IdlePollPeriod;

    private string FilePath => Path.Join(_directory, FileName);

    public static long BytesIn(string directory) => new FileInfo(Path.Join(directory, FileName)) is { Exists: true } file ? file.Length : 0;

    /// <param name="isMoving">A job waits or runs, or an import is open.</param>
    public void Adjust(bool isMoving)
    {
        var (disk, bytes, isTrimming) = (DiskSpace.Of(_directory), BytesIn(_directory), !host.State.Moves.State.Leftovers.Slots.IsEmpty);
        PollPeriod = (bytes + _releasedBytes) switch
        {
            0 => RoomLimits.IdlePollPeriod,
            _ when !IsReleased && disk.FreeBytes < disk.ReserveBytes => RoomLimits.TightPollPeriod,
            _ => RoomLimits.PollPeriod,
        };
        _hasTrimmed = IsReleased && (_hasTrimmed || isTrimming);
        if (DiskReserves.FailureOf(host) is not null)
        {
            // The log may have a disk of its own.
            if (bytes > 0 && disk.FreeBytes < RoomLimits.StoreReserveSlackBytes)
            {
                Release(bytes);
            }

            return;
        }

        // A trim leaves room inside of pages, which no counter shows.
        var isBusy = isMoving || isTrimming;
        if (IsReleased && !HasRoomAgain(disk) && (isBusy || !_hasTrimmed))
        {
            return;
        }

        if (IsReleased || !isBusy)
        {
            _releasedBytes = 0;
            Resize(disk, bytes);
        }

        // The buffer must not outgrow the space that its flush can get. LMDB cannot reuse the pages that the last flush has freed.
        if (bytes > 0 && host.Store.Status is var store && MemberRoom.FlushBytesMax(store) > disk.FreeBytes + (store.FreeBytes / 2) + (bytes / 4))
        {
            host.Store.RequestFlush();
        }
    }

    private bool HasRoomAgain(DiskSpace disk) =>
        disk.FreeBytes >= _releasedBytes + RoomLimits.StoreReserveSlackBytes || disk.FreeBytes + host.Store.Status.FreeBytes >= 3 * disk.ReserveBytes;

    private void Release(long bytes)
    {
        // The refusal comes first, so that no client takes the space.
        (_releasedBytes, host.Store.OutsideRefusal) = (bytes, DiskReserves.Refusal);
        File.Delete(FilePath);
        TransferLog.StoreReserveUsed(host.Logger, bytes);
        host.Store.RequestFlush();
    }

    private void Resize(DiskSpace disk, long bytes)
    {
        var wanted = Math.Min(disk.ReserveBytes / 4 * 3, bytes + disk.FreeBytes - RoomLimits.StoreReserveSlackBytes);
        if (bytes > 0 && disk.FreeBytes > 2 * RoomLimits.ShortDiskBytes)
        {
            File.Delete(FilePath);
        }
        else if (disk.FreeBytes < RoomLimits.ShortDiskBytes && wanted >= bytes + RoomLimits.LogReservePartBytes)
        {
            using var file = File.OpenHandle(FilePath, FileMode.Create, FileAccess.Write, preallocationSize: wanted);
            RandomAccess.SetLength(file, wanted);
            PollPeriod = RoomLimits.TightPollPeriod;
        }
    }
}
