using System.Diagnostics;
using System.Numerics;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>The flush thread of a store, and all waits for it.</summary>
/// <remarks>
/// <para>Writes go into a buffer in memory. Without flushes that buffer would fill the memory, and the log could never be cut. So this thread seals the
/// active buffer when it is full or old, writes it to LMDB in key order in one transaction, and takes it out of the layers. With a full disk it keeps the
/// buffer, and tries again. An install or a compaction replaces the file that flushes write, so it suspends the thread meanwhile.</para>
/// <para>Threads. The applying thread calls <see cref="WaitForRoom"/> and <see cref="EndReplay"/>. The thread of an install or a compaction calls
/// <see cref="Suspend"/>, and later resumes. Any thread may ask for a flush, wait for one, or read the state. The fields say which of them need the gate.</para>
/// <para>Locks, in the order in which a thread takes them: the <see cref="BatchLock"/> or <c>_attempt</c>, of which the flush thread never holds both; then
/// <c>_gate</c>; then the locks inside <see cref="FlushPace"/>, <see cref="BufferSize"/> and <see cref="TablePool"/>. The gate is never held during I/O or a
/// callback, and never while <see cref="LiveSize"/> is called, which may ask for a flush.</para>
/// <para>Waits. All are on the gate. Each line names the waiter, its condition, and the events that pulse all waiters under the gate:</para>
/// <code>
/// the flush thread   for a request, a stop or its timer    RequestFlush, Stop; any other pulse brings the flush forward
/// the flush thread   for the end of a suspension           Resume; it also looks every 100 ms
/// the flush thread   for the end of a FlushHold            Stop, Suspend, RequestFlush; it also looks every 100 ms
/// the flush thread   for its next attempt on a full disk   any pulse, or RetryInterval
/// a batch            for room                              a seal, the end of a flush, Resume; it also looks every 100 ms
/// Suspend            for its turn, then for the flush      Resume, the end of a flush; it also looks every 100 ms
/// Checkpoint         for a durable index, without limit    the end or failure of a flush, ResumeWith, the end of the thread
/// </code>
/// </remarks>
internal sealed class Flusher
{
    // A thread that waits looks this often for what no pulse announces: a stop during a batch, a fatal error, a cancellation, another budget.
    private const int LookMilliseconds = 100;

    private readonly NodeScope _scope = NodeScope.Current;
    private readonly StoreOptions _options;
    private readonly PublishedLayers _published;
    private readonly BatchLock _batchLock;
    private readonly BufferSize _bufferSize;
    private readonly TablePool _tables;
    private readonly LiveSize _size;
    private readonly StoreNotes _notes;
    private readonly ReplacedState _replaced;
    private readonly Thread _thread;

    // Held during each attempt to flush.
    private readonly Lock _attempt = new();

    // The fields from here to _totals change only under this lock, and the volatile ones may be read without it. Monitor needs a plain object.
    private readonly object _gate = new();
    private DurableState _durable;

    // LMDB's state after the flush in progress, or after the last one. While _isFlushing, only the flush thread changes it, and reads it without the gate.
    private DurableState _sealedState;
    private bool _isSealRequested;
    private volatile bool _isStopping;
    private long _stopBeganAt;
    private bool _hasEnded;

    // True from before the flush thread seals until what it sealed is on disk, or given up for a suspension. The thread changes the layers only meanwhile.
    private bool _isFlushing;

    // Invariant: _isFlushing does not become true while this is.
    private volatile bool _isSuspended;

    // Threads that wait for a checkpoint, and whether the applying thread waits for room.
    private volatile int _checkpoints;
    private volatile bool _isBatchWaiting;
    private volatile string? _error;
    private FlushTotals _totals;

    // The last transaction has left more to remove or to count in LMDB. After a start the first flush finds out.
    // The flush thread changes it while _isFlushing, and ResumeWith while it is not.
    private volatile bool _hasRemovals;

    // The flush thread changes it under the batch lock.
    private long _sealedAt;

    // Only the flush thread uses these. For the pause see FlushTimer.
    private TimeSpan _pause;
    private BigInteger _tablesInUse;

    // Any thread may use these without a lock.
    private volatile string? _reserveRefusal;
    private volatile FlushBudget? _budget;
    private long _guardedFlushes;
    private long _expiredKeys;
    private long _waitedTicks;

