using KvNode.Native;

namespace KvNode.Storage;

/// <summary>The store and its disk at the last measurement.</summary>
/// <param name="Period">It stays the same for as long as the store admits only deletions.</param>
/// <param name="RoomBytes">Free space and free pages.</param>
public sealed record ReserveSample(long Period, ulong DurableIndex, long LiveBytes, long RoomBytes);

/// <summary>Keeps the last part of the store's disk for deletions. A deletion needs space before it frees any: its entry goes into the log, and its
/// flush writes new pages before the old ones are free. On a disk that writes have filled to the last byte, even a FLUSHALL waits for ever behind a
/// flush that cannot end. So the store refuses other writes while the reserve is still there, and keeps each flush so small that it cannot take it.</summary>
/// <remarks>The reserve is a number and no file, so another program can take it. The store then fails its flushes as on any full disk. Any thread.</remarks>
public sealed class DiskReserve
{
    public const string Refusal = "the disk is nearly full, and its last space is kept for commands that delete";

    // Near the reserve, a flush is due when the log has grown by one of so many parts of the free space.
    private const int LogParts = 16;
    private const int LoggedBytesMin = 64 << 10;

    private readonly Store _store;
    private readonly Lock _lock = new();
    private volatile bool _isInUse;
    private volatile bool _limitsFlushes;
    private volatile int _percent;
    private volatile bool _isNear;
    private volatile ReserveSample _sample = new(0, 0, 0, 0);
    private long _bytes;
    private long _keptFreeBytes;
    private long _missingBytes;
    private long _loggedBytes;
    private long _loggedBytesMax = long.MaxValue;

    internal DiskReserve(Store store) => _store = store;

    /// <summary>The store refuses writes to keep the reserve.</summary>
    public bool IsInUse => _isInUse;

    /// <summary>The store has less room than twice its reserve.</summary>
    public bool IsNear => _isNear || OwnerSparesDeletions;

    public ReserveSample Sample => _sample;

    /// <summary>The log grows faster than flushes release it, so it has no room for writes that may be undone.</summary>
    public bool IsLogAhead => Volatile.Read(ref _loggedBytes) / 2 > Volatile.Read(ref _loggedBytesMax);

    /// <summary>For an owner that keeps space in another way, and has no <see cref="Begin"/> with a percent: its <see cref="Store.OutsideRefusal"/>
    /// spares deletions, as the reserve's own does.</summary>
    public bool OwnerSparesDeletions
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The store refuses writes, but not those that only delete.</summary>
    public bool AdmitsDeletions => _store.WriteRefusal == Refusal || (OwnerSparesDeletions && _store.FlushError is null);

    /// <summary>The disk is short of space, so each flush takes only a part of what is left.</summary>
    public bool LimitsFlushes => _limitsFlushes;

    /// <summary>0: there is no reserve.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <inheritdoc cref="ReservePlan.MissingBytes"/>
    /// <remarks>It is 0 also after a failed flush, whose need is not known.</remarks>
    public long MissingBytes => Volatile.Read(ref _missingBytes);

    /// <summary>The free space that a backup in this directory must leave, so that the store goes on taking writes. It is 0 on another disk.</summary>
    public long KeptFreeBytesIn(string directory) => MountPoint.IsShared(directory, _store.Files.Folder) ? Volatile.Read(ref _keptFreeBytes) : 0;

    /// <summary>From here on the reserve owns <see cref="Store.OutsideRefusal"/> and <see cref="Store.LimitFlushes"/>.</summary>
    /// <param name="percent">Of the disk. 0: there is no reserve.</param>
    public void Begin(int percent)
    {
        _percent = percent;
        Update();
    }

    /// <summary>Once a second, because the log and other programs change the free space too. Deletions free their pages only in a flush.</summary>
    public void Poll()
    {
        Update();
        if ((_isInUse || OwnerSparesDeletions) && _store.AppliedIndex > _store.DurableIndex)
        {
            _store.RequestFlush();
        }
    }

    /// <summary>An entry of this length is being applied. Only a flush releases the log, and a message or an undone script fills no write buffer.</summary>
    public void NoteLogged(int bytes)
    {
        var bytesMax = Volatile.Read(ref _loggedBytesMax);
        if (bytesMax != long.MaxValue && Interlocked.Add(ref _loggedBytes, bytes) > bytesMax)
        {
            _store.RequestFlush();
        }
    }

    /// <summary>After each attempt to flush. Writes can fill a small disk between two polls.</summary>
    internal void Update()
    {
        lock (_lock)
        {
            var error = _store.FlushError;

            // The index comes first, so that the sizes are at least as new.
            var durableIndex = _store.DurableIndex;
            var measured = _percent > 0 || OwnerSparesDeletions ? TryMeasure(hasFlushFailed: error is not null) : null;
            var plan = measured is { } space ? ReservePlan.Of(space, _percent, _isInUse) : default;
            NoteSpace(measured, durableIndex, plan.Bytes);
            if (_percent == 0)
            {
                return;
            }

            Volatile.Write(ref _bytes, plan.Bytes);
            Volatile.Write(ref _keptFreeBytes, plan.KeptFreeBytes);
            Volatile.Write(ref _missingBytes, error is null ? plan.MissingBytes : 0);
            _isInUse = plan.IsInUse;
            _limitsFlushes = plan.Budget is not null;

            // Deletions behind a failed flush would add up to a buffer that the reserve cannot hold.
            _store.OutsideRefusal = plan.IsInUse ? error ?? Refusal : null;

            // Committed entries must not wait for a flush that cannot end.
            _store.LimitFlushes(error is null ? plan.Budget : null);
        }
    }

    private void NoteSpace(VolumeSpace? measured, ulong durableIndex, long reserveBytes)
    {
        var space = measured.GetValueOrDefault();
        var roomBytes = space.FreeBytes + space.FreePageBytes;
        if (durableIndex != _sample.DurableIndex)
        {
            Volatile.Write(ref _loggedBytes, 0);
        }

        // Free pages are of no use to the log.
        var isLogShort = measured is not null && (OwnerSparesDeletions || space.FreeBytes < 2 * reserveBytes);
        Volatile.Write(ref _loggedBytesMax, isLogShort ? Math.Max(space.FreeBytes / LogParts, LoggedBytesMin) : long.MaxValue);
        _isNear = roomBytes < 2 * reserveBytes;
        var goesOn = _isInUse || (OwnerSparesDeletions && _sample.LiveBytes > 0);
        _sample = new ReserveSample(_sample.Period + (goesOn ? 0 : 1), durableIndex, space.LiveBytes, roomBytes);
    }

    /// <param name="hasFlushFailed">The room that is left has proved too small, so it counts as none.</param>
    private VolumeSpace? TryMeasure(bool hasFlushFailed)
    {
        try
        {
            var drive = _store.Files.Drive;
            var store = _store.Status;
            var space = new VolumeSpace(drive.TotalBytes, drive.FreeBytes, store.FreeBytes, store.LiveBytes, store.BufferSizeBytes);
            return hasFlushFailed ? space with { FreeBytes = 0, FreePageBytes = 0 } : space;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A lost folder or a failing disk is the flush's to report.
            return null;
        }
    }
}
