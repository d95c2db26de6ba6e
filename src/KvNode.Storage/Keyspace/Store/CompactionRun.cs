using System.Diagnostics;

namespace KvNode.Storage;

/// <summary>The steps of a compaction, in order. <see cref="Copy"/> and <see cref="ApplyChanges"/> repeat.</summary>
internal enum CompactionStep
{
    Prepare,
    Copy,
    ApplyChanges,
    PauseFlushes,
    Finish,
    Swap,
}

/// <summary>One compaction: it copies the store into a new file while flushes go on, and swaps the files between two flushes.</summary>
/// <remarks><see cref="Run"/> takes a thread for all that time. Any thread may cancel.</remarks>
internal sealed class CompactionRun : IDisposable
{
    public const string Stopping = "the node is stopping";
    public const string Installing = "the node is installing a snapshot";

    // A flush that waits for the compaction goes on after each step, so steps are short.
    private const long StepBytesMax = 4L << 20;
    private const long OwnReserveBytes = 16L << 20;
    private const long MapBytesFloor = 1L << 30;
    private const int PollMilliseconds = 10;

    // For each byte that a flush changed, the copy advances by two. So it reaches the end however fast the store grows.
    private const int BytesCopiedPerChanged = 2;

    // The wait for removals ends after so many flushes that added records: steady writes may never let them end.
    private const int GrowingFlushesMax = 16;

    // The last flush and the copying of its changes share the room in the next write buffer.
    private const double LastFlushShare = 0.5;

    private readonly Store _store;
    private readonly Flusher _flusher;
    private readonly Action<CompactionPhase, ByteProgress> _report;
    private readonly DiskKeyspace _source;
    private readonly ChangeBacklog _backlog;
    private readonly long _stepBytes;
    private readonly CancellationTokenSource _cancellation = new();
    private readonly CancellationTokenSource _closing = new();

    // Guards the next two.
    private readonly Lock _lock = new();
    private string? _cancelReason;
    private bool _isSwapDecided;

    private DiskKeyspace? _target;
    private long _owedBytes;
    private long _copyBeganAt;
    private ByteProgress _progress;

    // The backlog when flushes were suspended; 0 before that.
    private long _lastChangesBytes;

    /// <param name="report">Called after each step, on the running thread.</param>
    public CompactionRun(Store store, Action<CompactionPhase, ByteProgress> report)
    {
        _store = store;
        _flusher = store.Flusher;
        _report = report;
        _source = store.Disk;
        _backlog = new ChangeBacklog(store.Files.CompactionFolder, store.WriteBufferBytes);
        _stepBytes = Math.Min(StepBytesMax, store.WriteBufferBytes / 4);
    }

    /// <inheritdoc cref="StoreCompactor.Failpoint"/>
    public Action<CompactionStep>? Failpoint { get; init; }

    /// <summary>The length of the finished copy.</summary>
    public long CopyFileBytes { get; private set; }

    /// <summary>The compaction leaves so much of the disk to the flushes and the log, and for its own next step.</summary>
    /// <remarks>Flushes that the <see cref="DiskReserve"/> limits need less, and a nearly full disk has no more.</remarks>
    public static long ReserveBytesOf(Store store)
    {
        var usualBytes = (2 * store.WriteBufferBytes) + OwnReserveBytes;
        return store.Reserve.LimitsFlushes ? Math.Min(usualBytes, store.Reserve.Bytes / 4) : usualBytes;
    }

    /// <returns>False when it is too late.</returns>
    public bool TryCancel(string reason)
    {
        lock (_lock)
        {
            if (!_isSwapDecided)
            {
                _cancelReason ??= reason;
                _cancellation.Cancel();
            }

            return !_isSwapDecided;
        }
    }

    /// <summary>The store is being closed: cancels if it can, and ends each wait.</summary>
    public void Close()
    {
        _ = TryCancel(Stopping);
        _closing.Cancel();
    }

    /// <summary>Returns when the space of the old file, or of the copy, is free.</summary>
    public (CompactionOutcome Outcome, string? Error) Run()
    {
        try
        {
            var oldFileFreed = Compact();
            DeleteFolder();
            AwaitFreeing(oldFileFreed);
            return (CompactionOutcome.Done, null);
        }
        catch (Exception e)
        {
            // The store has not changed, or Fatal was told. Even a failed sync has hurt only the copy.
            var reason = Volatile.Read(ref _cancelReason);

            // The copy is still open, so deleting its name does not free all of it at once.
            DeleteFolder();
            if (_target is not null && _target != _store.Disk)
            {
                AwaitFreeing(_store.Retire(_target));
            }

            return reason is null ? (CompactionOutcome.Failed, e.Message) : (CompactionOutcome.Cancelled, reason);
        }
    }

    public void Dispose()
    {
        _backlog.Dispose();
        _cancellation.Dispose();
        _closing.Dispose();
    }

    /// <returns>Ends when the old file is freed.</returns>
    private Task Compact()
    {
        Step(CompactionStep.Prepare);
        _store.Files.DeleteCompactionFolder();
        AwaitDeletions();
        if (_store.Compactor.FindLackOfRoom() is { } lack)
        {
            throw new IOException(lack);
        }

        _target = DiskKeyspace.Open(
            _store.Files.CompactionFolder, _source.Options with { MapBytesFloor = Math.Min(_source.Options.MapBytes, MapBytesFloor) });
        _source.Watcher = _backlog;
        try
        {
            // A flush that began without the watcher must end before the copy reads anything.
            while (_flusher.IsFlushing && _backlog.Begun == 0)
            {
                WaitAMoment();
            }

            var copy = new KeyspaceCopy(_source, _target, _stepBytes, _cancellation.Token) { Urgency = FindUrgency };
            CopyAll(copy);
            CatchUp(copy);
            return Swap(copy);
        }
        finally
        {
            _source.Watcher = null;
            _flusher.RoomShare = 1;
            _backlog.Dispose();
        }
    }

