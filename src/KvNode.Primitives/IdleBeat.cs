namespace KvNode;

/// <summary>Lets the loops that look at something about once a second all wake at the same moment.</summary>
/// <remarks>A timer that fires wakes the timers' thread and several threads of the pool. Timers that fire together share these wake-ups.</remarks>
public static class IdleBeat
{
    private const int BeatMilliseconds = 1000;

    /// <summary>The pause until the whole second of the monotonic clock that is nearest to the end of this one.</summary>
    /// <param name="pause">At least a second.</param>
    public static TimeSpan Round(TimeSpan pause)
    {
        var nowMs = Environment.TickCount64;
        var endMs = nowMs + (long)pause.TotalMilliseconds + (BeatMilliseconds / 2);
        return TimeSpan.FromMilliseconds(endMs - (endMs % BeatMilliseconds) - nowMs);
    }
}
