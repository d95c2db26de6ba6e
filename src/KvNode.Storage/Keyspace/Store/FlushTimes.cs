namespace KvNode.Storage;

/// <summary>The times of a flush so far.</summary>
/// <param name="Blocked">The flush thread has neither run nor waited for a CPU.</param>
/// <param name="WritersWaited">Batches have waited for room.</param>
internal readonly record struct FlushTimes(TimeSpan Elapsed, TimeSpan Blocked, TimeSpan WritersWaited)
{
    // A disk that takes a buffer faster than this is not slow, even if the CPU is faster still.
    private const double SlowBytesPerSecond = 32 << 20;

    /// <summary>The writers wait for the flush, and the flush waits for a slow disk.</summary>
    public bool IsDiskTheLimit(long bufferBytes) =>
        WritersWaited > Elapsed / 10 && Blocked > Elapsed / 3 && Blocked.TotalSeconds > bufferBytes / SlowBytesPerSecond;
}