    public Flusher(
        StoreOptions options, DurableState durable, PublishedLayers published, BatchLock batchLock,
        BufferSize bufferSize, TablePool tables, LiveSize size, StoreNotes notes, ReplacedState replaced)
    {
        _options = options;
        _durable = durable;
        _sealedState = durable;
        _published = published;
        _batchLock = batchLock;
        _bufferSize = bufferSize;
        _tables = tables;
        _size = size;
        _notes = notes;
        _replaced = replaced;
        _pause = options.FlushInterval;
        _hasRemovals = !size.IsCounted;
        Pace = new FlushPace(bufferSize, TimeProvider.System);
        _thread = NodeWork.NewThread("kv-flush", RunFlushes);
    }

    /// <summary>The thread that has suspended the flushes may pace the writers in their place.</summary>
    public FlushPace Pace { get; }

    public FlushHold Hold { get; } = new();

    /// <summary>Writers get this part of the next buffer's room during a flush that begins from now on. A compaction that is about to suspend the flushes
    /// keeps the rest for its own work.</summary>
    public double RoomShare
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = 1;

    /// <summary>A further reason for <see cref="WriteRefusal"/>, from the <see cref="DiskReserve"/>.</summary>
    public string? ReserveRefusal
    {
        get => _reserveRefusal;
        set => _reserveRefusal = value;
    }

    /// <summary>Called on the flush thread after each flush, and after each attempt that has found the disk full.</summary>
    public Action? SpaceChanged { get; init; }

    /// <summary>For tests: called before each attempt to flush; what it throws happens there.</summary>
    public Action? Failpoint { get; set; }

    /// <summary>For tests: called after each flush, when no suspension waits for it any more.</summary>
    public Action? Flushed { get; set; }

    /// <inheritdoc cref="Store.DurablePosition"/>
    public DurableState Durable
    {
        get
        {
            lock (_gate)
            {
                return _durable;
            }
        }
    }

    /// <summary>The totals and the <see cref="Error"/> of one moment.</summary>
    public (FlushTotals Totals, string? Error) Status
    {
        get
        {
            lock (_gate)
            {
                return (_totals, _error);
            }
        }
    }

    public bool IsFlushing
    {
        get
        {
            lock (_gate)
            {
                return _isFlushing;
            }
        }
    }

    /// <inheritdoc cref="Store.FlushError"/>
    public string? Error => _error;

    /// <inheritdoc cref="Store.WriteRefusal"/>
    public string? WriteRefusal => _error is { } error && ActiveBytes >= _options.WriteBufferBytes / 2 ? error : _reserveRefusal;

    /// <inheritdoc cref="Store.EntryRefusal"/>
    public string? EntryRefusal => _error is { } error && IsPastHardLimit ? error : null;

    /// <inheritdoc cref="Store.BatchMayWait"/>
    public bool BatchMayWait => ActiveBytes >= _bufferSize.Bytes || !HasRoom || IsOverBudget;

    /// <summary>The last flush has left records that nobody can see, and the next ones remove them.</summary>
    public bool HasRemovals => _hasRemovals;

    public bool IsStopping => _isStopping;

    /// <inheritdoc cref="StoreStatus.GuardedFlushes"/>
    public long GuardedFlushes => Interlocked.Read(ref _guardedFlushes);

    /// <inheritdoc cref="StoreStatus.ExpiredKeys"/>
    public long ExpiredKeys => Interlocked.Read(ref _expiredKeys);

    public TimeSpan WritersWaited => new(Interlocked.Read(ref _waitedTicks));

    /// <summary>How soon the writers run out of room, see <see cref="WriteBack.Urgency"/>.</summary>
    public double WritersUrgency => Pace.UrgencyAt(ActiveBytes);

    private long ActiveBytes => _published.Layers.Active.Bytes;

    private bool IsOverBudget => _budget is { } budget && _published.Layers.Active is var active && !budget.Covers(active.Bytes, active.Records);

    private bool IsPastHardLimit => ActiveBytes >= _bufferSize.BytesMax;

    private bool HasRoom => !Pace.IsInDebt && !IsPastHardLimit;

