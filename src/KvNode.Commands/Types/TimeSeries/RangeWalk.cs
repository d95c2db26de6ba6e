using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Gives the results of a query for one series, in the query's direction: the samples that pass its filters, or one for each bucket.</summary>
/// <remarks>It holds one block at a time. "Before" and "after" mean the direction of the walk.</remarks>
internal sealed class RangeWalk(KeyspaceView db, byte[] key, SeriesQuery query)
{
    // The work of one result, which an empty bucket has too.
    private const int ResultSteps = 8;

    private Aggregate _bucket;

    private Aggregator Kind => query.Buckets.Kind;

    /// <summary>EMPTY would make more buckets than a reply may have.</summary>
    public bool HasTooManyBuckets()
    {
        var series = db.Series(key);
        if (!query.WantsEmpty || query.Count <= CommandLimits.SeriesEmptyBucketsMax || series.Nearest(0, isBefore: false) is not { } first)
        {
            return false;
        }

        var last = Compaction.Latest(ref series) ?? series.Head.Last;
        return (Math.Min(query.To, last.Time) - Math.Max(query.From, first.Time)) / query.Buckets.Duration >= CommandLimits.SeriesEmptyBucketsMax;
    }

    public IEnumerable<Sample> Results()
    {
        var left = query.Count;
        foreach (var result in Kind == Aggregator.None ? Runs().SelectMany(static run => run) : Buckets())
        {
            db.Meter.Compute(ResultSteps);
            yield return result;
            if (--left == 0)
            {
                break;
            }
        }
    }

    private IEnumerable<ArraySegment<Sample>> Runs()
    {
        var latest = Latest() is { } open && open.Time >= query.From && open.Time <= query.To ? Filter(new[] { open }) : ArraySegment<Sample>.Empty;
        if (query.IsReverse)
        {
            yield return latest;
        }

        // Each listed time is a range of its own, so the samples between two of them cost nothing.
        var ranges = query.Times?.Distinct().Where(time => time >= query.From && time <= query.To).Select(static time => (time, time)) ?? [(query.From, query.To)];
        foreach (var (from, to) in query.IsReverse ? ranges.Reverse() : ranges)
        {
            using var samples = Scan(from, to);
            while (samples.Next() is { Count: > 0 } run)
            {
                yield return Filter(run);
            }
        }

        if (!query.IsReverse)
        {
            yield return latest;
        }
    }

    private SampleCursor Scan(long from, long to) => db.Series(key).Scan(from, to, query.IsReverse);

    private Sample? Latest()
    {
        var series = db.Series(key);
        return query.WantsLatest ? Compaction.Latest(ref series) : null;
    }

    private ArraySegment<Sample> Filter(ArraySegment<Sample> run)
    {
        if (query.Values is null && query.Times is null)
        {
            return run;
        }

        var (min, max) = query.Values ?? (double.MinValue, double.MaxValue);
        var count = 0;
        foreach (var sample in run)
        {
            if (sample.Value >= min && sample.Value <= max && (query.Times is null || Array.BinarySearch(query.Times, sample.Time) >= 0))
            {
                run[count++] = sample;
            }
        }

        return run[..count];
    }

    /// <summary>The nearest sample outside the range, if the query depends on it.</summary>
    private Sample? Outside(bool isEarlier)
    {
        if ((Kind != Aggregator.Twa && !query.WantsEmpty) || query.From > query.To || (!isEarlier && query.To == long.MaxValue))
        {
            return null;
        }

        return db.Series(key).Nearest(isEarlier ? query.From - 1 : query.To + 1, isEarlier);
    }

    private IEnumerable<Sample> Buckets()
    {
        var buckets = query.Buckets;
        var previous = Outside(isEarlier: !query.IsReverse);

        // The bucket that has samples in hand. Before the first sample it is the one before the range, which may not be a time.
        Int128 start = buckets.StartOf(query.IsReverse ? query.To : query.From);
        Int128 step = query.IsReverse ? -buckets.Duration : buckets.Duration;
        start -= step;
        _bucket = default;
        foreach (var run in Runs())
        {
            for (var at = 0; at < run.Count;)
            {
                var next = buckets.StartOf(run[at].Time);
                if (next != start)
                {
                    foreach (var result in Close(start, step, next, previous, run[at]))
                    {
                        yield return result;
                    }

                    start = next;
                    AddEdge(next, previous, run[at], isEntry: true);
                }

                at += AddRun(run.AsSpan(at), next);
                previous = run[at - 1];
            }
        }

        var end = buckets.StartOf(query.IsReverse ? query.From : query.To) + step;
        foreach (var result in Close(start, step, end, previous, Outside(isEarlier: query.IsReverse)))
        {
            yield return result;
        }
    }

    /// <returns>The number of samples that belong to the bucket.</returns>
    private int AddRun(ReadOnlySpan<Sample> run, long start)
    {
        var last = query.Buckets.LastOf(start);
        var count = 1;
        while (count < run.Length && run[count].Time >= start && run[count].Time <= last)
        {
            count++;
        }

        _bucket.Add(Kind, run[..count]);
        return count;
    }

    /// <summary>Ends the bucket in hand, and gives the empty ones between it and the next. These need a sample on both sides.</summary>
    private IEnumerable<Sample> Close(Int128 start, Int128 step, Int128 next, Sample? before, Sample? after)
    {
        if (_bucket.Count > 0)
        {
            AddEdge((long)start, before, after, isEntry: false);
            yield return TakeResult((long)start);
        }

        if (!query.WantsEmpty || before is not { } one || after is not { } other)
        {
            yield break;
        }

        for (start += step; start != next; start += step)
        {
            AddEdge((long)start, before, after, isEntry: true);
            AddEdge((long)start, before, after, isEntry: false);
            if (Kind == Aggregator.Last)
            {
                _bucket.Add(Kind, query.IsReverse ? other : one);
            }

            yield return TakeResult((long)start);
        }
    }

    /// <summary>A weighted average runs to the edge of its bucket, or of the range, on the line between the samples around that edge.</summary>
    private void AddEdge(long start, Sample? before, Sample? after, bool isEntry)
    {
        if (Kind == Aggregator.Twa && before is { } one && after is { } other)
        {
            var time = isEntry == query.IsReverse ? Math.Min(query.Buckets.EndOf(start), query.To) : Math.Max(start, query.From);
            _bucket.Add(Kind, query.IsReverse ? Aggregate.Between(other, one, time) : Aggregate.Between(one, other, time));
        }
    }

    private Sample TakeResult(long start)
    {
        var time = (long)Int128.Min((Int128)Math.Max(0, start) + query.BucketOffset, long.MaxValue);
        var result = new Sample(time, _bucket.Result(Kind, query.IsReverse));
        _bucket = default;
        return result;
    }
}
