namespace KvNode.Storage;

/// <summary>The flushes of a buffer since the start: their number, their time together, and the end of the last one.</summary>
internal readonly record struct FlushTotals(long Count, long Microseconds, long LastUnixMs)
{
    public FlushTotals Add(TimeSpan elapsed) => new(Count + 1, Microseconds + (long)elapsed.TotalMicroseconds, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
}
