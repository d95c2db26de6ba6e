using System.Diagnostics;

namespace KvNode.Raft.Wal;

/// <summary>Counts and times the syncs of a log. One thread at a time adds, and any may read.</summary>
internal sealed class SyncTimes
{
    private long _count;
    private long _ticks;
    private long _ticksMax;
    private long _ticksUsual;

    public long Count => Volatile.Read(ref _count);

    public long Microseconds => MicrosecondsOf(Volatile.Read(ref _ticks));

    public long MicrosecondsMax => MicrosecondsOf(Volatile.Read(ref _ticksMax));

    /// <summary>How long a sync usually takes now: about half of the last ones took less. A few slow ones do not move it much.</summary>
    public long UsualMicroseconds => MicrosecondsOf(Volatile.Read(ref _ticksUsual));

    public void Add(long ticks)
    {
        Volatile.Write(ref _count, _count + 1);
        Volatile.Write(ref _ticks, _ticks + ticks);
        Volatile.Write(ref _ticksMax, Math.Max(_ticksMax, ticks));
        Volatile.Write(ref _ticksUsual, TowardsMedian(_ticksUsual, ticks));
    }

    /// <summary>Each value moves the estimate by the same part, up or down, so the estimate rests where both are as frequent.</summary>
    private static long TowardsMedian(long estimate, long value)
    {
        var step = (estimate / 16) + 1;
        return estimate == 0 ? value
            : value > estimate ? Math.Min(value, estimate + step)
            : Math.Max(value, estimate - step);
    }

    private static long MicrosecondsOf(long ticks) => (long)(ticks * (1_000_000.0 / Stopwatch.Frequency));
}
