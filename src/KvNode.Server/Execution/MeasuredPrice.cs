using KvNode.Commands;

namespace KvNode.Server.Execution;

/// <summary>The load that one operation of a connection has lately had. It rises at once, and falls in steps.</summary>
/// <remarks>It only sizes batches, so it may use the time, which also shows cold pages and the reads between the writes.</remarks>
internal sealed class MeasuredPrice
{
    // KvNode takes several times as long as the meter's units say.
    private const int NanosecondsPerLoad = 4;
    private const int FallPerBatch = 4;

    // A plain write has a load of this, beside twice its bytes, only if it meets a large value.
    private const long PlainLoadMax = 32 * 1024;

    private long _lastByTime;

    public long Load { get; private set; }

    /// <summary>False: the connection is new, or its last batch has stopped before it.</summary>
    public bool IsCurrent { get; set; }

    /// <summary>So many writes with so many bytes together do not explain this load.</summary>
    public static bool IsBeyondPlain(long load, int writes, int bytes) => load > (writes * PlainLoadMax) + (2L * bytes);

    public void Learn(int operations, long load, TimeSpan time)
    {
        // One long time may be a pause of the thread.
        var byTime = (long)time.TotalNanoseconds / NanosecondsPerLoad / operations;
        var measured = Math.Max(load / operations, Math.Min(byTime, _lastByTime));
        _lastByTime = byTime;
        Load = Math.Clamp(measured, Load / FallPerBatch, CommandLimits.BatchLoadMax);
        IsCurrent = true;
    }
}
