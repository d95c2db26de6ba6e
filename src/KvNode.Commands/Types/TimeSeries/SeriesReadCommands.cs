using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>The reads of one series.</summary>
internal static class SeriesReadCommands
{
    public const string SampleOptions = "[LATEST] [FILTER_BY_TS timestamp [timestamp ...]] [FILTER_BY_VALUE min max] [COUNT count] [ALIGN align]";
    public const string BucketOptions = "[BUCKETTIMESTAMP place] [EMPTY]";
    public const string RangeOptions = $"{SampleOptions} [AGGREGATION aggregators duration] {BucketOptions}";

    // The estimates of a sample with its part of the reply, and of a block.
    public const int SampleCost = 32;
    public const int BlockCost = 256 * SampleCost;

    public static CommandSpec[] Table { get; } =
    [
        new ReadCommand("TS.GET", -2, KeySpec.At(1), CommandFlags.Fast, SeriesRows.Group, "Returns the newest sample of a time series.", Get)
        {
            Syntax = "key [LATEST]",
            Level = Since.BloomsAndTimeSeries,
        },
        new ReadCommand("TS.INFO", -2, KeySpec.At(1), CommandFlags.None, SeriesRows.Group, "Describes a time series.", Describe)
        {
            Syntax = "key [DEBUG]",
            Complexity = "O(1); with DEBUG O(N) where N is the number of samples.",
            Level = Since.BloomsAndTimeSeries,
            Cost = new() { LeavesItems = true, Work = EstimateInfo },
        },
        RangeRow("TS.RANGE", "Returns the samples of a range, or an aggregate for each bucket.", isReverse: false),
        RangeRow("TS.REVRANGE", "Returns the same as TS.RANGE, from the newest to the oldest.", isReverse: true),
    ];

    public static byte[] TooManyBuckets => RespError.Compose("ERR TSDB: EMPTY reports at most "u8, CommandLimits.SeriesEmptyBucketsMax, " buckets of a series"u8);

    public static Sample? Newest(KeyspaceView db, ReadOnlySpan<byte> key, bool wantsLatest)
    {
        var series = db.Series(key);
        if (wantsLatest && Compaction.Latest(ref series) is { } latest)
        {
            return latest;
        }

        return series.Head.Count > 0 ? series.Head.Last : null;
    }

    private static ReadCommand RangeRow(string name, string summary, bool isReverse) =>
        new(name, -4, KeySpec.At(1), CommandFlags.None, SeriesRows.Group, summary, (ref ReadContext cx) => Range(ref cx, isReverse))
        {
            Syntax = $"key from to {RangeOptions}",
            Complexity = "O(log(N)+M) where N is the number of samples of the series, and M that of the range.",
            Level = Since.BloomsAndTimeSeries,
            Cost = new() { LeavesItems = true, Work = static (args, view) => EstimateRange(args, view, keyAt: 1, rangeAt: 2) },
        };

    /// <summary>Without DEBUG it walks only the samples beyond the retention.</summary>
    private static long EstimateInfo(CommandArgs args, KeyspaceView view) => Estimate(view, args[1], 0, args.Count > 2 ? long.MaxValue : view.Series(args[1]).Head.Cutoff);

    public static long EstimateRange(CommandArgs args, KeyspaceView view, int keyAt, int rangeAt)
    {
        var optionsAt = rangeAt + 2;
        if (args.HasWord(optionsAt, "EMPTY"u8))
        {
            return CommandLimits.PromptCostMax + 1;
        }

        var from = SeriesRows.TryParseTime(args[rangeAt], out var first) ? first : 0;
        var to = SeriesRows.TryParseTime(args[rangeAt + 1], out var last) ? last : long.MaxValue;

        // Each further aggregator of a list may add a value for each sample.
        var width = 1;
        for (var at = optionsAt; at < args.Count; at++)
        {
            width = Math.Max(width, 1 + args[at].Count((byte)','));
        }

        return Estimate(view, args[keyAt], from, to) * width;
    }

    public static long Estimate(KeyspaceView view, ReadOnlySpan<byte> key, long from, long to)
    {
        var series = view.Series(key);
        if (series.Head.Count * SampleCost <= CommandLimits.PromptCostMax / 8 || from >= series.Head.OpenTime)
        {
            return Math.Min(series.Head.Count * SampleCost, CommandLimits.PromptCostMax / 8);
        }

        long cost = BlockCost;
        using var blocks = series.ScanClosed(from, to);
        while (cost <= CommandLimits.PromptCostMax && blocks.MoveNext())
        {
            cost += BlockCost;
        }

        return cost;
    }

    /// <returns>False after the error has been written.</returns>
    public static bool IsThere(ref ReadContext cx, int keyAt = 1)
    {
        var series = cx.Db.Series(cx.Args[keyAt]);
        cx.CountLookup(series.Exists);
        return SeriesRows.IsThere(series, cx.Reply);
    }

