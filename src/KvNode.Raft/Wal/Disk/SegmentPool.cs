using System.Numerics;

namespace KvNode.Raft.Wal;

/// <summary>
/// Keeps the next segment ready, with only zeros in it and synced, so that a roll never waits; takes back
/// segments that are not needed any more.
/// </summary>
/// <remarks>
/// <para>Zeros are written and not merely allocated because a sync that must also journal "these blocks now count" costs a
/// second flush. Large frames share that cost among many bytes, and the zeros would double their writes. So while frames are large, a
/// segment is a new file that is only allocated. It is never a spare, whose old frames would stay.</para>
/// <para>A segment gets its name only when it is whole and synced, and an old segment loses its name, durably,
/// before its bytes are touched. All members may be called from any thread; <see cref="Take"/> by one only.</para>
/// </remarks>
internal sealed class SegmentPool : IDisposable
{
    private const int ZeroChunkBytes = 512 << 10;

    // An append waits behind one step, however urgent the zeros are.
    private const int StepBytesBesideLogMax = 1 << 20;
    private const int StepBytesAloneMax = 4 << 20;

    // A flush retires many segments at once, and the next one cannot wait for all. More than one, so that their queue shrinks under any load.
    private const int RemovalsBeforeWanted = 2;

    // A new segment takes at most one of so many parts of the free space.
    private const int FreeParts = 4;

    private static readonly byte[] Zeros = new byte[ZeroChunkBytes];

    private readonly IDisk _disk;
    private readonly WalOptions _options;
    private readonly object _gate = new();
    private readonly Queue<(ulong Id, long Bytes)> _retired = new();
    private readonly SortedDictionary<ulong, long> _ready = [];
    private readonly Queue<ulong> _spares = new();

    // The names of files that Shrink has given up. One may have the name of the wanted segment, so they go first.
    private readonly Queue<string> _unneeded = new();
    private readonly Thread? _worker;

    // False from a Shrink until the segments have their ordinary size again.
    private volatile bool _keepsSpares = true;
    private volatile bool _areFramesLarge;

    private ulong _wanted;
    private long _wantedBytes;
    private IOException? _failure;
    private Exception? _fatal;
    private volatile bool _stopping;
    private long _bytes;

    public SegmentPool(IDisk disk, WalOptions options)
    {
        Invariant.Check(options.SegmentBytes % WalFormat.SectorBytes == 0);
        Invariant.Check(options.SegmentBytes >= 2 * WalFormat.SectorBytes);
        _disk = disk;
        _options = options;
        if (options.Background)
        {
            _worker = NodeWork.NewThread("wal-prepare", Run);
            _worker.Priority = ThreadPriority.BelowNormal;
            _worker.Start();
        }
    }

    /// <summary>Bytes in segments that are ready or spare.</summary>
    public long Bytes => Interlocked.Read(ref _bytes);

    public SegmentPace Pace { get; } = new();

    /// <summary>The log leaves a segment. Its frames decide how the next ones are made.</summary>
    public void NoteFrames(long count, long bytes) => _areFramesLarge = bytes >= count * _options.LargeFrameBytes;

    /// <summary>Takes over a clean blank segment found at start.</summary>
    public void AddReady(ulong id, long bytes)
    {
        lock (_gate)
        {
            _ready.Add(id, bytes);
            _bytes += bytes;
        }
    }

    /// <summary>Takes over a spare found at start; it is always of the ordinary size.</summary>
    public void AddSpare(ulong id)
    {
        lock (_gate)
        {
            _spares.Enqueue(id);
            _bytes += _options.SegmentBytes;
        }
    }

    /// <summary>Asks for a segment without waiting for it.</summary>
    /// <param name="roomBytes">Left in the active segment. A new file has about twice as much, so that it can be ready in time.</param>
    public void Prepare(ulong id, long roomBytes)
    {
        lock (_gate)
        {
            if (_ready.ContainsKey(id) || _wanted == id)
            {
                return;
            }

            var doubled = 2 * (long)BitOperations.RoundUpToPowerOf2((ulong)roomBytes);
            _wantedBytes = Math.Min(Math.Max(doubled, _options.FirstSegmentBytes), _options.SegmentBytes);
            _keepsSpares |= _wantedBytes == _options.SegmentBytes;
            WantLocked(id);
        }

        if (_worker is null)
        {
            RunPending();
        }
    }

