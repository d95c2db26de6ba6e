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
/// <param name="report">Called after each step, on the running thread.</param>
internal sealed class CompactionRun(Store store, Action<CompactionPhase, CompactionProgress> report) : IDisposable
{
    public const string Stopping = "the node is stopping";
    public const string Installing = "the node is installing a snapshot";

    private const long StepBytesMax = 16L << 20;
    private const long MapBytesFloor = 1L << 30;
    private const int PollMilliseconds = 10;

    // For each byte that a flush changed, the copy advances by two. So it reaches the end however fast the store grows.
    private const int BytesCopiedPerChanged = 2;

    // The wait for removals ends after so many flushes that added records: steady writes may never let them end.
    private const int GrowingFlushesMax = 16;

    private readonly CancellationTokenSource _cancellation = new();
    private readonly CancellationTokenSource _closing = new();
    private readonly Lock _lock = new();
    private readonly DiskKeyspace _source = store.Disk;
    private readonly long _stepBytes = Math.Min(StepBytesMax, store.WriteBufferBytes / 4);
    private string? _cancelReason;
    private bool _isSwapDecided;
    private DiskKeyspace? _target;
    private long _copyBeganAt;
    private CompactionProgress _progress;

    /// <inheritdoc cref="StoreCompactor.Failpoint"/>
    public Action<CompactionStep>? Failpoint { get; init; }

    /// <inheritdoc cref="StoreCompactor.FreeBytesOverride"/>
    public Func<long>? FreeBytesOverride { get; init; }

    /// <summary>The length of the finished copy.</summary>
    public long CopyFileBytes { get; private set; }

    /// <summary>The compaction leaves so much of the disk to the flushes and the log, and for its own next step.</summary>
    private long ReserveBytes => (2 * store.WriteBufferBytes) + StepBytesMax;

    private long FreeBytes => FreeBytesOverride?.Invoke() ?? new DriveInfo(Path.GetDirectoryName(store.CompactionFolder)!).AvailableFreeSpace;

    /// <returns>Null when the disk has room for the copy.</returns>
    public string? FindLackOfRoom()
    {
        var (needed, free) = (store.LiveBytes + ReserveBytes, FreeBytes);
        return free < needed ? $"not enough disk space: the compaction needs {needed} bytes, and {free} are free" : null;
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
            if (_target is not null && _target != store.Disk)
            {
                AwaitFreeing(store.Retire(_target));
            }

            return reason is null ? (CompactionOutcome.Failed, e.Message) : (CompactionOutcome.Cancelled, reason);
        }
    }

    public void Dispose()
    {
        _cancellation.Dispose();
        _closing.Dispose();
    }

    /// <returns>Ends when the old file is freed.</returns>
    private Task Compact()
    {
        Step(CompactionStep.Prepare);
        store.DeleteCompactionFolder();
        AwaitDeletions();
        _target = DiskKeyspace.Open(
            store.CompactionFolder, _source.Options with { MapBytesFloor = Math.Min(_source.Options.MapBytes, MapBytesFloor) });
        using var backlog = new ChangeBacklog(store.CompactionFolder, 2 * store.WriteBufferBytes);
        _source.Watcher = backlog;
        try
        {
            // A flush that began without the watcher must end before the copy reads anything.
            store.PauseFlushing(_cancellation.Token);
            store.ResumeFlushing();

            var copy = new KeyspaceCopy(_source, _target, _stepBytes, _cancellation.Token);
            CopyAll(copy, backlog);
            CatchUp(copy, backlog);
            return Swap(copy, backlog);
        }
        finally
        {
            _source.Watcher = null;
        }
    }

    /// <summary>Waits until the flush thread has removed what clients deleted. The copy would otherwise get these records, and then holes.</summary>
    private void AwaitDeletions()
    {
        var index = store.AppliedIndex;
        var records = long.MaxValue;
        var growingFlushes = 0;
        store.RequestFlush();
        while (store.DurableIndex < index || (store.HasRemovals && growingFlushes < GrowingFlushesMax))
        {
            _ = _cancellation.Token.WaitHandle.WaitOne(PollMilliseconds);
            _cancellation.Token.ThrowIfCancellationRequested();
            if (store.Status.FlushError is { } error)
            {
                throw new IOException(error);
            }

            var before = records;
            records = _source.Statistics().Records;
            growingFlushes += records > before ? 1 : 0;
        }
    }

    private void CopyAll(KeyspaceCopy copy, ChangeBacklog backlog)
    {
        _copyBeganAt = Stopwatch.GetTimestamp();
        var owedBytes = 0L;
        while (!copy.IsComplete)
        {
            if (owedBytes < _stepBytes && backlog.TryPeek(out var changes))
            {
                owedBytes += Math.Max(BytesCopiedPerChanged * changes.Bytes, _stepBytes / ChangeBacklog.FlushesMax);
                _ = TryApplyOldest(copy, backlog, CompactionPhase.Copying);
                continue;
            }

            Step(CompactionStep.Copy);
            copy.CopyStep();
            owedBytes = Math.Max(0, owedBytes - _stepBytes);
            Report(copy, CompactionPhase.Copying);
        }
    }

    /// <summary>Applies changes as long as the backlog shrinks, so that little is left for the time without flushes.</summary>
    private void CatchUp(KeyspaceCopy copy, ChangeBacklog backlog)
    {
        var before = long.MaxValue;
        while (backlog.Bytes < before)
        {
            before = backlog.Bytes;
            _ = TryApplyOldest(copy, backlog, CompactionPhase.Swapping);
        }
    }

    private Task Swap(KeyspaceCopy copy, ChangeBacklog backlog)
    {
        Report(copy, CompactionPhase.Swapping);
        Step(CompactionStep.PauseFlushes);
        backlog.LiftBound();
        store.PauseFlushing(_cancellation.Token);
        try
        {
            while (TryApplyOldest(copy, backlog, CompactionPhase.Swapping))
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
            store.ResumeFlushing();
            throw;
        }

        return store.SwapCompacted(_target!, _closing.Token);
    }

    private void DeleteFolder()
    {
        try
        {
            store.DeleteCompactionFolder();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next compaction will say so, and the next start.
        }
    }

    // Closing the store waits for the rest.
    private void AwaitFreeing(Task freed)
    {
        report(CompactionPhase.Freeing, _progress);
        _ = WaitHandle.WaitAny([((IAsyncResult)freed).AsyncWaitHandle, _closing.Token.WaitHandle]);
    }

    private bool TryApplyOldest(KeyspaceCopy copy, ChangeBacklog backlog, CompactionPhase phase)
    {
        if (!backlog.TryPeek(out var changes))
        {
            return false;
        }

        foreach (var block in changes.ReadBlocks())
        {
            Step(CompactionStep.ApplyChanges);
            copy.Apply(block);
            Report(copy, phase);
        }

        backlog.RemoveOldest();
        return true;
    }

    private void Step(CompactionStep step)
    {
        Failpoint?.Invoke(step);
        _cancellation.Token.ThrowIfCancellationRequested();
        if (FreeBytes is var free && free < ReserveBytes)
        {
            throw new IOException($"the disk is nearly full: {free} bytes are free, and the node's writes need {ReserveBytes}");
        }
    }

    private void Report(KeyspaceCopy copy, CompactionPhase phase)
    {
        var (copied, total) = copy.Measure();
        var left = copied == 0 ? (TimeSpan?)null : Stopwatch.GetElapsedTime(_copyBeganAt) * ((double)(total - copied) / copied);
        _progress = new CompactionProgress(copied, total, left);
        report(phase, _progress);
    }
}
