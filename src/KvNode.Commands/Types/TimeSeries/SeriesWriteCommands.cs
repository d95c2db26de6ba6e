using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>The commands that change series. Only the budget can end one halfway, and that takes back all, so none needs a finally to save its series.</summary>
internal static class SeriesWriteCommands
{
    private const string Options = "[RETENTION milliseconds] [ENCODING encoding] [CHUNK_SIZE size] [DUPLICATE_POLICY policy] [IGNORE time value]";
    private const string Labels = "[LABELS label value [label value ...]]";

    private static readonly KeySpec Key = KeySpec.At(1);
    private static readonly KeySpec TwoKeys = new(1, 2, 1);

    public static CommandSpec[] Table { get; } =
    [
        SeriesRows.Write("TS.CREATE", -2, Key, $"key {Options} {Labels}", "Makes an empty time series.", Create),
        SeriesRows.Write("TS.ALTER", -2, Key, $"key {Options} {Labels}", "Changes the options of a time series, or replaces its labels.", Alter,
            reach: new() { LinkedKeys = static (args, _) => AltersLinks(args) ? SeriesLinks.Parse(args[3]).KeysWith(args[1]) : [] }),
        SeriesRows.Write("TS.ADD", -4, Key, $"key timestamp value {Options} [ON_DUPLICATE policy] {Labels}", "Adds a sample, and makes the series if it is absent.", Add),
        SeriesRows.Write("TS.MADD", -4, KeySpec.From(1, 3), "key timestamp value [key timestamp value ...]", "Adds samples to series that exist.", AddMany),
        SeriesRows.Write("TS.INCRBY", -3, Key, $"key addend [TIMESTAMP timestamp] {Options} {Labels}", "Adds a sample that is greater than the last one by a number.",
            static (ref cx) => Increase(ref cx, sign: 1)),
        SeriesRows.Write("TS.DECRBY", -3, Key, $"key subtrahend [TIMESTAMP timestamp] {Options} {Labels}", "Adds a sample that is less than the last one by a number.",
            static (ref cx) => Increase(ref cx, sign: -1)),
        SeriesRows.Write("TS.DEL", 4, Key, "key from to", "Removes the samples of a range; returns their number.", Delete, removes: true),
        SeriesRows.Write("TS.CREATERULE", -6, TwoKeys, "source destination <AGGREGATION aggregator duration> [alignment]",
            "Lets one series get the aggregated buckets of another.", CreateRule, reach: new() { LinkedKeys = static (args, _) => [args[1].ToArray(), args[2].ToArray()] }),
        SeriesRows.Write("TS.DELETERULE", 3, TwoKeys, "source destination", "Removes a compaction rule, and keeps both series.", DeleteRule, removes: true),
    ];

    private static ReadOnlySpan<byte> NoSeries => "ERR TSDB: the key is not a TSDB key"u8;

    private static void Create(ref WriteContext cx)
    {
        var settings = default(SeriesSettings);
        var series = cx.Db.Series(cx.Args[1]);
        if (!settings.TryParse(cx.Args, from: 2, cx.Reply))
        {
            return;
        }

        if (series.Exists || series.IsWrongType)
        {
            cx.Reply.Error(ModuleErrors.SeriesExists);
            return;
        }

        settings.Complete(ModuleSettings.In(cx.Db, cx.Level));
        settings.Apply(ref series);
        cx.Reply.Ok();
    }

    private static void Alter(ref WriteContext cx)
    {
        if (AltersLinks(cx.Args))
        {
            AlterLinks(ref cx);
            return;
        }

        var settings = default(SeriesSettings);
        var series = cx.Db.Series(cx.Args[1]);
        if (settings.TryParse(cx.Args, from: 2, cx.Reply) && SeriesRows.IsThere(series, cx.Reply))
        {
            settings.Apply(ref series);
            cx.Reply.Ok();
        }
    }

    private static bool AltersLinks(CommandArgs args) => args.Count == 4 && Ascii.EqualsIgnoreCase(args[2], "LINKS"u8);

    private static void AlterLinks(ref WriteContext cx)
    {
        if (!SeriesRows.IsThere(cx.Db.Series(cx.Args[1]), cx.Reply))
        {
            return;
        }

        var links = SeriesLinks.Parse(cx.Args[3]);
        if (!links.IsSound() || !cx.Args[3].SequenceEqual(links.Encode()))
        {
            cx.Reply.Error("ERR TSDB: Couldn't parse LINKS"u8);
            return;
        }

        Link(cx.Db, cx.Args[1], links);
        cx.Reply.Ok();
    }

    /// <summary>Gives a series that exists other links, and tells replicas.</summary>
    public static void Link(WriteView db, ReadOnlySpan<byte> key, SeriesLinks links)
    {
        using var series = db.Series(key);
        var bytes = links.Encode();
        series.SetLinks(bytes);
        SeriesWords.WriteLinks(series.Changes, key, bytes);
    }

