using System.Buffers;
using System.Runtime.InteropServices;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Runs the rules of a series. The bucket of the newest sample is open, and its running result is a part of the rule. The destination has
/// one sample for each earlier bucket. So a rule works also if the source's retention is shorter than a bucket.</summary>
/// <remarks>A weighted average runs on to the next number. So a rule with twa does not see NaNs, and its open bucket is that of the newest number.</remarks>
internal static class Compaction
{
    /// <summary>The destination names the source, and this shard may write it.</summary>
    public static bool IsLive(KeyspaceView db, ReadOnlySpan<byte> source, ReadOnlySpan<byte> destination) =>
        !source.SequenceEqual(destination) && !db.Hides(destination) && SeriesLinks.TryGetSource(db.Series(destination).Links, out var named) && named.SequenceEqual(source);

    /// <summary>The links of a series without those whose other end is gone.</summary>
    public static SeriesLinks LiveLinks(KeyspaceView db, ReadOnlySpan<byte> key)
    {
        var links = SeriesLinks.Parse(db.Series(key).Links);
        var own = key.ToArray();
        _ = links.Rules.RemoveAll(rule => !IsLive(db, own, rule.Destination));
        links.Source = links.Source is { } source && SeriesLinks.Parse(db.Series(source).Links).IndexOf(key) >= 0 ? source : null;
        return links;
    }

    /// <summary>The result of the open bucket for a destination, if that is newer than its samples.</summary>
    public static Sample? Latest(ref SeriesValue series)
    {
        if (!series.Head.Has(SeriesFlags.HasSource) || !SeriesLinks.TryGetSource(series.Links, out var source) || series.View.Hides(source))
        {
            return null;
        }

        for (var rules = new RuleWalk(series.View.Series(source).Links); rules.MoveNext();)
        {
            if (rules.Destination.SequenceEqual(series.Key) && ResultOf(rules.State) is { } latest && (series.Head.Count == 0 || latest.Time > series.Head.Last.Time))
            {
                return latest;
            }
        }

        return null;
    }

    /// <summary>The time before which no command and no rule needs a sample. A late sample lets a rule compute its whole bucket again,
    /// so the bucket in which the retention ends keeps its older samples.</summary>
    public static long OldestNeeded(ref SeriesValue series)
    {
        var cutoff = series.Head.Cutoff;
        var oldest = cutoff;
        for (var rules = new RuleWalk(series.Head.Has(SeriesFlags.HasRules) ? series.Links : default); rules.MoveNext();)
        {
            oldest = Math.Min(oldest, rules.State.Buckets.StartOf(cutoff));
        }

        return oldest;
    }

    /// <summary>Gives each rule a sample that is newer than all others.</summary>
    public static void Append(ref SeriesValue series, Sample sample) => Run(ref series, sample, changed: null);

    /// <summary>Computes the buckets anew whose samples have changed within a range. No sample is left between its first and its last bucket.</summary>
    public static void Refresh(ref SeriesValue series, long from, long to)
    {
        if (series.Head.Has(SeriesFlags.HasRules))
        {
            Run(ref series, default, (from, to));
        }
    }

    /// <summary>Lets the other ends of a series' links know its new name.</summary>
    public static void Rename(WriteView db, ReadOnlySpan<byte> oldKey, ReadOnlySpan<byte> newKey)
    {
        var own = SeriesLinks.Parse(db.Series(newKey).Links);
        foreach (var key in own.OtherEnds)
        {
            using var other = db.Series(key);
            var links = SeriesLinks.Parse(other.Links);
            var rule = links.IndexOf(oldKey);
            var isDestination = links.Source is { } source && oldKey.SequenceEqual(source);
            if (db.Hides(key) || (rule < 0 && !isDestination))
            {
                continue;
            }

            if (isDestination)
            {
                links.Source = newKey.ToArray();
            }
            else
            {
                links.Rules[rule] = (newKey.ToArray(), links.Rules[rule].State);
            }

            other.SetLinks(links.Encode());
        }
    }

    private static Sample? ResultOf(in RuleState rule) =>
        rule.Open.Count > 0 && rule.Open.Result(rule.Buckets.Kind) is var value && double.IsFinite(value) ? new Sample(Math.Max(0, rule.Start), value + 0.0) : null;

    private static void Run(ref SeriesValue series, Sample appended, (long From, long To)? changed)
    {
        var stored = series.Links;
        var room = ArrayPool<byte>.Shared.Rent(stored.Length);
        try
        {
            var links = room.AsSpan(0, stored.Length);
            stored.CopyTo(links);
            for (var rules = new RuleWalk(links); rules.MoveNext();)
            {
                var rule = rules.State;
                if (changed is var (from, to))
                {
                    Refresh(ref series, ref rule, rules.Destination, from, to);
                }
                else if (Advance(ref rule, appended) is { } closed)
                {
                    Store(series.View, series.Key, rules.Destination, closed);
                }

                MemoryMarshal.Write(links[rules.At..], rule);
            }

            series.SetLinks(links);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(room);
        }
    }