    /// <summary>Deletes the spares, and replaces the ready segment by one of the first size. Returns when that one is ready, or cannot be made.</summary>
    public void Shrink()
    {
        lock (_gate)
        {
            _keepsSpares = false;
            _areFramesLarge = false;
            while (TryTakeSpare(out var spare))
            {
                _unneeded.Enqueue(WalFormat.SpareName(spare));
            }

            // Of several blank segments, only the last could go without a gap.
            if (_wanted == 0 && _ready.Count == 1 && _ready.First() is var (id, bytes) && bytes > _options.FirstSegmentBytes)
            {
                _ready.Clear();
                _bytes -= bytes;
                _unneeded.Enqueue(WalFormat.SegmentName(id));
                _wantedBytes = _options.FirstSegmentBytes;
                WantLocked(id);
            }

            Monitor.PulseAll(_gate);
            while (_worker is not null && _wanted != 0 && _fatal is null && !_stopping)
            {
                _ = Monitor.Wait(_gate);
            }
        }

        if (_worker is null)
        {
            RunPending();
        }
    }

    /// <summary>Hands out a blank segment, waiting for it if need be.</summary>
    /// <exception cref="DiskFullException">There is no room for one. Ask again later.</exception>
    public (IDiskFile File, long Bytes) Take(ulong id)
    {
        Pace.NoteFill(1);
        ForgetIfDeleted(id);
        Prepare(id, roomBytes: 0);
        lock (_gate)
        {
            long bytes;
            while (!_ready.TryGetValue(id, out bytes))
            {
                ThrowIfBrokenLocked();
                ObjectDisposedException.ThrowIf(_stopping, this);
                if (_failure is { } failure)
                {
                    throw new DiskFullException(failure.Message, failure);
                }

                Invariant.Check(_worker is not null);
                _ = Monitor.Wait(_gate);
            }

            var file = _disk.Open(WalFormat.SegmentName(id));
            _ = _ready.Remove(id);
            _bytes -= bytes;
            Pace.NoteFill(0);
            return (file, bytes);
        }
    }

    /// <summary>Gives back a segment whose entries are not needed any more.</summary>
    public void Retire(ulong id, long bytes)
    {
        lock (_gate)
        {
            _retired.Enqueue((id, bytes));
            Monitor.PulseAll(_gate);
        }

        if (_worker is null)
        {
            RunPending();
        }
    }

    /// <summary>Reports what the worker could not do and nobody waits for.</summary>
    public void ThrowIfBroken()
    {
        if (Volatile.Read(ref _fatal) is not null)
        {
            lock (_gate)
            {
                ThrowIfBrokenLocked();
            }
        }
    }