    /// <returns>The error; empty when the time is right.</returns>
    private static ReadOnlySpan<byte> ParseTime(ReadOnlySpan<byte> word, long nowMs, out long time)
    {
        time = nowMs;
        if (word is not [(byte)'*'] && !CommandNumbers.TryParse(word, out time))
        {
            return "ERR TSDB: invalid timestamp"u8;
        }

        return time < 0 ? "ERR TSDB: invalid timestamp, must be a nonnegative integer"u8 : default;
    }

    private static ReadOnlySpan<byte> ParseSample(CommandArgs args, int at, long nowMs, out Sample sample)
    {
        var error = ParseTime(args[at], nowMs, out var time);
        var isValue = SeriesRows.TryParseSampleValue(args[at + 1], out var value);
        sample = new Sample(time, value);
        return isValue ? error : SeriesRows.InvalidValue;
    }

    /// <summary>Makes the series by the command's options if it is absent. As in Redis, only such a series gets the rules of <c>ts-compaction-policy</c>.</summary>
    /// <returns>False after the error has been written.</returns>
    private static bool TryProvide(scoped in WriteContext cx, int from, ref SeriesValue series)
    {
        if (series.Exists)
        {
            return true;
        }

        if (series.IsWrongType)
        {
            return cx.Reply.Refuse(NoSeries);
        }

        var settings = default(SeriesSettings);
        var defaults = ModuleSettings.In(cx.Db, cx.Level);
        if (!settings.TryParse(cx.Args, from, cx.Reply) || !PolicyDestinations.Admits(cx, defaults.CompactionPolicy, settings.Labels))
        {
            return false;
        }

        var links = PolicyDestinations.Create(cx, defaults, settings.Labels);
        if (links.Rules.Count > 0)
        {
            series = series.View.Series(series.Key);
        }

        settings.Complete(defaults);
        settings.Apply(ref series);
        PolicyDestinations.Attach(cx.Db, series.Key, links);
        series = series.View.Series(series.Key);
        return true;
    }

    private static void Store(ref SeriesValue series, Sample sample, DuplicatePolicy policy, RespWriter reply, bool isElement = false)
    {
        if (SeriesWrites.Add(ref series, sample, policy, out var time) is { IsEmpty: false } error)
        {
            reply.ErrorAmong(error, isElement);
            return;
        }

        series.Dispose();
        reply.Integer(time);
    }

    private static void Add(ref WriteContext cx)
    {
        const int OptionsAt = 4;
        if (ParseSample(cx.Args, 2, cx.WallMs, out var sample) is { IsEmpty: false } error)
        {
            cx.Reply.Error(error);
            return;
        }

        var series = cx.Db.Series(cx.Args[1]);
        if (SeriesSettings.TryParsePolicy(cx.Args, OptionsAt, "ON_DUPLICATE"u8, cx.Reply, out var policy) && TryProvide(cx, OptionsAt, ref series))
        {
            Store(ref series, sample, policy, cx.Reply);
        }
    }

    private static void AddMany(ref WriteContext cx)
    {
        if (cx.Args.Count % 3 != 1)
        {
            _ = RespError.WrongArity(cx.Reply, cx.Args[0]);
            return;
        }

        cx.Reply.ArrayHeader(cx.Args.Count / 3);
        for (var at = 1; at < cx.Args.Count; at += 3)
        {
            var error = ParseSample(cx.Args, at + 1, cx.WallMs, out var sample);
            var series = cx.Db.Series(cx.Args[at]);
            if (error.IsEmpty && series.Exists)
            {
                Store(ref series, sample, DuplicatePolicy.None, cx.Reply, isElement: true);
            }
            else
            {
                cx.Reply.ErrorAmong(error.IsEmpty ? NoSeries : error, isElement: true);
            }
        }
    }

    private static void Increase(ref WriteContext cx, int sign)
    {
        const int OptionsAt = 3;
        var at = SeriesSettings.Behind(cx.Args, OptionsAt, "TIMESTAMP"u8);
        var error = ParseTime(at == 0 ? "*"u8 : SeriesSettings.Word(cx.Args, at), cx.WallMs, out var time);
        var series = cx.Db.Series(cx.Args[1]);
        var last = series.Head.Last;
        if (!SeriesRows.TryParseValue(cx.Args[2], out var amount) || double.IsInfinity(last.Value + (sign * amount)))
        {
            cx.Reply.Error("ERR TSDB: invalid increase/decrease value"u8);
        }
        else if (!error.IsEmpty || time < last.Time)
        {
            cx.Reply.Error(error.IsEmpty ? "TSDB: timestamp must be equal to or higher than the maximum existing timestamp"u8 : error);
        }
        else if (!last.IsNumber)
        {
            cx.Reply.Error("ERR TSDB: cannot increment/decrement NaN value"u8);
        }
        else if (TryProvide(cx, OptionsAt, ref series))
        {
            Store(ref series, new Sample(time, last.Value + (sign * amount)), DuplicatePolicy.Last, cx.Reply);
        }
    }