    /// <returns>The result of the bucket that the sample closes.</returns>
    private static Sample? Advance(ref RuleState rule, Sample sample)
    {
        var kind = rule.Buckets.Kind;
        var isWeighted = kind == Aggregator.Twa;
        if (isWeighted && !sample.IsNumber)
        {
            return null;
        }

        var start = rule.Buckets.StartOf(sample.Time);
        Sample? closed = null;
        if (rule.Open.Count > 0 && start != rule.Start)
        {
            var previous = new Sample(rule.Open.LastTime, rule.Open.B);
            if (isWeighted)
            {
                rule.Open.Add(kind, Aggregate.Between(previous, sample, rule.Buckets.EndOf(rule.Start)));
            }

            closed = ResultOf(rule);
            rule.Open = default;
            if (isWeighted)
            {
                rule.Open.Add(kind, Aggregate.Between(previous, sample, start));
            }
        }

        rule.Start = start;
        rule.Open.Add(kind, sample);
        return closed;
    }

    private static void Refresh(ref SeriesValue series, scoped ref RuleState rule, scoped ReadOnlySpan<byte> destination, long from, long to)
    {
        var buckets = rule.Buckets;
        var first = buckets.StartOf(from);
        var last = buckets.StartOf(to);
        var open = buckets.StartOf(series.Head.Last.Time);
        var starts = new SortedSet<long> { first, last };
        if (buckets.Kind == Aggregator.Twa)
        {
            if (!series.Head.Last.IsNumber && series.NearestNumber(long.MaxValue, isBefore: true) is { } newest)
            {
                open = buckets.StartOf(newest.Time);
            }

            // The line to a neighbor is a part of that neighbor's bucket too.
            var before = series.NearestNumber(from - 1, isBefore: true);
            var after = to == long.MaxValue ? null : series.NearestNumber(to + 1, isBefore: false);
            _ = starts.Add(buckets.StartOf(before?.Time ?? from));
            _ = starts.Add(buckets.StartOf(after?.Time ?? to));

            // NaNs have pushed the numbers of the open bucket beyond the retention, so only the rule still has their result.
            if (rule.Start < open && rule.Open.LastTime < series.Head.Cutoff && ResultOf(rule) is { } pending)
            {
                Store(series.View, series.Key, destination, pending);
            }
        }

        if (last >= open)
        {
            _ = starts.Add(open);
        }

        if (last > first)
        {
            Drop(series.View, series.Key, destination, buckets.EndOf(first), last - 1);
        }

        foreach (var start in starts)
        {
            var state = new RuleState { Buckets = buckets, Start = start, Open = Compute(ref series, buckets, start) };
            if (start != open && ResultOf(state) is { } result)
            {
                Store(series.View, series.Key, destination, result);
            }
            else if (start != open || start != rule.Start || rule.Open.Count == 0)
            {
                Drop(series.View, series.Key, destination, Math.Max(0, start), Math.Max(0, start));
            }

            rule = start == open ? state : rule;
        }
    }

    private static Aggregate Compute(ref SeriesValue series, Bucketing buckets, long start)
    {
        var result = default(Aggregate);
        var isWeighted = buckets.Kind == Aggregator.Twa;
        if (isWeighted)
        {
            if (series.NearestNumber(start, isBefore: false) is not { } first || first.Time > buckets.LastOf(start))
            {
                return result;
            }

            if (start > 0 && series.NearestNumber(start - 1, isBefore: true) is { } before)
            {
                result.Add(buckets.Kind, Aggregate.Between(before, first, start));
            }
        }

        using (var samples = isWeighted ? series.Scan(start, buckets.LastOf(start)) : series.ScanStored(Math.Max(0, start), buckets.LastOf(start)))
        {
            while (samples.Next() is { Count: > 0 } some)
            {
                result.Add(buckets.Kind, some.AsSpan());
            }
        }

        var last = new Sample(result.LastTime, result.B);
        if (isWeighted && last.Time < series.Head.Last.Time && series.NearestNumber(last.Time + 1, isBefore: false) is { } after)
        {
            result.Add(buckets.Kind, Aggregate.Between(last, after, buckets.EndOf(start)));
        }

        return result;
    }

    private static void Store(KeyspaceView db, ReadOnlySpan<byte> source, ReadOnlySpan<byte> key, Sample sample)
    {
        if (IsLive(db, source, key))
        {
            var destination = db.Series(key);
            SeriesWrites.Overwrite(ref destination, sample);
            destination.Dispose();
        }
    }

    private static void Drop(KeyspaceView db, ReadOnlySpan<byte> source, ReadOnlySpan<byte> key, long from, long to)
    {
        if (IsLive(db, source, key))
        {
            var destination = db.Series(key);
            _ = SeriesWrites.Remove(ref destination, from, to);
            destination.Dispose();
        }
    }
}
