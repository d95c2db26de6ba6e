using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace KvNode.Commands.Stats;

/// <summary>Counters of one command since start, for INFO commandstats.</summary>
/// <remarks>Timing a call costs as much as a fast command. So fast commands are timed once in 64 calls, and each of these calls is
/// counted 64 times; slow commands are timed always.</remarks>
internal sealed class CommandStats
{
    /// <summary>A call is timed when its number has none of these bits.</summary>
    public long UntimedMask;

    /// <summary>Whether the last call that this thread has counted is timed.</summary>
    public bool IsTimed => (Calls.Own & UntimedMask) == 0;

    /// <summary>Executions.</summary>
    public LoopCounter Calls;

    /// <summary>Time in the handler, summed, in Stopwatch ticks.</summary>
    public long Ticks;

    /// <summary>Refused before execution (arity, rights, limits, state of the node).</summary>
    public long Rejected;

    /// <summary>Answered an error while executing, or had a wrong option. Only the node of its client counts it.</summary>
    public long Failed;

    private const long FastCallsMask = 63;

    // The newest calls weigh more.
    private const int AverageOf = 16;
    private static readonly long FastTicksMax = Stopwatch.Frequency / 100_000;
    private static readonly PerNode<StrongBox<bool>> AreAllTimed = new();
    private readonly CallHistogram _histogram = new();
    private long _averageTicks;

    /// <summary>While it is set, every call of every command of the node is timed.</summary>
    public static bool TimesAll { get => AreAllTimed.Value.Value; set => AreAllTimed.Value.Value = value; }

    /// <summary>How long the calls took; null before the first.</summary>
    public CallTimes? Times { get; private set; }

    /// <summary>Counts a timed call. Any thread.</summary>
    /// <param name="tracksLatency">False: <see cref="Times"/> leaves it out.</param>
    public TimeSpan AddTime(long ticks, bool tracksLatency = true)
    {
        var calls = UntimedMask + 1;
        _ = Interlocked.Add(ref Ticks, ticks * calls);
        var time = new TimeSpan((long)((double)ticks / Stopwatch.Frequency * TimeSpan.TicksPerSecond));
        if (tracksLatency)
        {
            (Times ??= new CallTimes()).Add((long)time.TotalNanoseconds, calls);
        }

        _averageTicks += (ticks - _averageTicks) / AverageOf;
        UntimedMask = _averageTicks <= FastTicksMax && !TimesAll ? FastCallsMask : 0;
        return time;
    }

    /// <inheritdoc cref="CallHistogram.Cumulate"/>
    public List<(long Microseconds, long Calls)> Cumulate(out long calls) => _histogram.Cumulate(this, out calls);

    /// <summary>Times the next calls, however fast the ones before were.</summary>
    public void LookCloser()
    {
        _averageTicks = Math.Max(_averageTicks, AverageOf * FastTicksMax);
        UntimedMask = 0;
    }

    public void Clear()
    {
        Calls.Clear();
        _ = Interlocked.Exchange(ref Ticks, 0);
        _ = Interlocked.Exchange(ref Rejected, 0);
        _ = Interlocked.Exchange(ref Failed, 0);
        Times?.Clear();
        _histogram.Clear();
    }
}