    private static void Delete(ref WriteContext cx)
    {
        var series = cx.Db.Series(cx.Args[1]);
        if (!SeriesRows.TryParseRange(cx.Args, 2, cx.Reply, out var from, out var to) || !SeriesRows.IsThere(series, cx.Reply))
        {
            return;
        }

        var cutoff = series.Head.Cutoff;
        if (Compaction.LiveLinks(cx.Db, cx.Args[1]).Rules.Exists(rule => Math.Max(0, rule.State.Buckets.StartOf(from)) < cutoff))
        {
            cx.Reply.Error("ERR TSDB: When a series has compactions, deleting samples or compaction buckets beyond the series retention period is not possible"u8);
            return;
        }

        to = Math.Min(to, series.Head.Last.Time);
        var removed = SeriesWrites.Remove(ref series, from, to);
        if (removed > 0)
        {
            Compaction.Refresh(ref series, from, to);
        }

        series.Dispose();
        cx.Reply.Integer(removed);
    }

    private static void CreateRule(ref WriteContext cx)
    {
        var (db, reply) = (cx.Db, cx.Reply);
        var args = cx.Args;
        if (!TryParseRule(args, reply, out var buckets))
        {
            return;
        }

        if (!SeriesRows.IsThere(db.Series(args[1]), reply) || !SeriesRows.IsThere(db.Series(args[2]), reply))
        {
            return;
        }

        var source = Compaction.LiveLinks(db, args[1]);
        var destination = Compaction.LiveLinks(db, args[2]);
        if (ConflictOf(source, destination) is { IsEmpty: false } error)
        {
            reply.Error(error);
            return;
        }

        source.Rules.Add((args[2].ToArray(), new RuleState { Buckets = buckets }));
        destination.Source = args[1].ToArray();
        SeriesWords.WriteRule(db.Series(args[1]).Changes, args[1], args[2], buckets);
        Link(db, args[1], source);
        Link(db, args[2], destination);
        reply.Ok();
    }

    /// <returns>False after the error has been written.</returns>
    private static bool TryParseRule(CommandArgs args, RespWriter reply, out Bucketing buckets)
    {
        buckets = default;
        if (args.Count > 7 || !Ascii.EqualsIgnoreCase(args[3], "AGGREGATION"u8))
        {
            return RespError.WrongArity(reply, args[0]);
        }

        if (!SeriesRows.TryParseDuration(args, 5, reply, out var duration) || !SeriesRows.TryParseAggregators(args[4], reply, out var kinds))
        {
            return false;
        }

        if (kinds.Length > 1)
        {
            return reply.Refuse("ERR TSDB: CREATERULE requires exactly one aggregation type"u8);
        }

        var alignment = 0L;
        if (args.Count == 7 && !SeriesRows.TryParseTime(args[6], out alignment))
        {
            return reply.Refuse("ERR TSDB: Couldn't parse alignTimestamp"u8);
        }

        if (args[1].SequenceEqual(args[2]))
        {
            return reply.Refuse("ERR TSDB: the source key and destination key should be different"u8);
        }

        buckets = new Bucketing(kinds[0], duration, alignment);
        return true;
    }

    /// <returns>The error; empty when a new rule may link the two series.</returns>
    private static ReadOnlySpan<byte> ConflictOf(SeriesLinks source, SeriesLinks destination) => (source, destination) switch
    {
        ({ Source: not null }, _) => ModuleErrors.SourceHasSource,
        (_, { Rules.Count: > 0 }) => ModuleErrors.DestinationHasRule,
        (_, { Source: not null }) => ModuleErrors.DestinationHasSource,
        ({ Rules.Count: >= CommandLimits.SeriesRulesMax }, _) => RespError.Compose("ERR TSDB: a series has at most "u8, CommandLimits.SeriesRulesMax, " rules"u8),
        _ => default,
    };

    private static void DeleteRule(ref WriteContext cx)
    {
        if (!SeriesRows.IsThere(cx.Db.Series(cx.Args[1]), cx.Reply))
        {
            return;
        }

        var source = Compaction.LiveLinks(cx.Db, cx.Args[1]);
        if (source.IndexOf(cx.Args[2]) is not (>= 0 and var rule))
        {
            cx.Reply.Error("ERR TSDB: compaction rule does not exist"u8);
            return;
        }

        source.Rules.RemoveAt(rule);
        SeriesWords.WriteRuleRemoval(cx.Db.Series(cx.Args[1]).Changes, cx.Args[1], cx.Args[2]);
        Link(cx.Db, cx.Args[1], source);
        Link(cx.Db, cx.Args[2], Compaction.LiveLinks(cx.Db, cx.Args[2]));
        cx.Reply.Ok();
    }
}
