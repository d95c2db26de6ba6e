namespace KvNode.Storage;

/// <summary>Decides when a buffer is flushed that is not full.</summary>
internal static class FlushTimer
{
    private const int PausePerFlush = 10;
    private const int IntervalsMax = 40;

    /// <summary>The pause after a flush while writes go on. A slow disk would else flush small buffers all the time.</summary>
    public static TimeSpan PauseAfter(TimeSpan flush, TimeSpan interval) => new(Math.Clamp(PausePerFlush * flush.Ticks, interval.Ticks, IntervalsMax * interval.Ticks));
}