    // Somebody cannot go on until the sealed buffer is flushed, or lookups suffer meanwhile.
    private bool IsFlushNeeded => (_isBatchWaiting && (IsPastHardLimit || IsOverBudget)) || _checkpoints > 0 || _isSuspended || _isStopping || _scope.HasFailed
        || _published.Layers.Active.IsWornOut;

    public void Start() => _thread.Start();

    /// <summary>Flushes for up to <see cref="StoreOptions.StopTime"/>, and waits for the end of the thread.</summary>
    /// <returns>False when it was stopped before.</returns>
    public bool Stop()
    {
        lock (_gate)
        {
            if (_isStopping)
            {
                return false;
            }

            _stopBeganAt = Stopwatch.GetTimestamp();
            _isStopping = true;
            Monitor.PulseAll(_gate);
        }

        _thread.Join();
        return true;
    }

    /// <summary>No batch begins in a buffer that exceeds the budget, also while the flush before it waits for disk space. Any thread.</summary>
    /// <param name="budget">Null: none. The caller sets that when a flush has failed.</param>
    public void Limit(FlushBudget? budget) => _budget = budget;

    /// <inheritdoc cref="Store.RequestFlush"/>
    public void RequestFlush()
    {
        lock (_gate)
        {
            if (!_isSealRequested)
            {
                _isSealRequested = true;
                Monitor.PulseAll(_gate);
            }
        }
    }

    /// <inheritdoc cref="Store.WithoutFlush"/>
    public void WithoutFlush(Action action)
    {
        lock (_attempt)
        {
            action();
        }
    }

    /// <inheritdoc cref="Store.Checkpoint"/>
    public void Checkpoint()
    {
        var target = _published.ReadState().Index;
        lock (_gate)
        {
            while (_durable.Index < target)
            {
                ObjectDisposedException.ThrowIf(_hasEnded, typeof(Store));
                if (_sealedState.Index < target)
                {
                    RequestFlush();
                }

                _checkpoints++;
                Monitor.Wait(_gate);
                _checkpoints--;
                if (_error is { } error)
                {
                    throw new IOException(error);
                }
            }
        }
    }

    /// <summary>A batch has added so many bytes to the active buffer. Under the batch lock, so that a request to seal cannot hit the next buffer.</summary>
    public void NoteBatch(WriteBuffer active, long addedBytes)
    {
        Pace.Charge(addedBytes, active.Bytes);
        if (_bufferSize.IsFull(active.Bytes, isFirst: _sealedAt == 0) || active.IsWornOut)
        {
            RequestFlush();
        }
    }

    /// <summary>Takes the gate, so that no seal comes between the look at the active buffer and the note of its size.</summary>
    public void EndReplay()
    {
        lock (_gate)
        {
            _bufferSize.EndReplay(ActiveBytes);
        }
    }

    /// <summary>Before a batch, and without the batch lock: the seal that makes room needs that lock.</summary>
    public void WaitForRoom()
    {
        if (HasRoom && !IsOverBudget)
        {
            return;
        }

        if (_bufferSize is { IsReplaying: true, MayGrow: true } && _published.Layers.Sealed is not null && IsPastHardLimit)
        {
            // The buffers had grown before the crash.
            _bufferSize.Adapt(ReadAffordableBuffer(), isTooSmall: true);
        }

        lock (_gate)
        {
            _isBatchWaiting = true;
            while (!_hasEnded && !_scope.HasFailed && PlanWait() is > 0 and var milliseconds)
            {
                var began = Stopwatch.GetTimestamp();
                _ = Monitor.Wait(_gate, milliseconds);
                _ = Interlocked.Add(ref _waitedTicks, Stopwatch.GetElapsedTime(began).Ticks);
            }

            _isBatchWaiting = false;
        }
    }

    /// <summary>Waits for the flush in progress, which gives up if it waits for disk space. No other one begins, and nobody else suspends, until the caller
    /// resumes. The caller must not hold the batch lock, which that flush may still need.</summary>
    public void Suspend(CancellationToken cancellation)
    {
        lock (_gate)
        {
            while (_isSuspended)
            {
                WaitAtGate(cancellation);
            }

            _isSuspended = true;
            Monitor.PulseAll(_gate);
            try
            {
                while (_isFlushing || _hasEnded)
                {
                    WaitAtGate(cancellation);
                }
            }
            catch
            {
                Resume();
                throw;
            }
        }
    }

