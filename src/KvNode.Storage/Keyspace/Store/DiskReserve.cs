using KvNode.Native;

namespace KvNode.Storage;

/// <summary>The store and its disk at the last measurement.</summary>
/// <param name="Period">It stays the same for as long as the store admits only deletions.</param>
/// <param name="RoomBytes">Free space and free pages, without the space of a move.</param>
public sealed record ReserveSample(long Period, ulong DurableIndex, long LiveBytes, long RoomBytes);

/// <summary>The disk space that a shard keeps in files, so that a move of slots can end.</summary>
/// <param name="HeldBytes">Space on the store's disk that the files have now.</param>
/// <param name="LentBytes">Space on the store's disk that the files will take back, so it is no room for the writes of clients.</param>
/// <param name="IsLogOnLoan">The log is full, and has got so little that not even a deletion may take it.</param>
/// <param name="IsMakingRoom">This leader runs a move that will free space, and another leader would begin it anew.</param>
public sealed record MoveSpace(long HeldBytes, long LentBytes, bool IsLogOnLoan, bool IsMakingRoom)
{
    public static MoveSpace None { get; } = new(HeldBytes: 0, LentBytes: 0, IsLogOnLoan: false, IsMakingRoom: false);
}

/// <summary>Decides on every node when writes stop, and keeps the last part of the store's disk for deletions. A deletion needs space before it frees any:
/// its entry goes into the log, and its flush writes new pages before the old ones are free. On a disk that writes have filled to the last byte, even a
/// FLUSHALL waits for ever behind a flush that cannot end. So the store refuses other writes while the reserve is still there, and keeps each flush so
/// small that it cannot take it.</summary>
/// <remarks>The reserve is a number and no file, so another program can take it. The store then fails its flushes as on any full disk. Any thread.</remarks>
public sealed class DiskReserve
{
    public const string Refusal = "the disk is nearly full, and its last space is kept for commands that delete";

    private const string RefusalForMove = "the disk is full, and its last space is kept for a move of slots";

    // Near the reserve, a flush is due when the log has grown by one of so many parts of the free space. A measurement is due at that part of the room.
    private const int LogParts = 16;
    private const int LoggedBytesMin = 64 << 10;

    // With less free space than so many reserves, the file system must count freed blocks at once.
    private const int ReservesBeforeReclaim = 5;

    private readonly Store _store;
    private readonly Lock _lock = new();
    private volatile bool _isInUse;
    private volatile bool _admitsDeletions;
    private volatile bool _limitsFlushes;
    private volatile bool _needsCompaction;
    private volatile int _percent;
    private volatile bool _isNear;
    private volatile MoveSpace _move = MoveSpace.None;
    private volatile ReserveSample _sample = new(0, 0, 0, 0);
    private string? _lastRefusal;
    private long _bytes;
    private long _keptFreeBytes;
    private long _missingBytes;
    private long _writeRoomBytes = long.MaxValue;
    private long _loggedBytes;
    private long _loggedBytesMax = long.MaxValue;

    // Under the lock.
    private Task _reclaim = Task.CompletedTask;
    private ulong _reclaimedIndex;

    // The applying thread's.
    private long _unmeasuredBytes;

    internal DiskReserve(Store store) => _store = store;

    /// <summary>The store refuses writes to keep the reserve.</summary>
    public bool IsInUse => _isInUse;

    /// <summary>The store has less room than twice its reserve.</summary>
    public bool IsNear => _isNear;

    public ReserveSample Sample => _sample;

    /// <summary>The log grows faster than flushes release it, so it has no room for writes that may be undone.</summary>
    public bool IsLogAhead => Volatile.Read(ref _loggedBytes) / 2 > Volatile.Read(ref _loggedBytesMax);

    /// <summary>The store refuses writes, but not those that only delete.</summary>
    public bool AdmitsDeletions => _admitsDeletions && _store.FlushError is null;

    /// <summary>The disk is short of space, so each flush takes only a part of what is left.</summary>
    public bool LimitsFlushes => _limitsFlushes;

    /// <summary>The store refuses writes only because this file system gives the space of deleted data back through a compaction alone.</summary>
    public bool NeedsCompaction => _needsCompaction;

    /// <summary>0: there is no reserve.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <inheritdoc cref="ReservePlan.MissingBytes"/>
    /// <remarks>It is 0 also after a failed flush, whose need is not known.</remarks>
    public long MissingBytes => Volatile.Read(ref _missingBytes);

    /// <summary>The space that writes which are not applied yet may take together. They may reach halfway into the reserve, so a write that is small beside
    /// the reserve passes until <see cref="IsInUse"/>.</summary>
    public long WriteRoomBytes => Volatile.Read(ref _writeRoomBytes);

    /// <summary>A shard sets it before it releases space, so that no client takes that space.</summary>
    public MoveSpace Move
    {
        get => _move;
        set
        {
            if (value != _move)
            {
                _move = value;
                Update();
            }
        }
    }

