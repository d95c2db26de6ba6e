namespace KvNode;

/// <summary>Sizes the steps of a background job by the time that the disk took for the last ones. A sync of the log waits for one step at most.</summary>
public sealed class StepSize
{
    /// <summary>A rented volume limits both requests and bytes. With requests of about this size they run out together.</summary>
    /// <remarks>AWS gp3 allows 3,000 requests and 125 MiB a second by default.</remarks>
    public const int RequestBytes = 40 << 10;

    private const double CalmMilliseconds = 5;
    private const double UrgentMilliseconds = 15;

    // With fewer, a disk of high latency would be idle most of the time.
    private const int RequestsPerMillisecondMin = 3;

    // A volume with burst credit is fast until the credit is gone. The step that meets its limit must still be short.
    private const int RequestsMax = 256;

    // Each step lowers the weight of the earlier ones by this factor.
    private const double Decay = 0.95;

    private double _requests = CalmMilliseconds * RequestsPerMillisecondMin;
    private double _milliseconds = CalmMilliseconds;

    /// <summary>The share of a volume's limits that some writes take, in requests.</summary>
    public static long CostOf(long requests, long bytes) => Math.Max(requests, bytes / RequestBytes);

    /// <inheritdoc cref="DiskShare.Step" path="/param[@name='urgency']"/>
    public int RequestsAt(double urgency)
    {
        var milliseconds = double.Lerp(CalmMilliseconds, UrgentMilliseconds, Math.Clamp(urgency - 1, 0, 1));
        var rate = Math.Max(_requests / _milliseconds, RequestsPerMillisecondMin);
        return (int)Math.Min(milliseconds * rate, RequestsMax);
    }

    public void Add(long requests, TimeSpan time)
    {
        _requests = (_requests * Decay) + requests;
        _milliseconds = (_milliseconds * Decay) + time.TotalMilliseconds;
    }
}
