namespace KvNode.Server.Hosting;

/// <summary>Decides when the operator hears of write stalls: after a window in which they were long, and then not again for a while.</summary>
internal sealed class StallWatch(long startMs)
{
    public const int WindowSeconds = 30;

    private const int PercentMin = 10;
    private const int QuietMilliseconds = 600_000;

    private long _windowBeganMs = startMs;
    private long _stalledBefore;
    private long _quietUntilMs;

    /// <param name="stalledMicroseconds">Since the start.</param>
    /// <param name="percent">The stalls' share of the window that has just ended.</param>
    public bool TryWarn(long nowMs, long stalledMicroseconds, out long percent)
    {
        percent = 0;
        var windowMs = nowMs - _windowBeganMs;
        if (windowMs < WindowSeconds * 1000)
        {
            return false;
        }

        percent = 100 * ((stalledMicroseconds - _stalledBefore) / 1000) / windowMs;
        _windowBeganMs = nowMs;
        _stalledBefore = stalledMicroseconds;
        if (percent < PercentMin || nowMs < _quietUntilMs)
        {
            return false;
        }

        _quietUntilMs = nowMs + QuietMilliseconds;
        return true;
    }
}
