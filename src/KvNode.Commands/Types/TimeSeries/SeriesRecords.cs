using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>The <see cref="RecordFinder"/>s of the writes to time series.</summary>
internal static class SeriesRecords
{
    public static RecordFinder Of(string command) => command switch
    {
        "TS.CREATE" or "TS.ALTER" => OfSettings,
        "TS.ADD" => static (args, keyAt, view) => WarmAdd(args, keyAt, view, timeAt: 2, optionsAt: 4),
        "TS.MADD" => static (args, keyAt, view) => WarmAdd(args, keyAt, view, keyAt + 1, optionsAt: args.Count),
        "TS.INCRBY" or "TS.DECRBY" => static (args, keyAt, view) => WarmAdd(args, keyAt, view, SeriesSettings.Behind(args, 3, "TIMESTAMP"u8), optionsAt: 3),
        "TS.DEL" => OfDelete,
        _ => static (args, keyAt, view) => WarmLinks(view, args[keyAt]),
    };

    /// <summary>Names the settings of a series, and of those at the other ends of its links.</summary>
    public static void WarmLinks(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        var series = view.Series(key);
        if (series.WarmSettings())
        {
            foreach (var other in SeriesLinks.Parse(series.Links).OtherEnds.Where(other => view.WarmHead(other)))
            {
                _ = view.Series(other).WarmSettings();
            }
        }
    }

    private static void OfSettings(CommandArgs args, int keyAt, KeyspaceView view)
    {
        var series = view.Series(args[keyAt]);
        _ = series.WarmSettings();
        var at = SeriesSettings.Behind(args, 2, "RETENTION"u8);
        if (at > 0 && SeriesRows.TryParseTime(SeriesSettings.Word(args, at), out var retention))
        {
            series.WarmBlocks(0, Math.Max(series.Head.Cutoff, retention == 0 ? 0 : series.Head.Last.Time - retention));
        }

        LabelIndex.Warm(view, args[keyAt], LabelsIn(args, optionsAt: 2));
    }

    private static void OfDelete(CommandArgs args, int keyAt, KeyspaceView view)
    {
        using var nobody = new RespWriter();
        if (SeriesRows.TryParseRange(args, 2, nobody, out var from, out var to))
        {
            WarmLinks(view, args[keyAt]);
            WarmChange(view, args[keyAt], from, to, runsRules: true);
        }
    }

    /// <param name="timeAt">0: the sample has the present time.</param>
    private static void WarmAdd(CommandArgs args, int keyAt, KeyspaceView view, int timeAt, int optionsAt)
    {
        if (!view.Exists(args[keyAt]))
        {
            var labels = LabelsIn(args, optionsAt);
            LabelIndex.Warm(view, args[keyAt], labels);
            PolicyDestinations.Warm(view, args[keyAt], labels);
            return;
        }

        if (timeAt == 0 || !SeriesRows.TryParseTime(SeriesSettings.Word(args, timeAt), out var time))
        {
            time = view.WallMs;
        }

        WarmChange(view, args[keyAt], time, time, runsRules: true);
    }

    /// <returns>Empty if the command refuses them.</returns>
    private static byte[] LabelsIn(CommandArgs args, int optionsAt)
    {
        var labels = new List<byte>();
        for (var at = SeriesSettings.Behind(args, optionsAt, "LABELS"u8); at > 0 && at + 1 < args.Count; at += 2)
        {
            if (!SeriesLabels.TryAdd(labels, args[at]) || !SeriesLabels.TryAdd(labels, args[at + 1]))
            {
                return [];
            }
        }

        return [.. labels];
    }

    /// <summary>Names the records that a change of the samples from one time to another reads.</summary>
    /// <param name="runsRules">False: a rule writes this series.</param>
    private static void WarmChange(KeyspaceView view, ReadOnlySpan<byte> key, long from, long to, bool runsRules)
    {
        var series = view.Series(key);
        var head = series.Head;
        series.WarmBlocks(from, to);
        if (to >= head.Last.Time && (SeriesWrites.TrimsAt(head, to) || (head.Retention > 0 && from <= head.Last.Time)))
        {
            series.WarmBlocks(0, Math.Max(head.Cutoff, from - head.Retention));
        }

        if (!head.Has(SeriesFlags.HasRules | SeriesFlags.HasSource | SeriesFlags.Ignores) || !series.WarmSettings() || !runsRules)
        {
            return;
        }

        for (var rules = new RuleWalk(series.Links); rules.MoveNext();)
        {
            WarmRule(ref series, rules.State, rules.Destination, from, to);
        }
    }

    /// <summary>An append writes the destination when it closes a bucket. Any other change lets the rule compute its buckets again.</summary>
    private static void WarmRule(ref SeriesValue series, in RuleState rule, ReadOnlySpan<byte> destination, long from, long to)
    {
        var (view, buckets) = (series.View, rule.Buckets);
        if (from > series.Head.Last.Time)
        {
            if (buckets.StartOf(from) != rule.Start && view.WarmHead(destination))
            {
                WarmChange(view, destination, Math.Max(0, rule.Start), Math.Max(0, rule.Start), runsRules: false);
            }

            return;
        }

        var isHeadCached = view.WarmHead(destination);
        to = Math.Min(to, series.Head.Last.Time);
        if (buckets.Kind == Aggregator.Twa || to == series.Head.Last.Time)
        {
            // The bucket of a neighbor changes too, or becomes the open one.
            from = series.NearestNumber(from - 1, isBefore: true)?.Time ?? from;
            to = series.NearestNumber(Math.Min(to, long.MaxValue - 1) + 1, isBefore: false)?.Time ?? to;
        }

        var first = Math.Max(0, buckets.StartOf(from));
        var last = buckets.LastOf(buckets.StartOf(to));
        series.WarmBlocks(first, last);
        if (isHeadCached)
        {
            WarmChange(view, destination, first, last, runsRules: false);
        }
    }
}
