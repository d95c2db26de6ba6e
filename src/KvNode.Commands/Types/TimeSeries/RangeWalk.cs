using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>A sample, or a bucket with one value for each aggregator.</summary>
/// <param name="Values">Valid until the walk gives its next result.</param>
internal readonly record struct RangeResult(long Time, double[] Values);

/// <summary>Gives the results of a query for one series, in the query's direction: the samples that pass its filters, or one for each bucket.</summary>
/// <remarks>It holds one block at a time, and gives each run of samples to all aggregators. "Before" and "after" mean the direction of the walk.
/// A bucket in which no aggregator counts a sample is empty, as one with only NaNs is for avg. The neighbors of a bucket are numbers that pass the filters, never NaNs.</remarks>
/// <param name="keyNumber">The position of the key among those of the command.</param>
internal sealed class RangeWalk(KeyspaceView db, byte[] key, SeriesQuery query, int keyNumber = 0)
{
    // The work of one value of a result, which an empty bucket has too.
    private const int ResultSteps = 8;

    private readonly Aggregator[] _kinds = query.AggregatorsOf(keyNumber);

    // The bucket in hand, for each aggregator. It may have samples of which none counts.
    private Aggregate[] _bucket = [];
    private bool _hasSamples;
    private bool _hasCounted;
    private double[] _values = [];

    // The first number behind the last run of NaNs that the walk has met, or none. So the walk looks ahead once for each such run.
    private Sample? _ahead;
    private bool _hasLookedAhead;

    // The time of the last number that Extend has carried on, and its distance from its own neighbor.
    private (long Time, long Distance)? _extended;

    /// <summary>The number of values in each result.</summary>
    public int Width => Math.Max(1, _kinds.Length);

    /// <summary>A result may depend on the numbers around its bucket. Among several aggregators, last may have to answer for a bucket of NaNs.</summary>
    private bool NeedsNeighbors => query.WantsEmpty || Has(Aggregator.Twa) || (Has(Aggregator.Last) && _kinds.Length > 1);

    /// <summary>Scripts below cluster level 6 keep the results of release 1.4.0. There a filter does not drop a neighbor outside the range, and an empty
    /// bucket needs a number on both sides.</summary>
    private bool HasUncorrectedResults => query.Level < Since.CorrectedSeriesRanges;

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

    /// <summary>One enumeration at a time.</summary>
    public IEnumerable<RangeResult> Results()
    {
        _values = new double[Width];
        var left = query.Count;
        foreach (var time in _kinds.Length == 0 ? Samples() : Buckets())
        {
            db.Meter.Compute(ResultSteps * _values.Length);
            yield return new RangeResult(time, _values);
            if (--left == 0)
            {
                break;
            }
        }
    }

    private bool Has(Aggregator kind) => Array.IndexOf(_kinds, kind) >= 0;

    /// <returns>The time of each sample, whose value is then in hand.</returns>
    private IEnumerable<long> Samples()
    {
        foreach (var run in Runs(query.From, query.To))
        {
            foreach (var sample in run)
            {
                _values[0] = sample.Value;
                yield return sample.Time;
            }
        }
    }

    private IEnumerable<ArraySegment<Sample>> Runs(long first, long last)
    {
        var latest = Latest() is { } open && open.Time >= first && open.Time <= last ? Filter(new[] { open }) : ArraySegment<Sample>.Empty;
        if (query.IsReverse)
        {
            yield return latest;
        }

        foreach (var run in StoredRuns(first, last, query.IsReverse))
        {
            yield return run;
        }

        if (!query.IsReverse)
        {
            yield return latest;
        }
    }

    private IEnumerable<ArraySegment<Sample>> StoredRuns(long first, long last, bool isReverse)
    {
        // Each listed time is a range of its own, so the samples between two of them cost nothing.
        var ranges = query.Times?.Distinct().Where(time => time >= first && time <= last).Select(static time => (time, time)) ?? [(first, last)];
        foreach (var (from, to) in isReverse ? ranges.Reverse() : ranges)
        {
            using var samples = Scan(from, to, isReverse);
            while (samples.Next() is { Count: > 0 } run)
            {
                yield return Filter(run);
            }
        }
    }

