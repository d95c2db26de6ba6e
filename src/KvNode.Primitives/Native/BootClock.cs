using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>A monotonic clock that also counts the time in which the machine is suspended. <c>Stopwatch</c> stands still then.</summary>
public static unsafe class BootClock
{
    private const long NanosecondsPerSecond = TimeSpan.TicksPerSecond * TimeSpan.NanosecondsPerTick;

    private static readonly delegate* unmanaged[SuppressGCTransition]<int, long*, int> GetTimePointer =
        (delegate* unmanaged[SuppressGCTransition]<int, long*, int>)Libc.Export("clock_gettime");

    /// <summary>clock_gettime(2), CLOCK_BOOTTIME. Any thread.</summary>
    public static long Nanoseconds()
    {
        if (Platform.IsPortable)
        {
            return PortableCalls.BootNanoseconds();
        }

        var time = stackalloc long[sizeof_timespec / sizeof(long)];
        if (GetTimePointer(CLOCK_BOOTTIME, time) != 0)
        {
            throw new PlatformNotSupportedException("the kernel refuses to read CLOCK_BOOTTIME");
        }

        return (time[0] * NanosecondsPerSecond) + time[offsetof_timespec__tv_nsec / sizeof(long)];
    }
}
