using System.Diagnostics;
using KvNode.Native;
using Microsoft.Win32.SafeHandles;

namespace KvNode;

/// <summary>Tells the log and the background jobs of a process about each other, because they usually share a disk. Any thread.</summary>
public static class DiskShare
{
    /// <summary>Clients wait for the job. See <see cref="Step"/>.</summary>
    public const double UrgencyMax = 2;

    // A job or the log counts as active for so long after its last write.
    private const int ActiveMilliseconds = 100;

    private static long s_logActiveUntilMs;
    private static long s_jobActiveUntilMs;
    private static long s_logSyncsBegun;
    private static long s_logSyncsEnded;

    /// <summary>A background job writes to the disk, so a sync of the log may take longer than usual.</summary>
    public static bool IsBusy => Environment.TickCount64 < Volatile.Read(ref s_jobActiveUntilMs);

    /// <summary>Clients wait for syncs of the log.</summary>
    public static bool IsLogActive => Environment.TickCount64 < Volatile.Read(ref s_logActiveUntilMs);

    /// <summary><see cref="EndLogSync"/> follows, also after an error.</summary>
    public static void BeginLogSync()
    {
        Volatile.Write(ref s_logActiveUntilMs, Environment.TickCount64 + ActiveMilliseconds);
        _ = Interlocked.Increment(ref s_logSyncsBegun);
    }

    public static void EndLogSync()
    {
        Volatile.Write(ref s_logActiveUntilMs, Environment.TickCount64 + ActiveMilliseconds);
        _ = Interlocked.Increment(ref s_logSyncsEnded);
    }

    /// <summary>Runs one short step of a background job, and then leaves the disk to the log for a while.</summary>
    /// <param name="urgency">0: the job takes a third of the disk's time. From 1 on it does not rest. Up to 2 its steps grow.</param>
    public static TResult Step<TState, TResult>(double urgency, TState state, Func<TState, TResult> step)
    {
        const double RestsOfStep = 2;
        const double RestMillisecondsMax = 50;

        Volatile.Write(ref s_jobActiveUntilMs, Environment.TickCount64 + ActiveMilliseconds);
        var began = Stopwatch.GetTimestamp();
        var result = step(state);
        var syncsBefore = Interlocked.Read(ref s_logSyncsBegun);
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
            var ended = Interlocked.Read(ref s_logSyncsEnded);
            if (ended > syncsBefore || ended >= Interlocked.Read(ref s_logSyncsBegun))
            {
                return;
            }

            Volatile.Write(ref s_jobActiveUntilMs, Environment.TickCount64 + ActiveMilliseconds);
            Thread.Sleep(1);
        }
    }
}

/// <summary>
/// Brings what a background job writes to the disk in small steps. The kernel would gather hundreds of megabytes and write them at once, and
/// the log's next sync would wait behind them.
/// </summary>
/// <remarks>One thread at a time, and one that may block. The job still syncs its file at the end.</remarks>
/// <param name="file">Stays the caller's.</param>
public sealed class WriteBack(SafeFileHandle file)
{
    private const long StepBytesBesideLog = 512 << 10;

    // Larger steps use the disk better. The most urgent job takes half of this beside the log, too.
    private const long StepBytesAlone = 8 << 20;

    private long _dirtyBytes;

    /// <inheritdoc cref="DiskShare.Step" path="/param[@name='urgency']"/>
    public double Urgency { get; set; }

    /// <summary>A step follows after so many bytes.</summary>
    public static long StepBytesAt(double urgency) =>
        (long)double.Lerp(StepBytesBesideLog, StepBytesAlone, DiskShare.IsLogActive ? Math.Pow(Math.Clamp(urgency - 1, 0, 1), 2) / 2 : 1);

    /// <summary>The job has written so many more bytes to the file.</summary>
    /// <returns>True after a step: the file has no dirty pages.</returns>
    /// <exception cref="SyncFailedException">As for <see cref="Step"/>.</exception>
    public bool Wrote(long bytes)
    {
        _dirtyBytes += bytes;
        if (_dirtyBytes < StepBytesAt(Urgency))
        {
            return false;
        }

        Step();
        return true;
    }

    /// <summary>Writes the file's dirty pages now.</summary>
    /// <exception cref="SyncFailedException">The disk lost a write. The final sync of this handle would not report it again.</exception>
    public void Step()
    {
        _dirtyBytes = 0;

        // Other errors say that this file or kernel lacks the call.
        if (DiskShare.Step(Urgency, file, PageCache.WriteDirtyPages) is (Linux.EIO or Linux.ENOSPC or Linux.EDQUOT) and var error)
        {
            throw new SyncFailedException("sync_file_range", Name, error);
        }
    }

    private string Name => new FileInfo($"/proc/self/fd/{file.DangerousGetHandle()}").LinkTarget ?? "a file";
}
