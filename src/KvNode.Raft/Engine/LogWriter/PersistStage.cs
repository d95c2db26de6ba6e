using System.Diagnostics;
using System.Runtime.InteropServices;
using KvNode.Raft.Core;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>
/// Brings what the core wants on disk into the log, in order. One dedicated thread gathers what waits, writes it, syncs once
/// and reports; while it syncs, the next lot gathers by itself. Two others write in its place, and spare a hop. In a cluster of
/// one it is the thread that has the turn: there is no other member to serve meanwhile. While syncs are short it is a node's only socket loop.
/// </summary>
/// <remarks>One thread at a time appends, in order.</remarks>
internal sealed class PersistStage
{
    // Room that must be there before writes are taken again after the disk was full.
    private const int ResumeBytes = 4096;

    private readonly WriteAheadLog _log;
    private readonly PersistOptions _options;
    private readonly Action<ulong> _persisted;
    private readonly Worker _worker;
    private readonly Lock _gate = new();
    private List<WalRecord> _records = [];
    private ulong _sequence;
    private SnapshotJob? _snapshot;
    private volatile bool _isClosed;
    private long _nextSync;
    private readonly Func<int> _syncWait;
    private string? _refusal;
    private string? _lastRefusal;

    // Of the thread that works. A guest that finds the disk full leaves it to the next one.
    private List<WalRecord> _taken = [];
    private volatile bool _isLeft;
    private int _takenDone;
    private ulong _takenSequence;
    private SnapshotJob? _takenSnapshot;

    /// <param name="persisted">Told, on the thread that wrote, that everything up to a sequence is durable. Not for what
    /// <see cref="TryRunHere"/> writes.</param>
    public PersistStage(WriteAheadLog log, PersistOptions options, Action<ulong> persisted)
    {
        _log = log;
        _options = options;
        _persisted = persisted;
        _worker = new Worker(() => _isClosed || HasWork);
        _syncWait = SyncWaitMilliseconds;
    }

    private sealed record SnapshotJob(ulong Sequence, EntryId Position, Action Install);

    /// <summary>Why nothing can be written now; null when it can.</summary>
    public string? Refusal => Volatile.Read(ref _refusal);

    /// <summary>A thread that serves clients may write the log.</summary>
    public bool AreSyncsShort => !_isClosed && _log.UsualSyncMicroseconds < _options.ShortSyncMicroseconds && !_options.IsDiskBusy();

    /// <summary>Why something could not be written since the last call; null: all of it could. The refusal itself may be over, for
    /// smaller writes often still find room.</summary>
    public string? TakeLastRefusal() => Interlocked.Exchange(ref _lastRefusal, null);

    /// <summary>Something was handed over, and nobody writes it yet.</summary>
    public bool HasWork
    {
        get
        {
            lock (_gate)
            {
                return _records.Count > 0 || _isLeft;
            }
        }
    }

    /// <summary>Hands over a request. Its entries' payloads must stay until it is reported.</summary>
    /// <param name="install">For a request with a snapshot: makes the state machine take it over, before the log says so.</param>
    /// <param name="wakes">False: the caller sees to it that <see cref="RunHereIfShort"/> follows.</param>
    public void Submit(in PersistRequest request, Action? install, bool wakes = true)
    {
        lock (_gate)
        {
            Invariant.Check(_snapshot is null || request.Snapshot is null);
            if (request.Snapshot is { } position)
            {
                Invariant.Check(install is not null);
                _snapshot = new SnapshotJob(request.Sequence, position, install);
            }

            AddRecords(request, _records);
            _sequence = request.Sequence;
        }

        if (wakes)
        {
            _worker.Wake();
        }
    }

    /// <summary>Writes what waits on the caller's thread, if that is soon done, and reports it. Else the stage's own thread
    /// does.</summary>
    public void RunHereIfShort()
    {
        if (!HasWork)
        {
            return;
        }

        if (!IsShort() || !TryBegin())
        {
            _worker.Wake();
        }
        else if (!TryFinish())
        {
            // The disk is full. The own thread can wait for room.
            _isLeft = true;
            _worker.EndAndWake();
        }
    }

    /// <summary>
    /// Writes a request on the caller's thread, and syncs, when nothing else is under way.
    /// </summary>
    /// <param name="refusal">Set: the disk is full and nothing of it was written.</param>
    /// <returns>False: something is under way, submit it.</returns>
    public bool TryRunHere(in PersistRequest request, out string? refusal)
    {
        refusal = null;
        if (request.Snapshot is not null || !_worker.TryBegin())
        {
            return false;
        }

        if (HasWork)
        {
            _worker.EndAndWake();
            return false;
        }

        AddRecords(request, _taken);
        try
        {
            _log.Append(CollectionsMarshal.AsSpan(_taken));
            SyncAsAsked();
        }
        catch (DiskFullException e)
        {
            refusal = e.Message;
            Volatile.Write(ref _lastRefusal, refusal);
            RefuseUnlessRoom(refusal);
        }
        finally
        {
            _taken.Clear();
            _worker.EndAndWake();
        }

        return true;
    }

