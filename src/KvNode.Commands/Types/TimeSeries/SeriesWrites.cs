using KvNode.Commands.Types.Common;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Adds and removes samples by the settings of their series: retention, the policy for duplicates, and IGNORE. It tells replicas and rules.</summary>
internal static class SeriesWrites
{
    // An append trims whenever the series has grown by this part of its retention.
    private const int TrimsPerRetention = 8;

    /// <param name="policy">None: that of the series.</param>
    /// <param name="time">The time for the reply.</param>
    /// <returns>The error; empty when the sample was taken or ignored.</returns>
    public static ReadOnlySpan<byte> Add(scoped ref SeriesValue series, Sample sample, DuplicatePolicy policy, out long time)
    {
        var head = series.Head;
        policy = policy == DuplicatePolicy.None ? head.Policy : policy;
        time = sample.Time;
        if (sample.Time < head.Cutoff)
        {
            return ModuleErrors.BeyondRetention;
        }

        if (policy == DuplicatePolicy.Last && head.Has(SeriesFlags.Ignores) && !head.Has(SeriesFlags.HasSource) && IsClose(head, series.Options, sample))
        {
            time = head.Last.Time;
            return default;
        }

        if (head.Count > 0 && sample.Time <= head.Last.Time)
        {
            return AddLate(ref series, sample, policy);
        }

        Append(ref series, sample);
        SeriesWords.WriteAdd(series.Changes, series.Key, sample, policy);
        if (head.Has(SeriesFlags.HasRules))
        {
            Compaction.Append(ref series, sample);
        }

        return default;
    }

    /// <summary>Stores the result of a rule, whatever the series has at that time. It runs no further rule.</summary>
    public static void Overwrite(ref SeriesValue series, Sample sample)
    {
        if (sample.Time < series.Head.Cutoff)
        {
            return;
        }

        if (series.Head.Count > 0 && sample.Time <= series.Head.Last.Time)
        {
            series.Put(sample);
        }
        else
        {
            Append(ref series, sample);
        }

        SeriesWords.WriteAdd(series.Changes, series.Key, sample, DuplicatePolicy.Last);
    }

    /// <returns>The number of samples within the retention that it has removed.</returns>
    public static long Remove(ref SeriesValue series, long from, long to)
    {
        from = Math.Max(from, series.Head.Cutoff);
        if (from <= series.Head.Last.Time && to >= series.Head.Last.Time)
        {
            TrimAll(ref series);
        }

        var removed = series.Remove(from, to);
        if (removed > 0)
        {
            SeriesWords.WriteDelete(series.Changes, series.Key, from, to);
        }

        return removed;
    }

    /// <summary>Removes all samples beyond the retention. Call it before each change that lowers the cutoff, or they come back at some servers.</summary>
    public static void TrimAll(ref SeriesValue series) => _ = series.Remove(0, series.Head.Cutoff - 1);

    /// <summary>Gives back the space of samples beyond the retention, up to a bound.</summary>
    public static void Trim(ref SeriesValue series)
    {
        series.Edit().Set(SeriesFlags.IsTrimming, isOn: false);
        _ = series.Remove(0, Compaction.OldestNeeded(ref series) - 1, CommandLimits.SeriesTrimBlocksMax);
    }

    /// <summary>An append at this time gives back the space of old samples.</summary>
    public static bool TrimsAt(in SeriesHead head, long time)
    {
        var period = (head.Retention / TrimsPerRetention) + 1;
        return head.Retention > 0 && (time / period != head.Last.Time / period || head.Has(SeriesFlags.IsTrimming));
    }

    /// <summary>A NaN is close to no value, so IGNORE drops neither a NaN nor the sample behind one.</summary>
    private static bool IsClose(in SeriesHead head, SeriesOptions options, Sample sample) => head.Count > 0 && sample.Time >= head.Last.Time
        && sample.Time - head.Last.Time <= options.IgnoredTime && Math.Abs(sample.Value - head.Last.Value) <= options.IgnoredValue;

    private static void Append(ref SeriesValue series, Sample sample)
    {
        var trims = TrimsAt(series.Head, sample.Time);
        series.Append(sample);
        if (trims)
        {
            Trim(ref series);
        }
    }

    private static ReadOnlySpan<byte> AddLate(scoped ref SeriesValue series, Sample sample, DuplicatePolicy policy)
    {
        var value = sample.Value;
        var known = sample.Time == series.Head.Last.Time ? series.Head.Last : series.Nearest(sample.Time, isBefore: false);
        if (known is var (time, old) && time == sample.Time)
        {
            var isMixed = double.IsNaN(old) != double.IsNaN(value);
            if (policy <= DuplicatePolicy.Block || (isMixed && policy is DuplicatePolicy.Min or DuplicatePolicy.Max or DuplicatePolicy.Sum))
            {
                return "ERR TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, "u8
                    + "or either current or new value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM"u8;
            }

            value = Merge(old, value, policy);
        }

        if (double.IsInfinity(value))
        {
            return SeriesRows.InvalidValue;
        }

        series.Put(sample with { Value = value });
        SeriesWords.WriteAdd(series.Changes, series.Key, sample, policy);
        Compaction.Refresh(ref series, sample.Time, sample.Time);
        return default;
    }

    /// <summary>A number wins over a NaN, whichever came first.</summary>
    private static double Merge(double old, double value, DuplicatePolicy policy) => policy switch
    {
        _ when double.IsNaN(old) => value,
        _ when double.IsNaN(value) => old,
        DuplicatePolicy.First => old,
        DuplicatePolicy.Min => Math.Min(old, value),
        DuplicatePolicy.Max => Math.Max(old, value),
        DuplicatePolicy.Sum => old + value,
        _ => value,
    };
}