    /// <summary>Ends a suspension after which the disk has the same records as before.</summary>
    public void Resume()
    {
        lock (_gate)
        {
            if (!_isFlushing)
            {
                Pace.End();
            }

            _isSuspended = false;
            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>Ends the suspension of an install, which has replaced all layers by a disk with this state. A flush that was given up is void.</summary>
    public void ResumeWith(DurableState installed)
    {
        lock (_gate)
        {
            _durable = installed;
            _sealedState = installed;
            _error = null;
            _hasRemovals = false;
            _bufferSize.NoteFlushed();
            Resume();
        }
    }

    /// <summary>The greatest size of a buffer for which there is memory and disk space now.</summary>
    public long ReadAffordableBuffer() => _budget is null ? _bufferSize.ReadAffordable(_published.Layers.BufferBytes, _published.ReadDiskStatistics()) : 0;

    /// <summary>Ends the flush in progress after <see cref="StoreOptions.StopTime"/>, or at once after a fatal error. The flush thread.</summary>
    public void ThrowIfStopIsLate()
    {
        if (_scope.HasFailed || (_isStopping && Stopwatch.GetElapsedTime(_stopBeganAt) >= _options.StopTime))
        {
            throw new FlushAbandonedException();
        }
    }

    // Under _gate. Milliseconds; 0: the batch may begin.
    private int PlanWait()
    {
        // With the disk full the flush does not progress. New proposals are refused then, and the few that are
        // already committed are applied over the limit: they are bounded by what the engine has in flight.
        if (IsOverBudget || (IsPastHardLimit && _error is null))
        {
            RequestFlush();
            return LookMilliseconds;
        }

        return _error is null ? Pace.WaitMilliseconds(ActiveBytes) : 0;
    }

    private void WaitAtGate(CancellationToken cancellation)
    {
        ObjectDisposedException.ThrowIf(_hasEnded, typeof(Store));
        cancellation.ThrowIfCancellationRequested();
        _ = Monitor.Wait(_gate, LookMilliseconds);
    }

    // The flush does not rest while somebody waits for its end.
    private double FindUrgency()
    {
        if (_isBatchWaiting || _isStopping || _isSuspended)
        {
            return DiskShare.UrgencyMax;
        }

        return Math.Max(_checkpoints > 0 ? 1 : 0, WritersUrgency);
    }

    private void RunFlushes()
    {
        try
        {
            while (TryGetWork(out var buffer))
            {
                FlushUntilDone(buffer);
            }
        }
        catch (Exception e) when (e is not FlushAbandonedException)
        {
            _options.Fatal(e);
        }
        catch (FlushAbandonedException)
        {
            // Stopping with a full or slow disk: what is not flushed stays in the log.
        }
        finally
        {
            lock (_gate)
            {
                _hasEnded = true;
                _isFlushing = false;
                Monitor.PulseAll(_gate);
            }
        }
    }

    // Waits until there is a buffer to flush, or null and something to remove. False when stopping and everything is flushed.
    private bool TryGetWork(out WriteBuffer? buffer)
    {
        buffer = null;
        while (true)
        {
            bool mustSeal, isDue = false;
            _hasRemovals |= _published.Layers.Disk.Rotten.HasMendable || _size.HasUncountedPrefixes;
            lock (_gate)
            {
                if (!_isSealRequested && !_isStopping && !_hasRemovals)
                {
                    isDue = AwaitTimer();
                }

                // While something is left to remove, no pass waits. A small buffer still does.
                mustSeal = _isSealRequested || _isStopping || !_hasRemovals || Stopwatch.GetElapsedTime(_sealedAt) >= _pause;
                _isSealRequested = false;
                while (_isSuspended)
                {
                    // A swap that has failed never ends.
                    if (_isStopping || _scope.HasFailed)
                    {
                        return false;
                    }

                    _ = Monitor.Wait(_gate, LookMilliseconds);
                }

                _isFlushing = true;
            }

            if (isDue)
            {
                // Writes are too few to fill a buffer.
                _bufferSize.ClearSpares();
            }

            buffer = mustSeal ? TrySeal() : null;
            lock (_gate)
            {
                if (buffer is not null || (_hasRemovals && !_isStopping))
                {
                    return true;
                }

                _isFlushing = false;
                if (_isStopping)
                {
                    return false;
                }

                // Somebody may wait for a checkpoint of entries that changed nothing.
                Monitor.PulseAll(_gate);
            }
        }
    }

    // Under _gate. False: somebody has asked for a flush. An interval without writes ends the pause early.
    private bool AwaitTimer()
    {
        for (var left = _pause; left > TimeSpan.Zero; left -= _options.FlushInterval)
        {
            var bytes = ActiveBytes;
            if (Monitor.Wait(_gate, left < _options.FlushInterval ? left : _options.FlushInterval) || _isSealRequested || _isStopping)
            {
                return false;
            }

            if (ActiveBytes == bytes)
            {
                break;
            }
        }

        return true;
    }

    private WriteBuffer? TrySeal()
    {
        while (!_batchLock.TryEnter(TimeSpan.FromMilliseconds(LookMilliseconds)))
        {
            if (_isStopping)
            {
                // Nobody applies any more, so a batch has failed in the middle. Its writes must not reach the disk.
                return null;
            }
        }

        try
        {
            return Seal();
        }
        finally
        {
            _batchLock.Exit();
        }
    }

    // Under _batchLock.
    private WriteBuffer? Seal()
    {
        if (_batchLock.HasBatchFailed)
        {
            throw new FlushAbandonedException();
        }

        if (_published.Layers.Sealed is { } left)
        {
            // Its flush was given up for a swap that then did not take place.
            return left;
        }

        _sealedAt = Stopwatch.GetTimestamp();
        var active = _published.Layers.Active;
        var state = _published.State;
        var durable = Durable;
        if (state.Index == durable.Index)
        {
            return null;
        }

        var fresh = new WriteBuffer(state.NextCollectionId, state.Sequence, state.Index, _bufferSize.Spill, active.NextExpectedRecords) { Notes = active.Notes };
        _tables.Seal();
        _size.Seal();
        lock (_gate)
        {
            _sealedState = durable with { State = state, EngineState = _published.CopyEngineState() };
            _published.Seal(fresh);
            _isSealRequested = false;
            _bufferSize.NoteSealed(active.Bytes);
            Monitor.PulseAll(_gate);
        }

        return active;
    }

    private void FlushUntilDone(WriteBuffer? buffer)
    {
        if (buffer is not null)
        {
            Hold.Wait(_gate, LookMilliseconds, isNeeded: () => IsFlushNeeded);
            _options.EnsureLogDurable?.Invoke(_sealedState.Index);
        }

        var began = Stopwatch.GetTimestamp();
        while (!TryFlush(buffer))
        {
            SpaceChanged?.Invoke();
            lock (_gate)
            {
                if (_isStopping)
                {
                    throw new FlushAbandonedException();
                }

                Monitor.PulseAll(_gate);
                if (_isSuspended)
                {
                    _isFlushing = false;
                    _isSealRequested = true;
                    return;
                }

                Monitor.Wait(_gate, _options.RetryInterval);
            }
        }

        _replaced.CountOnDisk(_published.Layers.Disk.LastReplacedBytes);
        if (buffer is not null)
        {
            _options.MadeDurable?.Invoke(_sealedState);
        }

        lock (_gate)
        {
            _error = null;
            _isFlushing = false;
            if (buffer is not null)
            {
                _durable = _sealedState;
                _totals = _totals.Add(Stopwatch.GetElapsedTime(began));
                _published.DropSealed();
                _bufferSize.NoteFlushed();
            }

            // A batch that finds these tables free begins with the layers of now, in which nothing is left of them. A swap that waits
            // for this flush brings tables of its own afterwards.
            _tables.Flushed(_tablesInUse);
            Monitor.PulseAll(_gate);
        }

        _size.End();
        SpaceChanged?.Invoke();
        Flushed?.Invoke();
        if (buffer is not null)
        {
            _replaced.Retire(buffer);
            if (_published.Layers.Active.Keys == 0)
            {
                // No write came during the flush.
                _bufferSize.ClearSpares();
            }
        }
    }

    // False when the disk is full: nothing changed, it may be tried again.
    private bool TryFlush(WriteBuffer? buffer)
    {
        try
        {
            _scope.ThrowIfFailed();
            Failpoint?.Invoke();
            using var attempt = _attempt.EnterScope();
            WriteUntilCommitted(buffer);
            return true;
        }
        catch (DiskFullException e)
        {
            lock (_gate)
            {
                _error = e.Message;
                Pace.End();
            }

            return false;
        }
    }

    // A transaction that fails changes nothing.
    private void WriteUntilCommitted(WriteBuffer? buffer)
    {
        while (true)
        {
            try
            {
                if (_reserveRefusal is not null)
                {
                    // The disk's last space may hold the pages of one flush, but not those of two.
                    _published.Layers.Disk.FreeReplacedPages();
                }

                if (_published.Layers.Disk.Rotten.TakeSuspicion())
                {
                    _ = IndexRenewal.TryRun(_published.Layers.Disk, ThrowIfStopIsLate);
                }

                _published.Layers.Disk.Rotten.RestoreName();
                WriteToDisk(buffer);
                return;
            }
            catch (MisnamedRecordException)
            {
                // The next round mends the record first.
            }
            catch (PageFullException)
            {
                // The next transaction is guarded.
            }
            catch (MapFullException)
            {
                _published.Layers.Disk.GrowMap();
            }
            catch (IOException e) when (StoreDamage.Explains(e))
            {
                if (!IndexRenewal.TryRun(_published.Layers.Disk, ThrowIfStopIsLate))
                {
                    throw;
                }
            }
        }
    }

    private void WriteToDisk(WriteBuffer? buffer)
    {
        var sealedState = _sealedState;
        var state = sealedState.State;
        var disk = _published.Layers.Disk;
        var run = new FlushRun(this, _bufferSize, _options, disk, buffer?.Bytes ?? 0);
        disk.UsesExpiryChecksums |= buffer is { UsesExpiryChecksums: true };
        var writer = disk.BeginFlush();
        try
        {
            writer.Urgency = FindUrgency;
            writer.ExpectChanges((buffer?.Records ?? 0) + (_hasRemovals ? FlushPass.RemovalsMax : 0));
            var dueMs = Math.Min(Math.Min(state.ClockMs, ImportClock.After(buffer, writer)), Math.Min(_notes.KeptTimeMs, _notes.DueKeys.KeepFromMs - 1));
            var pass = new FlushPass(disk, writer, _options.Layouts, dueMs, state.Databases, _size.Groups, run.Report)
            {
                BufferBytes = _bufferSize.Bytes,
                Removals = _budget?.Removals ?? FlushPass.RemovalsMax,
            };
            pass.Begin();
            if (buffer is not null)
            {
                pass.Write(buffer);
            }

            var hasRemovals = pass.Clean();
            pass.Sizes.Write(writer, state.Index);
            _tablesInUse = pass.TablesInUse;
            writer.SetState(
                new DiskState
                {
                    AppliedIndex = state.Index,
                    AppliedTerm = state.Term,
                    ClockMs = state.ClockMs,
                    Revision = state.Revision,
                    NextCollectionId = state.NextCollectionId,
                    InstalledIndex = sealedState.InstalledIndex,
                    InstalledTerm = sealedState.InstalledTerm,
                },
                sealedState.EngineState.Span);
            _scope.ThrowIfFailed();
            var isGuarded = writer.Guard.HasFailed;
            writer.Commit();
            disk.Rotten.OnCommitted();
            _ = Interlocked.Add(ref _guardedFlushes, isGuarded ? 1 : 0);
            _size.Flushed(pass.Sizes, hadBuffer: buffer is not null, dueMs);
            _ = Interlocked.Add(ref _expiredKeys, pass.Expired);

            // Only now, because a compaction that waits for the removals then measures the store.
            _hasRemovals = hasRemovals;
        }
        catch
        {
            writer.Abort();
            throw;
        }

        run.End(ActiveBytes);
        if (buffer is not null)
        {
            _pause = FlushTimer.PauseAfter(run.Elapsed, _options.FlushInterval);
        }
    }

    private sealed class FlushAbandonedException : Exception;
}
