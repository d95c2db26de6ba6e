namespace KvNode.Commands.Stats;

/// <summary>Load and latency of each of the last seconds, for LATENCY TIMELINE. Any thread.</summary>
internal sealed class RequestTimeline(RequestTimes reads, RequestTimes writes)
{
    private readonly Lock _lock = new();
    private readonly Queue<Second> _seconds = new();
    private readonly Reading _reads = new(reads);
    private readonly Reading _writes = new(writes);

    /// <summary>Ends a second.</summary>
    public void Add(long unixMs, long commands)
    {
        lock (_lock)
        {
            _seconds.Enqueue(new Second(unixMs, commands, _reads.Next(), _writes.Next()));
            if (_seconds.Count > CommandLimits.TimelineSeconds)
            {
                _ = _seconds.Dequeue();
            }
        }
    }

    /// <summary>The newest seconds, oldest first.</summary>
    public Second[] Last(long count)
    {
        lock (_lock)
        {
            return [.. _seconds.TakeLast((int)Math.Min(count, _seconds.Count))];
        }
    }

    /// <param name="UnixMs">Its end.</param>
    /// <param name="Commands">Of every kind, also those that neither read nor write.</param>
    public readonly record struct Second(long UnixMs, long Commands, Figures Reads, Figures Writes);

    /// <summary>The reads or the writes of one second.</summary>
    /// <param name="Sums">The time that all of them spent in each stage.</param>
    public readonly record struct Figures(long Count, long P50Microseconds, long P99Microseconds, RequestSplit Sums);

    private sealed class Reading(RequestTimes times)
    {
        private CallTimes _seen = new();
        private RequestSplit _sums;

        public Figures Next()
        {
            var (seen, sums) = (times.Total.CopyTimes(), times.Sums);

            // CONFIG RESETSTAT may have come between.
            var isCleared = seen.Total() < _seen.Total();
            var fresh = isCleared ? seen : seen.Without(_seen);
            var before = isCleared ? default : _sums;
            (_seen, _sums) = (seen, sums);
            return new Figures(
                fresh.Total(),
                (long)Math.Ceiling(fresh.Percentile(50)),
                (long)Math.Ceiling(fresh.Percentile(99)),
                new RequestSplit(Since(RequestStage.Queue), Since(RequestStage.LogSync), Since(RequestStage.Majority), Since(RequestStage.Apply)));

            TimeSpan Since(RequestStage stage) => sums[stage] > before[stage] ? sums[stage] - before[stage] : TimeSpan.Zero;
        }
    }
}
