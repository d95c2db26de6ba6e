using System.Diagnostics;
using KvNode.Native;

namespace KvNode.Storage;

/// <summary>Replayed commands wait for one cold page after the other. Once that has taken long, this preloads the store. The applying thread.</summary>
/// <remarks>Between its batches, that thread waits for the log and for flushes. These waits say nothing about the store: a replay of plain SETs needs
/// none of its pages, and a preload would only take the disk away from the log.</remarks>
internal sealed class ReplayWarmer(StoreOptions options)
{
    // The length of the rest of the replay is not known. Each second of waiting stands for so many reads to come.
    private const double ReadsPerBlockedSecond = 30_000;

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(250);

    // A watch reads the clock of its own thread. At the end of a replay another thread applies, whose clock would show a long wait.
    private ThreadWatch _watch;
    private int _watchedThread;

    private long _batchBeganAt;

    // Since the watch was started.
    private TimeSpan _inBatches;

    private TimeSpan _blocked;
    private bool _isDone;

    /// <summary>The batch has its room in the write buffer.</summary>
    public void BeginBatch(DiskKeyspace disk)
    {
        if (_watchedThread != Environment.CurrentManagedThreadId)
        {
            StartWatch();
        }
        else if (!_isDone && _watch.Elapsed >= LookInterval)
        {
            Look(disk, _watch.Elapsed, _watch.ReadBlocked(), _inBatches);
            StartWatch();
        }

        _batchBeganAt = Stopwatch.GetTimestamp();
    }

    public void EndBatch() => _inBatches += Stopwatch.GetElapsedTime(_batchBeganAt);

    /// <summary>Judges one interval of the replay.</summary>
    /// <param name="blocked">The part of <paramref name="elapsed"/> in which the thread waited for anything but a CPU.</param>
    /// <param name="inBatches">The part in which it applied commands.</param>
    internal void Look(DiskKeyspace disk, TimeSpan elapsed, TimeSpan blocked, TimeSpan inBatches)
    {
        // The kernel tells only the sum of the waits. All time between the batches may have been one of them.
        var blockedByStore = blocked - (elapsed - inBatches);
        if (blockedByStore <= inBatches / 2 || !disk.HasColdPages)
        {
            return;
        }

        _blocked += blockedByStore;
        _isDone = Preload.IsCheaper(disk.FileBytes, _blocked.TotalSeconds * ReadsPerBlockedSecond);
        if (_isDone && Preload.Fits(disk.FileBytes, options))
        {
            Preload.Run(disk, static _ => { });
        }
    }

    private void StartWatch()
    {
        _watch = ThreadWatch.Start();
        _watchedThread = Environment.CurrentManagedThreadId;
        _inBatches = TimeSpan.Zero;
    }
}