    /// <summary>Stops the worker; work half done is found and finished or removed at the next start.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _stopping = true;
            Monitor.PulseAll(_gate);
        }

        _worker?.Join();
    }

    /// <summary>Overwrites a range with zeros and syncs it.</summary>
    public static void WriteZeros(IDiskFile file, long from, long to) => WriteZeros(file, from, to, static () => false, pace: null);

    /// <summary>The end of the bytes that are not zero. In a hole behind them, a full disk has no room for zeros.</summary>
    public static long FindEnd(IDiskFile file, long from, long to)
    {
        var window = new byte[Math.Min(ZeroChunkBytes, to - from)];
        var end = from;
        for (int count; from < to && (count = file.Read(from, window)) > 0; from += count)
        {
            var last = window.AsSpan(0, count).LastIndexOfAnyExcept((byte)0);
            end = last < 0 ? end : from + last + 1;
        }

        return end;
    }

    private static bool WriteZeros(IDiskFile file, long from, long to, Func<bool> stopping, SegmentPace? pace)
    {
        var dirty = 0L;
        while (from < to)
        {
            if (stopping())
            {
                return false;
            }

            var count = (int)Math.Min(ZeroChunkBytes, to - from);
            file.Write(from, Zeros.AsSpan(0, count));
            from += count;
            dirty += count;
            var urgency = pace?.Urgency ?? DiskShare.UrgencyMax;
            if (dirty >= Math.Min(WriteBack.StepBytesAt(urgency), DiskShare.IsLogActive ? StepBytesBesideLogMax : StepBytesAloneMax))
            {
                file.WriteBackStep(urgency);
                dirty = 0;
            }

            pace?.NoteZeroed((double)from / to);
        }

        file.SyncData();
        return true;
    }

    /// <summary>A blank segment holds nothing, so the pool makes it again if somebody has deleted it.</summary>
    private void ForgetIfDeleted(ulong id)
    {
        lock (_gate)
        {
            if (_ready.ContainsKey(id) && _disk.IsLost(WalFormat.SegmentName(id)) && _ready.Remove(id, out var bytes))
            {
                _bytes -= bytes;
            }
        }
    }

    private void WantLocked(ulong id)
    {
        Pace.NoteZeroed(0);
        Volatile.Write(ref _wanted, id);
        _failure = null;
        Monitor.PulseAll(_gate);
    }

    private void ThrowIfBrokenLocked()
    {
        if (_fatal is not null)
        {
            throw new IOException($"preparing log segments failed: {_fatal.Message}", _fatal);
        }
    }

    private void Run()
    {
        while (true)
        {
            lock (_gate)
            {
                while (!_stopping && (_fatal is not null || (_retired.Count == 0 && _unneeded.Count == 0 && _wanted == 0)))
                {
                    _ = Monitor.Wait(_gate);
                }

                if (_stopping)
                {
                    return;
                }
            }

            RunPending();
        }
    }

    /// <summary>Removes retired segments, and makes the wanted one; keeps the reason where it cannot.</summary>
    private void RunPending()
    {
        if (Volatile.Read(ref _fatal) is not null)
        {
            // A segment that could not be removed stays, so those after it must stay too: no gaps.
            return;
        }

        try
        {
            for (var count = 0; MayRemove(count) && TryNextRetired(out var id, out var bytes); count++)
            {
                RemoveOrKeep(id, bytes);
            }

            var wanted = Volatile.Read(ref _wanted);
            DeleteUnneeded();
            if (wanted != 0 && !_stopping)
            {
                MakeWanted(wanted);
            }
        }
        catch (Exception e) when (_worker is not null || e is IOException or UnauthorizedAccessException)
        {
            lock (_gate)
            {
                _wanted = 0;
                _fatal = e;
                Monitor.PulseAll(_gate);
            }
        }
    }

    private void DeleteUnneeded()
    {
        while (TakeUnneeded() is { } name)
        {
            _disk.DeleteInSteps(name, IsDeletionUrgent);
            _disk.SyncDirectory();
        }
    }

    private string? TakeUnneeded()
    {
        lock (_gate)
        {
            return _unneeded.TryDequeue(out var name) ? name : null;
        }
    }

    private bool MayRemove(int removed) =>
        removed < RemovalsBeforeWanted || Volatile.Read(ref _wanted) == 0 || _disk.FreeBytes / FreeParts < _options.SegmentBytes;

    private bool TryNextRetired(out ulong id, out long bytes)
    {
        lock (_gate)
        {
            var any = _retired.TryDequeue(out var next) && !_stopping;
            (id, bytes) = next;
            return any;
        }
    }

    private void RemoveOrKeep(ulong id, long bytes)
    {
        var keep = _keepsSpares && bytes == _options.SegmentBytes && _spares.Count < _options.SparesMax;
        if (keep)
        {
            _disk.Rename(WalFormat.SegmentName(id), WalFormat.SpareName(id));
        }
        else
        {
            _disk.DeleteInSteps(WalFormat.SegmentName(id), IsDeletionUrgent);
        }

        // One by one, oldest first: a power loss must not leave a gap in the middle of the log.
        _disk.SyncDirectory();
        if (keep)
        {
            AddSpare(id);
        }
    }

    /// <summary>The next segment waits for this thread, or the disk is nearly full.</summary>
    private bool IsDeletionUrgent() => _stopping || Pace.Urgency >= 1 || _disk.FreeBytes < _options.SegmentBytes;

    private void MakeWanted(ulong id)
    {
        IOException? failure = null;
        var bytes = 0L;
        try
        {
            bytes = MakeDespiteDeletions(id);
        }
        catch (IOException e) when (DiskFullException.ExplainsDraft(e))
        {
            failure = e;
        }

        lock (_gate)
        {
            _wanted = 0;
            _failure = failure;
            Pace.NoteZeroed(1);
            if (failure is null && bytes > 0)
            {
                _ready.Add(id, bytes);
                _bytes += bytes;
            }

            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>Somebody may have deleted each spare, and the draft. They hold nothing, so the next attempt takes another file.</summary>
    private long MakeDespiteDeletions(ulong id)
    {
        for (var attempt = 0; ; attempt++)
        {
            try
            {
                return Make(id);
            }
            catch (FileNotFoundException) when (attempt <= _options.SparesMax)
            {
                // The pool has forgotten that file.
            }
        }
    }

    /// <returns>Its size; 0 when the pool is being closed.</returns>
    private long Make(ulong id)
    {
        // A nearly full disk needs its spares, and has little room for the file system's records of written blocks.
        if (_areFramesLarge && _disk.FreeBytes / FreeParts >= _options.SegmentBytes && Allocate(id) is > 0 and var allocated)
        {
            return allocated;
        }

        var isSpare = TryTakeSpare(out var spare);
        var bytes = isSpare ? _options.SegmentBytes : ChooseBytes();
        var source = isSpare ? WalFormat.SpareName(spare) : WalFormat.DraftName(id);
        var file = isSpare ? _disk.Open(source) : _disk.Create(source);
        return TryFinish(file, source, id, () => WriteZeros(file, 0, bytes, () => _stopping, Pace)) ? bytes : 0;
    }

    /// <returns>The segment's size; 0 if the file system allocates none.</returns>
    private long Allocate(ulong id)
    {
        var bytes = ChooseBytes();
        var draft = WalFormat.DraftName(id);
        var file = _disk.Create(draft);
        if (TryFinish(file, draft, id, TryFill))
        {
            return bytes;
        }

        _disk.Delete(draft);
        return 0;

        bool TryFill()
        {
            if (!file.TryAllocate(bytes))
            {
                return false;
            }

            file.SyncData();
            return true;
        }
    }

    /// <summary>Fills and closes a file, and gives it a segment's name, durably.</summary>
    /// <param name="tryFill">True: the file has only zeros, and is synced.</param>
    private bool TryFinish(IDiskFile file, string source, ulong id, Func<bool> tryFill)
    {
        try
        {
            using (file)
            {
                if (!tryFill())
                {
                    return false;
                }
            }

            _disk.Rename(source, WalFormat.SegmentName(id));
        }
        catch
        {
            // A full disk gets the unfinished file's bytes back.
            TryDelete(source);
            throw;
        }

        _disk.SyncDirectory();
        return true;
    }

    private void TryDelete(string name)
    {
        try
        {
            _disk.Delete(name);
        }
        catch (IOException)
        {
            // The error on its way says what is wrong; the next start removes the file.
        }
    }

    private bool TryTakeSpare(out ulong spare)
    {
        lock (_gate)
        {
            var any = _spares.TryDequeue(out spare);
            _bytes -= any ? _options.SegmentBytes : 0;
            return any;
        }
    }

    /// <summary>Smaller on a nearly full disk, so that a small disk can be used at all.</summary>
    private long ChooseBytes()
    {
        var free = _disk.FreeBytes;
        var bytes = _wantedBytes;
        while (bytes > free / FreeParts && bytes / 2 >= _options.SegmentBytesMin)
        {
            bytes = WalFormat.RoundUpToSector(bytes / 2);
        }

        return bytes <= free
            ? bytes
            : throw DiskFullException.ForSegment(bytes, free);
    }
}
