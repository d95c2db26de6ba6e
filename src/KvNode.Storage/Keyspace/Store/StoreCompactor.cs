using System.Diagnostics;

namespace KvNode.Storage;

/// <summary>Starts and stops the compactions of a store, one at a time, and knows how far they are. Any thread.</summary>
/// <remarks>Each compaction has a thread of its own, which runs a <see cref="CompactionRun"/>.</remarks>
public sealed class StoreCompactor
{
    private readonly Store _store;
    private readonly Lock _lock = new();
    private volatile CompactionStatus _status = new();
    private CompactionRun? _run;
    private Thread? _thread;
    private bool _isClosed;
    private long _peakDataBytes;

    internal StoreCompactor(Store store) => _store = store;

    public CompactionStatus Status => _status;

    /// <summary>Told of each new <see cref="Status"/>, on the compaction's thread.</summary>
    public Action<CompactionStatus>? Changed { get; set; }

    /// <summary>For tests: called before each step, on the compaction's thread; what it throws happens there.</summary>
    internal Action<CompactionStep>? Failpoint { get; set; }

    /// <summary>For tests: another source of the disk's free bytes.</summary>
    internal Func<long>? FreeBytesOverride { get; set; }

    internal long FreeBytes => FreeBytesOverride?.Invoke() ?? _store.Files.Drive.FreeBytes;

    /// <summary>Deletions are on their way into the file, as right after a FLUSHALL on a full disk. The run looks for its room when they have arrived.</summary>
    /// <remarks>A flush reports its removals before its index, so this reads them in the other order.</remarks>
    private bool IsShrinking => (_store.AppliedIndex > _store.DurableIndex && _store.Reserve.Bytes > FreeBytes / 2) || _store.Flusher.HasRemovals;

    /// <summary>Why no compaction can run at this moment; null: one can. Changes nothing.</summary>
    public string? FindObstacle()
    {
        lock (_lock)
        {
            return FindRefusal() ?? FindLackOfRoom();
        }
    }

    /// <summary>Begins a compaction in the background.</summary>
    /// <returns>Null, or why none begins.</returns>
    public string? Start()
    {
        lock (_lock)
        {
            if (FindRefusal() is { } refusal)
            {
                return refusal;
            }

            if (!IsShrinking && FindLackOfRoom() is { } lack)
            {
                // Deletions that are still in the write buffer lower the need of the next attempt.
                _store.RequestFlush();
                return lack;
            }

            var run = new CompactionRun(_store, Report) { Failpoint = Failpoint };
            _run = run;
            _status = _status with { Phase = CompactionPhase.Preparing, OldFileBytes = _store.Disk.FileBytes };
            _thread = NodeWork.NewThread("kv-compact", () => Run(run));
            _thread.Start();
            return null;
        }
    }

    /// <summary>Makes the running compaction delete its copy and end. Does not wait for that.</summary>
    /// <param name="reason">Becomes <see cref="CompactionStatus.LastError"/>.</param>
    /// <returns>Null, or why there is nothing to cancel.</returns>
    public string? Cancel(string reason)
    {
        lock (_lock)
        {
            return _run is null ? "no compaction is in progress"
                : _run.TryCancel(reason) ? null
                : "the compacted file is the store already, and the node is freeing the old one";
        }
    }

    /// <summary>The greatest <see cref="Store.CompactedBytes"/> after a flush or an install since the last call; 0: there was none. One flush can follow another
    /// within milliseconds, so a caller that only samples the size may never see the data that the second one deletes.</summary>
    public long TakePeakDataBytes() => Interlocked.Exchange(ref _peakDataBytes, 0);

    /// <summary>A flush or an install has ended. The two exclude each other.</summary>
    internal void NoteDataSize()
    {
        try
        {
            var bytes = _store.CompactedBytes;
            if (bytes > Volatile.Read(ref _peakDataBytes))
            {
                Volatile.Write(ref _peakDataBytes, bytes);
            }
        }
        catch (IOException)
        {
            // A failing disk is the next flush's to report.
        }
    }

    /// <returns>Null when the disk has room for the copy.</returns>
    internal string? FindLackOfRoom()
    {
        var (needed, free) = (_store.CompactedBytes + CompactionRun.ReserveBytesOf(_store), FreeBytes);
        return free < needed ? $"not enough disk space: the compaction needs {needed} bytes, and {free} are free" : null;
    }

    /// <summary>Cancels the running compaction and waits for its thread. No other one begins.</summary>
    internal void Close()
    {
        Thread? thread;
        lock (_lock)
        {
            _isClosed = true;
            _run?.Close();
            thread = _thread;
        }

        thread?.Join();
    }

    private string? FindRefusal() =>
        _isClosed ? CompactionRun.Stopping
        : _run is not null ? "a compaction is in progress already"
        : _store.Files.IsInstalling ? CompactionRun.Installing
        : _store.Disk.IsLinked ? "the store's file is a symbolic link, which the new file would replace: link its folder instead"
        : null;

    private void Run(CompactionRun run)
    {
        var began = Stopwatch.GetTimestamp();
        Changed?.Invoke(_status);
        var (outcome, error) = run.Run();
        var status = new CompactionStatus
        {
            OldFileBytes = _status.OldFileBytes,
            NewFileBytes = outcome == CompactionOutcome.Done ? run.CopyFileBytes : 0,
            LastOutcome = outcome,
            LastError = error,
            LastDuration = Stopwatch.GetElapsedTime(began),
        };

        // Before another compaction can begin and report.
        Changed?.Invoke(status);
        lock (_lock)
        {
            _status = status;
            _run = null;
            run.Dispose();
        }
    }

    private void Report(CompactionPhase phase, ByteProgress progress)
    {
        _status = _status with { Phase = phase, Progress = progress };
        Changed?.Invoke(_status);
    }
}