    /// <summary>Waits until the flush thread has removed what clients deleted. The copy would otherwise get these records, and then holes.</summary>
    private void AwaitDeletions()
    {
        var index = _store.AppliedIndex;
        var records = long.MaxValue;
        var growingFlushes = 0;
        _store.RequestFlush();
        while (_store.DurableIndex < index || (_flusher.HasRemovals && growingFlushes < GrowingFlushesMax))
        {
            WaitAMoment();
            var before = records;
            records = _source.Statistics().Records;
            growingFlushes += records > before ? 1 : 0;
        }
    }

    private void CopyAll(KeyspaceCopy copy)
    {
        _copyBeganAt = Stopwatch.GetTimestamp();
        while (!copy.IsComplete)
        {
            if (!TryApplyOldest(copy))
            {
                CopyStep(copy);
            }
        }
    }

    /// <summary>Applies the changes of all flushes that let the writers fill a whole buffer meanwhile. Later flushes leave room.</summary>
    private void CatchUp(KeyspaceCopy copy)
    {
        _flusher.RoomShare = LastFlushShare;
        var flush = _backlog.Begun;
        while (_backlog.HasChangesUpTo(flush))
        {
            if (!TryApplyOldest(copy))
            {
                WaitAMoment();
            }
        }
    }

    private Task Swap(KeyspaceCopy copy)
    {
        Step(CompactionStep.PauseFlushes);
        _backlog.LiftBound();
        _flusher.Suspend(_cancellation.Token);
        try
        {
            _lastChangesBytes = _backlog.Bytes;
            if (_lastChangesBytes > 0)
            {
                // The rest of the writers' room must last until the flushes resume.
                _flusher.Pace.Begin(sealedBytes: 0);
            }

            while (TryApplyOldest(copy))
            {
                // Clients write to the buffer meanwhile.
            }

            Step(CompactionStep.Finish);
            copy.Finish();
            CopyFileBytes = _target!.FileBytes;
            Step(CompactionStep.Swap);
            lock (_lock)
            {
                _cancellation.Token.ThrowIfCancellationRequested();
                _isSwapDecided = true;
            }
        }
        catch
        {
            _flusher.Resume();
            throw;
        }

        return _store.SwapCompacted(_target, _closing.Token);
    }

    private void CopyStep(KeyspaceCopy copy)
    {
        Step(CompactionStep.Copy);
        copy.CopyStep();
        _owedBytes = Math.Max(0, _owedBytes - _stepBytes);
        Report(copy);
    }

    private bool TryApplyOldest(KeyspaceCopy copy)
    {
        if (!_backlog.TryPeek(out var changes))
        {
            return false;
        }

        foreach (var block in changes.ReadBlocks())
        {
            if (_lastChangesBytes > 0)
            {
                _flusher.Pace.Report(1 - ((double)_backlog.Bytes / _lastChangesBytes));
            }

            Step(CompactionStep.ApplyChanges);
            copy.Apply(block.Keys.Span);
            Report(copy);
            _owedBytes += Math.Max(BytesCopiedPerChanged * block.Bytes, _stepBytes / ChangeBacklog.FlushesMax);
            while (_owedBytes >= _stepBytes && !copy.IsComplete)
            {
                CopyStep(copy);
            }

            _backlog.WorkOff(block);
        }

        _backlog.RemoveOldest();
        return true;
    }

    private double FindUrgency() => _lastChangesBytes > 0 ? _flusher.WritersUrgency : _backlog.Pressure;

    private void WaitAMoment()
    {
        _ = _cancellation.Token.WaitHandle.WaitOne(PollMilliseconds);
        _cancellation.Token.ThrowIfCancellationRequested();
        if (_store.Status.FlushError is { } error)
        {
            throw new IOException(error);
        }
    }

    private void DeleteFolder()
    {
        try
        {
            _store.Files.DeleteCompactionFolder();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next compaction will say so, and the next start.
        }
    }

    // Closing the store waits for the rest.
    private void AwaitFreeing(Task freed)
    {
        _report(CompactionPhase.Freeing, _progress);
        _ = WaitHandle.WaitAny([((IAsyncResult)freed).AsyncWaitHandle, _closing.Token.WaitHandle]);
    }

    private void Step(CompactionStep step)
    {
        Failpoint?.Invoke(step);
        _cancellation.Token.ThrowIfCancellationRequested();
        var (free, reserve) = (_store.Compactor.FreeBytes, ReserveBytesOf(_store));
        if (free < reserve)
        {
            throw new IOException($"the disk is nearly full: {free} bytes are free, and the node's writes need {reserve}");
        }
    }

    private void Report(KeyspaceCopy copy)
    {
        var (copied, total) = copy.Measure();
        _progress = ByteProgress.After(Stopwatch.GetElapsedTime(_copyBeganAt), copied, total);
        _report(copy.IsComplete ? CompactionPhase.Swapping : CompactionPhase.Copying, _progress);
    }
}