    private static IEnumerator<Pause>? Range(ref ReadContext cx, bool isReverse)
    {
        var query = new SeriesQuery { IsReverse = isReverse, Level = cx.Level };
        if (!IsThere(ref cx) || !query.TryParseRange(cx.Args, 2, cx.Reply))
        {
            return null;
        }

        var walk = new RangeWalk(cx.Db, cx.Args[1].ToArray(), query);
        if (walk.HasTooManyBuckets())
        {
            cx.Reply.Error(TooManyBuckets);
            return null;
        }

        return RangeReply.Begin(cx.Reply, walk.Results());
    }

    private static void Get(ref ReadContext cx)
    {
        if (cx.Args.Count > 3)
        {
            _ = RespError.WrongArity(cx.Reply, cx.Args[0]);
            return;
        }

        if (!IsThere(ref cx))
        {
            return;
        }

        var wantsLatest = cx.Args.Count == 3;
        if (wantsLatest && !Ascii.EqualsIgnoreCase(cx.Args[2], "LATEST"u8))
        {
            cx.Reply.Error("ERR TSDB: wrong 3rd argument"u8);
            return;
        }

        SeriesRows.WriteSample(cx.Reply, Newest(cx.Db, cx.Args[1], wantsLatest));
    }

    private static void Describe(ref ReadContext cx)
    {
        var reply = cx.Reply;
        if (cx.Args.Count > 3)
        {
            _ = RespError.WrongArity(reply, cx.Args[0]);
            return;
        }

        if (!IsThere(ref cx))
        {
            return;
        }

        var series = cx.Db.Series(cx.Args[1]);
        var head = series.Head;
        var options = series.Options;
        var isDebug = cx.Args.HasWord(from: 2, "DEBUG"u8);
        reply.MapHeader(isDebug ? 16 : 14);
        Number(reply, "totalSamples"u8, head.Count - CountHidden(ref series));
        Number(reply, "memoryUsage"u8, (series.Blocks * SeriesValue.BlockBytes) + series.Labels.Length);
        Number(reply, "firstTimestamp"u8, series.Nearest(0, isBefore: false)?.Time ?? 0);
        Number(reply, "lastTimestamp"u8, head.Last.Time);
        Number(reply, "retentionTime"u8, head.Retention);
        Number(reply, "chunkCount"u8, Math.Max(1, series.Blocks));
        Number(reply, "chunkSize"u8, options.ChunkBytes);
        reply.SimpleString("chunkType"u8);
        reply.SimpleString(options.IsUncompressed ? "uncompressed"u8 : "compressed"u8);
        reply.SimpleString("duplicatePolicy"u8);
        reply.SimpleString(SeriesWords.NameOf(head.Policy));
        reply.SimpleString("labels"u8);
        SeriesRows.WriteLabels(reply, series.Labels);
        WriteLinks(reply, Compaction.LiveLinks(cx.Db, cx.Args[1]), ReadableKeys.Of(cx), cx.Db.Meter);
        Number(reply, "ignoreMaxTimeDiff"u8, options.IgnoredTime);
        reply.SimpleString("ignoreMaxValDiff"u8);
        reply.Double(options.IgnoredValue);
        if (isDebug)
        {
            reply.SimpleString("keySelfName"u8);
            reply.Bulk(cx.Args[1]);
            WriteBlocks(reply, ref series);
        }
    }

    private static void Number(RespWriter reply, ReadOnlySpan<byte> name, long value)
    {
        reply.SimpleString(name);
        reply.Integer(value);
    }

    private static long CountHidden(ref SeriesValue series)
    {
        var count = 0L;
        using var samples = series.ScanStored(0, series.Head.Cutoff - 1);
        while (samples.Next() is { Count: > 0 } run)
        {
            count += run.Count;
        }

        return count;
    }

    private static void WriteLinks(RespWriter reply, SeriesLinks links, ReadableKeys readable, WorkMeter meter)
    {
        _ = links.Rules.RemoveAll(rule => !readable.Contains(rule.Destination, meter));
        reply.SimpleString("sourceKey"u8);
        reply.BulkOrNull(links.Source is not null && readable.Contains(links.Source, meter), links.Source);
        reply.SimpleString("rules"u8);
        SeriesRows.BeginEntries(reply, links.Rules.Count);
        foreach (var (destination, rule) in links.Rules)
        {
            SeriesRows.BeginEntry(reply, destination, parts: 3);
            reply.Integer(rule.Buckets.Duration);
            reply.SimpleString(Encoding.ASCII.GetBytes(Bucketing.NameOf(rule.Buckets.Kind).ToUpperInvariant()));
            reply.Integer(rule.Buckets.Alignment);
        }
    }

    private static void WriteBlocks(RespWriter reply, ref SeriesValue series)
    {
        reply.SimpleString("Chunks"u8);
        reply.ArrayHeader(series.Blocks);
        using var samples = series.ScanStored(0, long.MaxValue);
        while (samples.Next() is { Count: > 0 } block)
        {
            reply.MapHeader(5);
            Number(reply, "startTimestamp"u8, block[0].Time);
            Number(reply, "endTimestamp"u8, block[^1].Time);
            Number(reply, "samples"u8, block.Count);
            Number(reply, "size"u8, SeriesValue.BlockBytes);
            reply.SimpleString("bytesPerSample"u8);
            reply.Double((double)SeriesValue.BlockBytes / block.Count);
        }
    }
}