    /// <summary>After the disk was full: whether there is room again. Called now and then within a turn, while nothing
    /// is under way.</summary>
    public void TryResume()
    {
        if (!_worker.TryBegin())
        {
            return;
        }

        if (!HasWork)
        {
            RefuseUnlessRoom(reason: null);
        }

        _worker.EndAndWake();
    }

    /// <summary>Lets the log go on in small segments, unless something is being written. Any thread that may wait for the disk.</summary>
    public void ShrinkSegments()
    {
        _log.ShrinkUnusedSegments();
        if (!_worker.TryBegin())
        {
            return;
        }

        try
        {
            if (!_isClosed && !HasWork)
            {
                _log.LeaveLargeSegment();
            }
        }
        catch (DiskFullException)
        {
            // No write waits for this one. The next append finds out whether the disk is still full, and says so.
        }
        finally
        {
            _worker.EndAndWake();
        }
    }

    /// <summary>The thread's work, until <see cref="Close"/>; then it has written and synced everything that the disk took.</summary>
    public void Run()
    {
        while (!_worker.IsAbandoned && (!_isClosed || HasWork || _worker.IsTaken))
        {
            if (TryBegin() && !TryFinishPatiently())
            {
                break;
            }

            SyncIfDue();
            _worker.Sleep(_syncWait);
        }

        if (!_worker.IsAbandoned)
        {
            _log.Sync();
        }
    }

    /// <summary>Takes what waits, without waiting for it; <see cref="TryFinish"/> writes it. The thread's work in two
    /// steps, for whoever has no thread for it.</summary>
    /// <returns>False: nothing waits, or something is under way.</returns>
    public bool TryBegin()
    {
        if (!_worker.TryBegin())
        {
            return false;
        }

        if (_isLeft || TryTake())
        {
            _isLeft = false;
            return true;
        }

        _worker.EndAndWake();
        return false;
    }

    /// <summary>Writes what <see cref="TryBegin"/> took, syncs and reports.</summary>
    /// <returns>False: the disk is full; try again later.</returns>
    public bool TryFinish()
    {
        // The state first: a log that restarts at a position which the state does not have could not be started from.
#if PLANTED_BUGS
        if (Planted.Is(Bug.LogBeforeSnapshot) && !TryWrite())
        {
            return false;
        }
#endif
        _takenSnapshot?.Install();
        _takenSnapshot = null;
        if (!TryWrite())
        {
            return false;
        }

        SyncAsAsked();
        _taken.Clear();
        _takenDone = 0;
        var sequence = _takenSequence;

        // First, so that a turn that follows from the report can go on with the log.
        _worker.EndAndWake();
        _persisted(sequence);
        return true;
    }

    /// <summary>Lets the thread end when all that was handed over is written.</summary>
    public void Close()
    {
        _isClosed = true;
        _worker.Wake();
    }

    /// <summary>Lets the thread end without another write. Any thread.</summary>
    public void Abandon()
    {
        _worker.Abandon();
        _isClosed = true;
    }

    private bool TryTake()
    {
        lock (_gate)
        {
            if (_records.Count == 0)
            {
                return false;
            }

            (_records, _taken) = (_taken, _records);
            _takenSequence = _sequence;
            _takenSnapshot = _snapshot;
            _snapshot = null;
            return true;
        }
    }

    /// <summary>A node acknowledges nothing that is not on its disk. So this takes as long as it takes, unless the node stops.</summary>
    private bool TryFinishPatiently()
    {
        bool isDone;
        while (!(isDone = TryFinish()) && !_isClosed)
        {
            Thread.Sleep(_options.ResumeInterval);
        }

        return isDone;
    }

    private static void AddRecords(in PersistRequest request, List<WalRecord> records)
    {
        if (request.HardState is { } state)
        {
            records.Add(WalRecord.Of(state));
        }

        if (request.TruncateFrom != 0)
        {
            records.Add(WalRecord.Truncate(request.TruncateFrom));
        }

        if (request.Snapshot is { } position)
        {
            records.Add(WalRecord.SnapshotMarker(position));
        }

        var said = 0UL;
        foreach (ref readonly var entry in request.Entries.Span)
        {
            // Elections rest on it that who has a change in its log knows the change before to be committed: it must not get to
            // the disk without that, wherever the writing ends.
            var known = Math.Min(request.Commit, entry.Id.Index - 1);
            if (entry.Kind == EntryKind.Configuration && known > said)
            {
                records.Add(WalRecord.Commit(known));
                said = known;
            }

            records.Add(WalRecord.Entry(entry.Id, entry.Kind, entry.Payload));
        }

        // Lazily: a write that happens anyway carries it along.
        if (request.Commit > said)
        {
            records.Add(WalRecord.Commit(request.Commit));
        }
    }