    /// <summary>The free space that a backup in this directory must leave, so that the store goes on taking writes. It is 0 on another disk.</summary>
    public long KeptFreeBytesIn(string directory) => MountPoint.IsShared(directory, _store.Files.Folder) ? Volatile.Read(ref _keptFreeBytes) : 0;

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
        if (_isInUse && _store.AppliedIndex > _store.DurableIndex)
        {
            _store.RequestFlush();
        }
    }

    /// <summary>Refuses one write that exceeds the <see cref="WriteRoomBytes"/>. A flush may make room for the next attempt.</summary>
    /// <returns>The reason.</returns>
    public string RefuseWrite()
    {
        Volatile.Write(ref _lastRefusal, Refusal);
        _store.RequestFlush();
        return Refusal;
    }

    /// <summary>The reason of <see cref="RefuseWrite"/> since the last call; null: no write was refused so.</summary>
    public string? TakeLastRefusal() => Interlocked.Exchange(ref _lastRefusal, null);

    /// <summary>An entry of this length is being applied. Only a flush releases the log, and a message or an undone script fills no write buffer.
    /// The applying thread.</summary>
    public void NoteLogged(int bytes)
    {
        var bytesMax = Volatile.Read(ref _loggedBytesMax);
        if (bytesMax != long.MaxValue && Interlocked.Add(ref _loggedBytes, bytes) > bytesMax)
        {
            _store.RequestFlush();
        }

        // Large writes can fill a small disk between two polls, and during one flush.
        _unmeasuredBytes += bytes;
        if (_unmeasuredBytes > Math.Max(WriteRoomBytes / LogParts, LoggedBytesMin))
        {
            _unmeasuredBytes = 0;
            Update();
        }
    }

    /// <summary>Also after each attempt to flush.</summary>
    internal void Update()
    {
        lock (_lock)
        {
            var move = _move;
            var error = _store.FlushError;

            // The index comes first, so that the sizes are at least as new.
            var durableIndex = _store.DurableIndex;
            var measured = _percent > 0 || move.HeldBytes + move.LentBytes > 0 ? TryMeasure(move, hasFlushFailed: error is not null) : null;
            var plan = measured is { } space ? ReservePlan.Of(space, _percent, _isInUse) : default;
            NoteSpace(measured, durableIndex, plan.Bytes);
            Volatile.Write(ref _bytes, plan.Bytes);
            Volatile.Write(ref _keptFreeBytes, plan.KeptFreeBytes);
            Volatile.Write(ref _missingBytes, error is null ? plan.MissingBytes : 0);
            Volatile.Write(ref _writeRoomBytes, measured is null ? long.MaxValue : plan.WriteRoomBytes);
            _isInUse = plan.IsInUse;
            _limitsFlushes = plan.Budget is not null;
            _needsCompaction = plan.IsInUse && error is null && measured?.IdlePageBytes >= plan.MissingBytes;
            PublishRefusal(move, error);

            // Committed entries must not wait for a flush that cannot end.
            _store.Flusher.Limit(error is null ? plan.Budget : null);
        }
    }

    /// <summary>A reader that finds the reserve's refusal must also find that deletions pass.</summary>
    private void PublishRefusal(MoveSpace move, string? flushError)
    {
        // Deletions behind a failed flush would add up to a buffer that the reserve cannot hold.
        if (_isInUse && flushError is null && !move.IsLogOnLoan)
        {
            _admitsDeletions = true;
            _store.Flusher.ReserveRefusal = Refusal;
            return;
        }

        _store.Flusher.ReserveRefusal = _isInUse || move.IsLogOnLoan ? flushError ?? RefusalForMove : null;
        _admitsDeletions = false;
    }

    private void NoteSpace(VolumeSpace? measured, ulong durableIndex, long reserveBytes)
    {
        var space = measured.GetValueOrDefault();
        var roomBytes = Math.Max(0, space.RoomBytes - space.LentBytes);
        if (durableIndex != _sample.DurableIndex)
        {
            Volatile.Write(ref _loggedBytes, 0);
        }

        // Free pages are of no use to the log.
        var isLogShort = space.FreeBytes - space.LentBytes < 2 * reserveBytes;
        Volatile.Write(ref _loggedBytesMax, isLogShort ? Math.Max(space.FreeBytes / LogParts, LoggedBytesMin) : long.MaxValue);
        _isNear = roomBytes < 2 * reserveBytes;
        _sample = new ReserveSample(_sample.Period + (_isInUse ? 0 : 1), durableIndex, space.LiveBytes, roomBytes);
        if (space.KeepsOverwrittenBlocks && space.FreeBytes < ReservesBeforeReclaim * reserveBytes)
        {
            BeginReclaim();
        }
    }

    /// <summary>A commit of the file system also costs other programs, so an idle store that takes writes asks for none.</summary>
    private void BeginReclaim()
    {
        var index = _store.AppliedIndex;
        if (_reclaim.IsCompleted && (index != _reclaimedIndex || _isInUse))
        {
            _reclaimedIndex = index;
            _reclaim = Task.Factory.StartNew(_store.Files.Drive.ReclaimFreedSpace, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
    }

    /// <param name="hasFlushFailed">The room that is left has proved too small, so it counts as none.</param>
    private VolumeSpace? TryMeasure(MoveSpace move, bool hasFlushFailed)
    {
        try
        {
            var drive = _store.Files.Drive.Measure();
            var store = _store.Status;
            var space = new VolumeSpace(drive.TotalBytes, drive.FreeBytes, store.FreeBytes, store.LiveBytes, store.BufferSizeBytes)
            {
                UnflushedBytes = store.BufferBytes,
                HeldBytes = move.HeldBytes,
                LentBytes = move.LentBytes,
                KeepsOverwrittenBlocks = drive.KeepsOverwrittenBlocks,
            };
            return hasFlushFailed ? space with { FreeBytes = 0, FreePageBytes = 0 } : space;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A lost folder or a failing disk is the flush's to report.
            return null;
        }
    }
}
