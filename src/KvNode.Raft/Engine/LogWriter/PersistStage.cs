using System.Diagnostics;
using System.Runtime.InteropServices;
using KvNode.Raft.Core;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>
/// Writes the core's requests to the log, in their order, and reports when they are durable. A turn submits requests. The writer takes all that
/// wait, appends them, and syncs once. Requests that arrive during that sync share the next one, so group commit needs no timer.
/// </summary>
/// <remarks>
/// <para>The <see cref="Worker"/> lets only one thread be the writer at a time. Three kinds of thread can be:</para>
/// <list type="bullet">
/// <item>The wal thread (<see cref="Run"/>) is the default. Only this thread may wait for room on a full disk.</item>
/// <item>A node's only socket loop writes after its turn while syncs are short (<see cref="RunHereIfShort"/>). That saves two switches of threads.</item>
/// <item>In a cluster of one, the thread with the turn writes within it (<see cref="TryRunHere"/>). No member waits for that turn, and none has
/// seen the entries, so the driver can withdraw them if the disk is full.</item>
/// </list>
/// <para>The simulation has no threads, and calls <see cref="TryBegin"/> and <see cref="TryFinish"/> as separate steps.</para>
/// </remarks>
internal sealed class PersistStage
{
    // Room that must be there before writes are taken again after the disk was full.
    private const int ResumeBytes = 4096;

    private readonly WriteAheadLog _log;
    private readonly PersistOptions _options;
    private readonly Action<ulong> _persisted;
    private readonly Worker _worker;
    private readonly Func<int> _syncWait;
    private volatile bool _isClosed;
    private string? _refusal;
    private string? _lastRefusal;

    // The submitted requests that no writer has taken, and the sequence of the last one. Under the gate.
    private readonly Lock _gate = new();
    private List<WalRecord> _records = [];
    private ulong _sequence;
    private SnapshotJob? _snapshot;

    // The same for the requests that the writer has taken. Only the writer. The first _takenDone records are in the log.
    private List<WalRecord> _taken = [];
    private int _takenDone;
    private ulong _takenSequence;
    private SnapshotJob? _takenSnapshot;

    // A socket loop has found the disk full, and has left the taken records to the next writer.
    private volatile bool _isLeft;

    // Only the wal thread.
    private long _nextSync;

    /// <param name="persisted">Gets the sequence up to which all requests are durable, on the writer's thread. <see cref="TryRunHere"/> does not call it.</param>
    public PersistStage(WriteAheadLog log, PersistOptions options, Action<ulong> persisted)
    {
        _log = log;
        _options = options;
        _persisted = persisted;
        _worker = new Worker(() => _isClosed || HasWork);
        _syncWait = SyncWaitMilliseconds;
    }

    private sealed record SnapshotJob(ulong Sequence, EntryId Position, Action Install);

    /// <summary>Why nothing can be written now; null when it can. Any thread.</summary>
    public string? Refusal => Volatile.Read(ref _refusal);

    /// <summary>A socket loop may write the log, because its clients would not wait long. Any thread.</summary>
    public bool AreSyncsShort => !_isClosed && _log.UsualSyncMicroseconds < _options.ShortSyncMicroseconds && !_options.IsDiskBusy();

    /// <summary>The reason of the last refused write since the previous call; null if there was none. <see cref="Refusal"/> may be null again,
    /// because smaller writes often still find room.</summary>
    public string? TakeLastRefusal() => Interlocked.Exchange(ref _lastRefusal, null);

    /// <summary>Records wait for a writer. Any thread.</summary>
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

    /// <summary>Queues a request. Its entries' payloads must not change until it is reported. Within a turn.</summary>
    /// <param name="install">For a request with a snapshot: installs it in the state machine. The writer calls it before it writes the marker.</param>
    /// <param name="wakes">False: the caller will call <see cref="RunHereIfShort"/>, so the wal thread can sleep.</param>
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

    /// <summary>Writes, syncs and reports the waiting requests if they are small and syncs are short. Otherwise it wakes the wal thread.
    /// A socket loop, after its turn.</summary>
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
            // The disk is full, and a socket loop must not wait for room.
            _isLeft = true;
            _worker.EndAndWake();
        }
    }

    /// <summary>
    /// Writes and syncs one request, unless earlier ones are unfinished. Within a turn, in a cluster of one.
    /// </summary>
    /// <param name="refusal">Set: the disk is full and nothing of it was written.</param>
    /// <returns>False: nothing was done, and the caller must <see cref="Submit"/> the request.</returns>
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

    /// <summary>Ends the <see cref="Refusal"/> if the disk has room again. A cluster of one calls it within a turn, at each tick: it withdraws refused
    /// writes, so no waiting write would find that out.</summary>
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

    /// <summary>The wal thread's loop. After <see cref="Close"/> it writes and syncs the waiting requests, as far as the disk has room, and returns.</summary>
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

    /// <summary>Makes the caller the writer, and takes the waiting requests. <see cref="TryFinish"/> must follow.</summary>
    /// <returns>False: no request waits, or another thread is the writer.</returns>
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
    /// <returns>False: the disk is full. The caller is still the writer, and can try again.</returns>
    public bool TryFinish()
    {
        // The snapshot is installed before its marker is written. A crash in the other order would leave a log that begins after the state.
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

        // The report may run a turn on this thread, and that turn may want to write. So the role is given up first.
        _worker.EndAndWake();
        _persisted(sequence);
        return true;
    }

    /// <summary>Lets the wal thread end when it has written all submitted requests. Any thread.</summary>
    public void Close()
    {
        _isClosed = true;
        _worker.WakeForFlag();
    }

    /// <summary>Lets the wal thread end without another write. Any thread.</summary>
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

    /// <summary>Retries until the disk has room or the node stops. There is no timeout, because a node may acknowledge only entries that are on its disk.</summary>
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

        var writtenCommit = 0UL;
        foreach (ref readonly var entry in request.Entries.Span)
        {
            // Elections assume that a node with a change of members in its log knows that the previous change is committed. A crash can end
            // the write after any frame, so the commit index goes before such an entry.
            var known = Math.Min(request.Commit, entry.Id.Index - 1);
            if (entry.Kind == EntryKind.Configuration && known > writtenCommit)
            {
                records.Add(WalRecord.Commit(known));
                writtenCommit = known;
            }

            records.Add(WalRecord.Entry(entry.Id, entry.Kind, entry.Payload));
        }

        // The commit index gets no write of its own. It joins one that happens anyway.
        if (request.Commit > writtenCommit)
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
        // Terms and votes are synced at every durability. If they were lost, one term could have two leaders, whose entries would look alike.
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

    /// <summary>Refuses all writes only if even a small frame has no room, because a large one may fail where small ones still fit.</summary>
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

    /// <summary>A socket loop writes the log only while syncs usually take less, because all its clients wait for the sync.</summary>
    public long ShortSyncMicroseconds { get; init; } = 300;

    /// <summary>True while a sync may have to wait behind the writes of a background job. A socket loop does not write the log then.</summary>
    public Func<bool> IsDiskBusy { get; init; } = static () => false;

    /// <summary>A socket loop leaves larger writes to the wal thread.</summary>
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
