namespace KvNode.Storage;

/// <summary>Tells from the steps of flushes whether the disk is short of requests.</summary>
/// <remarks>Only steps of small requests are evidence. Bridges and slack remove those, so the answer expires, and the flush tries without them again.</remarks>
internal sealed class RequestLimit
{
    private const int SmallRequestBytes = StepSize.RequestBytes / 4 * 3;

    // A local SSD takes several times as many.
    private const int RequestsPerSecondMax = 10_000;

    // A shorter step shows the disk's latency, and not its limit.
    private const int StepMillisecondsMin = 3;

    // One stall of a fast disk is one slow step.
    private const int SlowStepsMin = 6;
    private const int HoldMilliseconds = 20_000;

    private int _slowSteps;
    private long _reachedUntilMs;

    public bool IsReached(long nowMs) => nowMs < _reachedUntilMs;

    public void Add(StepPlan step, TimeSpan time, long nowMs)
    {
        if (step.Bytes >= step.Requests * SmallRequestBytes)
        {
            return;
        }

        var isSlow = time.TotalMilliseconds >= StepMillisecondsMin && step.Requests < time.TotalSeconds * RequestsPerSecondMax;
        _slowSteps = isSlow ? _slowSteps + 1 : _slowSteps / 2;
        if (_slowSteps >= SlowStepsMin)
        {
            _slowSteps = 0;
            _reachedUntilMs = nowMs + HoldMilliseconds;
        }
    }
}
