using System.Diagnostics;
using KvNode.Native;
using Microsoft.Win32.SafeHandles;

namespace KvNode;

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

    private readonly StepSize _size = new();
    private long _dirtyBytes;
    private bool? _isOnOverlay;
    private TimeSpan _lastStep;

    /// <inheritdoc cref="DiskShare.Step" path="/param[@name='urgency']"/>
    public double Urgency { get; set; }

    /// <summary>The next step should cost this disk so many requests.</summary>
    public int StepRequests => _size.RequestsAt(DiskShare.IsLogActive ? Urgency : DiskShare.UrgencyMax);

    /// <summary>The same for a job that writes in order.</summary>
    public long StepBytes => Math.Min(StepBytesAt(Urgency), (long)StepRequests * StepSize.RequestBytes);

    /// <summary>No step is larger, however fast the disk takes it: a disk with a cache lets the log's next sync pay.</summary>
    public static long StepBytesAt(double urgency) =>
        (long)double.Lerp(StepBytesBesideLog, StepBytesAlone, DiskShare.IsLogActive ? Math.Pow(Math.Clamp(urgency - 1, 0, 1), 2) / 2 : 1);

    /// <summary>The job has appended so many more bytes to the file.</summary>
    /// <returns>True after a step: the file has no dirty pages.</returns>
    /// <exception cref="SyncFailedException">As for <see cref="Step()"/>.</exception>
    public bool Wrote(long bytes)
    {
        _dirtyBytes += bytes;
        if (_dirtyBytes < StepBytes)
        {
            return false;
        }

        _ = Step(StepSize.CostOf(requests: 1, _dirtyBytes));
        return true;
    }

    /// <summary>As <see cref="Step()"/>, and learns the disk's speed from it.</summary>
    /// <param name="requests">See <see cref="StepSize.CostOf"/>.</param>
    /// <returns>The disk's time, without the rest that followed.</returns>
    public TimeSpan Step(long requests)
    {
        Step();
        _size.Add(requests, _lastStep);
        return _lastStep;
    }

    /// <summary>Writes the file's dirty pages now.</summary>
    /// <exception cref="SyncFailedException">The disk lost a write. The final sync of this handle would not report it again.</exception>
    public void Step()
    {
        _dirtyBytes = 0;

        // Other errors say that this file or kernel lacks the call.
        if (DiskShare.Step(Urgency, this, static job => job.WriteDirtyPages()) is (Linux.EIO or Linux.ENOSPC or Linux.EDQUOT) and var error)
        {
            throw new SyncFailedException("sync_file_range", Name, error);
        }
    }

    private string Name => new FileInfo($"/proc/self/fd/{file.DangerousGetHandle()}").LinkTarget ?? "a file";

    private int WriteDirtyPages()
    {
        var began = Stopwatch.GetTimestamp();
        var error = PageCache.WriteDirtyPages(file);

        // An overlay's file has no pages of its own, so that call finds nothing to write, and succeeds. The overlay passes only a sync on to the real file.
        if (error == 0 && (_isOnOverlay ??= FileSystemStatus.Of(file).IsOverlay))
        {
            Libc.SyncData(file, Name);
        }

        _lastStep = Stopwatch.GetElapsedTime(began);
        return error;
    }
}