    private SampleCursor Scan(long from, long to, bool isReverse) => db.Series(key).Scan(from, to, isReverse);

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

        var count = 0;
        foreach (var sample in run)
        {
            // A NaN is within no bounds.
            var isWithin = query.Values is not var (min, max) || (sample.Value >= min && sample.Value <= max);
            if (isWithin && (query.Times is null || Array.BinarySearch(query.Times, sample.Time) >= 0))
            {
                run[count++] = sample;
            }
        }

        return run[..count];
    }

    /// <summary>The nearest number outside the range, if the query depends on it.</summary>
    private Sample? Outside(bool isEarlier)
    {
        if (!NeedsNeighbors || query.From > query.To || (!isEarlier && query.To == long.MaxValue))
        {
            return null;
        }

        if (HasUncorrectedResults)
        {
            return db.Series(key).NearestNumber(isEarlier ? query.From - 1 : query.To + 1, isEarlier);
        }

        return NeighborOf(isEarlier ? query.From : query.To, isEarlier);
    }

    /// <summary>The nearest number before or after a time that passes the filters.</summary>
    private Sample? NeighborOf(long time, bool isEarlier)
    {
        if (isEarlier)
        {
            return FirstNumberOf(StoredRuns(0, time - 1, isReverse: true));
        }

        return time == long.MaxValue ? null : FirstNumberOf(StoredRuns(time + 1, long.MaxValue, isReverse: false));
    }

    /// <summary>The first number from a sample of the walk on, if the query depends on it.</summary>
    private Sample? NumberFrom(Sample sample)
    {
        if (sample.IsNumber)
        {
            return sample;
        }

        var isPassed = _ahead is { } known && (query.IsReverse ? known.Time > sample.Time : known.Time < sample.Time);
        if (NeedsNeighbors && (!_hasLookedAhead || isPassed))
        {
            _hasLookedAhead = true;
            var rest = query.IsReverse ? Runs(query.From, sample.Time) : Runs(sample.Time, query.To);
            _ahead = FirstNumberOf(rest) ?? Outside(isEarlier: query.IsReverse);
        }

        return _ahead;
    }

    private static Sample? FirstNumberOf(IEnumerable<ArraySegment<Sample>> runs)
    {
        foreach (var sample in runs.SelectMany(static run => run))
        {
            if (sample.IsNumber)
            {
                return sample;
            }
        }

        return null;
    }

    private static Sample? LastNumberOf(ReadOnlySpan<Sample> samples)
    {
        for (var at = samples.Length - 1; at >= 0; at--)
        {
            if (samples[at].IsNumber)
            {
                return samples[at];
            }
        }

        return null;
    }

    /// <returns>The time of each bucket, whose values are then in hand.</returns>
    private IEnumerable<long> Buckets()
    {
        var buckets = query.Buckets;
        var before = Outside(isEarlier: !query.IsReverse);

        // The bucket that has samples in hand. Before the first sample it is the one before the range, which may not be a time.
        Int128 start = buckets.StartOf(query.IsReverse ? query.To : query.From);
        Int128 step = query.IsReverse ? -buckets.Duration : buckets.Duration;
        start -= step;
        _bucket = new Aggregate[_kinds.Length];
        _hasLookedAhead = false;
        ClearBucket();
        foreach (var run in Runs(query.From, query.To))
        {
            for (var at = 0; at < run.Count;)
            {
                var next = buckets.StartOf(run[at].Time);
                if (next != start)
                {
                    var after = NumberFrom(run[at]);
                    foreach (var time in Close(start, step, next, before, after, hasNextSamples: true))
                    {
                        yield return time;
                    }

                    start = next;
                    AddEdge(next, before, after, isEntry: true);
                }

                var count = AddRun(run.AsSpan(at), next);
                before = LastNumberOf(run.AsSpan(at, count)) ?? before;
                at += count;
            }
        }

        var end = buckets.StartOf(query.IsReverse ? query.From : query.To) + step;
        foreach (var time in Close(start, step, end, before, Outside(isEarlier: query.IsReverse), hasNextSamples: false))
        {
            yield return time;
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

        // The price of a block includes one aggregator.
        db.Meter.Compute((long)count * (_kinds.Length - 1));
        _hasSamples = true;
        for (var i = 0; i < _kinds.Length; i++)
        {
            var counted = _bucket[i].Count;
            _bucket[i].Add(_kinds[i], run[..count]);
            _hasCounted |= _bucket[i].Count > counted;
        }

        return count;
    }

    /// <summary>Ends the bucket in hand, and gives those without samples between it and the next. At an end of the range these need a number on both sides.</summary>
    private IEnumerable<long> Close(Int128 start, Int128 step, Int128 next, Sample? before, Sample? after, bool hasNextSamples)
    {
        var isBetweenSamples = _hasSamples && hasNextSamples && !HasUncorrectedResults;
        var isBetweenNumbers = before is not null && after is not null;
        if (_hasCounted || (_hasSamples && query.WantsEmpty))
        {
            yield return Finish((long)start, before, after);
        }

        ClearBucket();
        if (!query.WantsEmpty || !(isBetweenSamples || isBetweenNumbers))
        {
            yield break;
        }

        for (start += step; start != next; start += step)
        {
            AddEdge((long)start, before, after, isEntry: true);
            yield return Finish((long)start, before, after);
            ClearBucket();
        }
    }

    /// <summary>A weighted average runs to the edge of its bucket, or of the range, on the line between the numbers around that edge.</summary>
    private void AddEdge(long start, Sample? before, Sample? after, bool isEntry)
    {
        for (var i = 0; i < _kinds.Length; i++)
        {
            if (_kinds[i] == Aggregator.Twa && before is { } one && after is { } other)
            {
                var time = isEntry == query.IsReverse ? Math.Min(query.Buckets.EndOf(start), query.To) : Math.Max(start, query.From);
                _bucket[i].Add(Aggregator.Twa, query.IsReverse ? Aggregate.Between(other, one, time) : Aggregate.Between(one, other, time));
            }
        }
    }

    /// <summary>Computes the values of the bucket in hand. Without a number of its own, last repeats the one from before the bucket's time.</summary>
    /// <returns>The time that the reply has for it.</returns>
    private long Finish(long start, Sample? before, Sample? after)
    {
        AddEdge(start, before, after, isEntry: false);
        var earlier = query.IsReverse ? after : before;
        for (var i = 0; i < _kinds.Length; i++)
        {
            if (_kinds[i] == Aggregator.Last && _bucket[i].Count == 0 && earlier is { } repeated)
            {
                _bucket[i].Add(Aggregator.Last, repeated);
            }

            if (_kinds[i] == Aggregator.Twa && _bucket[i].Count == 0 && !HasUncorrectedResults && (before ?? after) is { } only)
            {
                Extend(ref _bucket[i], start, only, isEarlier: earlier is not null);
            }

            _values[i] = _bucket[i].Result(_kinds[i], query.IsReverse);
        }

        return (long)Int128.Min((Int128)Math.Max(0, start) + query.BucketOffset, long.MaxValue);
    }

    /// <summary>Gives a value to a weighted average that has numbers on only one side. As in Redis, the nearest one holds for half of its distance from the next.</summary>
    private void Extend(ref Aggregate average, long start, Sample nearest, bool isEarlier)
    {
        if (_extended?.Time != nearest.Time)
        {
            _extended = (nearest.Time, NeighborOf(nearest.Time, isEarlier) is { } next ? Math.Abs(next.Time - nearest.Time) : 0);
        }

        var gap = isEarlier ? Math.Max(start, query.From) - nearest.Time : nearest.Time - Math.Min(query.Buckets.EndOf(start), query.To);
        if (gap < _extended.GetValueOrDefault().Distance / 2)
        {
            average.Add(Aggregator.Twa, nearest);
        }
    }

    private void ClearBucket()
    {
        Array.Clear(_bucket);
        _hasSamples = false;
        _hasCounted = false;
    }
}
