using System.Diagnostics;

namespace KvNode;

/// <summary>Tells the log and the background jobs of a node about each other, because they usually share a disk. Any thread.</summary>
public static class DiskShare
{
    /// <summary>Clients wait for the job. See <see cref="Step"/>.</summary>
    public const double UrgencyMax = 2;

    // A job or the log counts as active for so long after its last write.
    private const int ActiveMilliseconds = 100;

    private static readonly PerNode<Uses> OfNode = new();

    /// <summary>A background job writes to the disk, so a sync of the log may take longer than usual.</summary>
    public static bool IsBusy => Environment.TickCount64 < Volatile.Read(ref OfNode.Value.JobActiveUntilMs);

    /// <summary>Clients wait for syncs of the log.</summary>
    public static bool IsLogActive => Environment.TickCount64 < Volatile.Read(ref OfNode.Value.LogActiveUntilMs);

    /// <summary><see cref="EndLogSync"/> follows, also after an error.</summary>
    public static void BeginLogSync()
    {
        Volatile.Write(ref OfNode.Value.LogActiveUntilMs, Environment.TickCount64 + ActiveMilliseconds);
        _ = Interlocked.Increment(ref OfNode.Value.LogSyncsBegun);
    }

    public static void EndLogSync()
    {
        Volatile.Write(ref OfNode.Value.LogActiveUntilMs, Environment.TickCount64 + ActiveMilliseconds);
        _ = Interlocked.Increment(ref OfNode.Value.LogSyncsEnded);
    }

    /// <summary>Runs one short step of a background job, and then leaves the disk to the log for a while.</summary>
    /// <param name="urgency">0: the job takes a third of the disk's time. From 1 on it does not rest. Up to 2 its steps grow.</param>
    public static TResult Step<TState, TResult>(double urgency, TState state, Func<TState, TResult> step)
    {
        const double RestsOfStep = 2;
        const double RestMillisecondsMax = 50;

        Volatile.Write(ref OfNode.Value.JobActiveUntilMs, Environment.TickCount64 + ActiveMilliseconds);
        var began = Stopwatch.GetTimestamp();
        var result = step(state);
        var syncsBefore = Interlocked.Read(ref OfNode.Value.LogSyncsBegun);
        if (IsLogActive)
        {
            var rest = Stopwatch.GetElapsedTime(began).TotalMilliseconds * RestsOfStep * (1 - Math.Clamp(urgency, 0, 1));
            if ((int)Math.Round(Math.Min(rest, RestMillisecondsMax)) is > 0 and var milliseconds)
            {
                Thread.Sleep(milliseconds);
            }
        }

        if (urgency < UrgencyMax)
        {
            WaitForLog(syncsBefore);
        }

        return result;
    }

    /// <summary>A disk takes a step into its cache at once, and the log's next sync pays for it. So the job waits until a sync that began after
    /// the step has ended, or the log is idle. No sync then pays for more than one step of each job.</summary>
    private static void WaitForLog(long syncsBefore)
    {
        const int WaitMillisecondsMax = 200;
        for (var waited = 0; waited < WaitMillisecondsMax; waited++)
        {
            var ended = Interlocked.Read(ref OfNode.Value.LogSyncsEnded);
            if (ended > syncsBefore || ended >= Interlocked.Read(ref OfNode.Value.LogSyncsBegun))
            {
                return;
            }

            Volatile.Write(ref OfNode.Value.JobActiveUntilMs, Environment.TickCount64 + ActiveMilliseconds);
            Thread.Sleep(1);
        }
    }

    private sealed class Uses
    {
        public long LogActiveUntilMs;
        public long JobActiveUntilMs;
        public long LogSyncsBegun;
        public long LogSyncsEnded;
    }
}