    private bool IsShort()
    {
        if (!AreSyncsShort)
        {
            return false;
        }

        lock (_gate)
        {
            var bytes = 0L;
            foreach (ref readonly var record in CollectionsMarshal.AsSpan(_records))
            {
                bytes += record.EncodedBytes;
            }

            return _snapshot is null && bytes <= _options.ShortWriteBytes;
        }
    }

    private bool TryWrite()
    {
        var records = CollectionsMarshal.AsSpan(_taken);
        while (_takenDone < records.Length)
        {
            var left = records[_takenDone..];
            var count = CountForFrame(left);
            if (_options.EntryRefusal() is { } refusal && HasEntries(left[..count]))
            {
                Refuse(refusal);
                return false;
            }

            try
            {
                _log.Append(left[..count]);
            }
            catch (DiskFullException e)
            {
                Refuse(e.Message);
                return false;
            }

            _takenDone += count;
            Volatile.Write(ref _refusal, null);
        }

        return true;
    }

    private static bool HasEntries(ReadOnlySpan<WalRecord> records)
    {
        foreach (ref readonly var record in records)
        {
            if (record.Kind == RecordKind.Entry && record.EntryKind == EntryKind.Normal)
            {
                return true;
            }
        }

        return false;
    }

    private int CountForFrame(ReadOnlySpan<WalRecord> records)
    {
        var bytes = 0L;
        var count = 0;
        while (count < records.Length && (count == 0 || bytes + records[count].EncodedBytes <= _options.FrameBytesMax))
        {
            bytes += records[count++].EncodedBytes;
        }

        return count;
    }

    private void SyncAsAsked()
    {
        // A term and a vote at every level: were they lost, one term could have two leaders, whose entries nobody tells apart.
        if (_options.Durability == Durability.High || _taken.Exists(static record => record.Kind == RecordKind.HardState))
        {
            _log.Sync();
        }
    }

    /// <summary>At <see cref="Durability.Medium"/>, syncs what was written since the last time.</summary>
    private void SyncIfDue()
    {
        var now = Stopwatch.GetTimestamp();
        if (_options.Durability == Durability.Medium && now >= _nextSync)
        {
            _log.Sync();
            _nextSync = now + (long)(_options.SyncInterval.TotalSeconds * Stopwatch.Frequency);
        }
    }

    private int SyncWaitMilliseconds() => _options.Durability == Durability.Medium
        ? Math.Max(0, (int)Math.Ceiling(Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), _nextSync).TotalMilliseconds))
        : Timeout.Infinite;

    /// <summary>A large frame may lack room where small ones still find it.</summary>
    private void RefuseUnlessRoom(string? reason)
    {
        try
        {
            _log.Reserve(ResumeBytes);
            Volatile.Write(ref _refusal, null);
        }
        catch (DiskFullException e)
        {
            Refuse(reason ?? e.Message);
        }
    }

    private void Refuse(string reason)
    {
        Volatile.Write(ref _refusal, reason);
        Volatile.Write(ref _lastRefusal, reason);
    }
}

/// <summary>How the log is written.</summary>
internal sealed record PersistOptions
{
    public Durability Durability { get; init; }

    /// <summary>Between syncs when they are not per write.</summary>
    public TimeSpan SyncInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Between two tries while the disk is full.</summary>
    public TimeSpan ResumeInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>Why the state machine cannot apply further entries; null when it can. A follower takes none then: it would
    /// have to keep them in memory.</summary>
    public Func<string?> EntryRefusal { get; init; } = static () => null;

    /// <summary>While syncs usually take less, the thread that serves clients writes the log. The others of its clients wait as long.</summary>
    public long ShortSyncMicroseconds { get; init; } = 300;

    /// <summary>True while a sync may have to wait behind the writes of a background job. It is never that thread's work then.</summary>
    public Func<bool> IsDiskBusy { get; init; } = static () => false;

    /// <summary>Larger writes are never its work.</summary>
    public long ShortWriteBytes { get; init; } = 256 << 10;

    /// <summary>Payload of one frame; a single larger record still goes alone.</summary>
    public long FrameBytesMax { get; init; } = 4 << 20;

    public static PersistOptions Of(RaftOptions options, IReplicatedStateMachine machine) => new()
    {
        Durability = options.Durability,
        SyncInterval = options.SyncInterval,
        ResumeInterval = options.ResumeInterval,
        EntryRefusal = () => machine.EntryRefusal,
        IsDiskBusy = static () => DiskShare.IsBusy,
    };
}
