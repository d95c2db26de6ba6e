using System.Diagnostics;
using System.Globalization;

namespace KvNode.Native;

/// <summary>A stopwatch that also tells how long its thread was blocked, as by a disk. Only the thread that started it may ask for that.</summary>
public readonly struct ThreadWatch
{
    private readonly long _beganAt;
    private readonly TimeSpan _runnableBefore;

    private ThreadWatch(long beganAt, TimeSpan runnableBefore) => (_beganAt, _runnableBefore) = (beganAt, runnableBefore);

    public TimeSpan Elapsed => Stopwatch.GetElapsedTime(_beganAt);

    public static ThreadWatch Start() => new(Stopwatch.GetTimestamp(), ReadRunnable());

    /// <summary>The time in which the thread has neither run nor waited for a CPU. All time, if the kernel does not tell.</summary>
    public TimeSpan ReadBlocked() => Elapsed - (ReadRunnable() - _runnableBefore);

    private static TimeSpan ReadRunnable()
    {
        try
        {
            // Nanoseconds on a CPU, nanoseconds in a run queue, time slices.
            const string Statistics = "/proc/thread-self/schedstat";
            var fields = Platform.HasProcFiles && File.Exists(Statistics) ? File.ReadAllText(Statistics).Split(' ') : [];
            return fields is [var running, var queued, ..] ? Parse(running) + Parse(queued) : TimeSpan.Zero;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or FormatException)
        {
            return TimeSpan.Zero;
        }
    }

    private static TimeSpan Parse(string nanoseconds) => new(long.Parse(nanoseconds, CultureInfo.InvariantCulture) / TimeSpan.NanosecondsPerTick);
}
