using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>The options of TS.RANGE, TS.MRANGE, TS.MGET and their like. It holds copies, because a long reply outlives the arguments.</summary>
internal sealed class SeriesQuery
{
    private const int TimesMax = 128;
    private const int SelectedLabelsMax = 50;

    private static readonly string[] Keywords =
        ["LATEST", "FILTER_BY_TS", "FILTER_BY_VALUE", "COUNT", "ALIGN", "AGGREGATION", "BUCKETTIMESTAMP", "EMPTY", "WITHLABELS", "SELECTED_LABELS", "FILTER", "GROUPBY"];

    private byte[]? _alignment;
    private byte[]? _bucketTime;

    public bool IsReverse { get; init; }

    public long From { get; private set; }

    public long To { get; private set; }

    public bool WantsLatest { get; private set; }

    /// <summary>Ascending; null: any time.</summary>
    public long[]? Times { get; private set; }

    public (double Min, double Max)? Values { get; private set; }

    public long Count { get; private set; } = long.MaxValue;

    public Bucketing Buckets { get; private set; }

    /// <summary>The distance of a bucket's reported time from its start.</summary>
    public long BucketOffset { get; private set; }

    public bool WantsEmpty { get; private set; }

    public bool WantsLabels { get; private set; }

    public List<byte[]> SelectedLabels { get; } = [];

    public List<byte[]>? Filters { get; private set; }

    public byte[]? GroupLabel { get; private set; }

    public Aggregator Reducer { get; private set; }

    /// <returns>False after the error has been written.</returns>
    public bool TryParseRange(CommandArgs args, int at, RespWriter reply)
    {
        if (!SeriesRows.TryParseRange(args, at, reply, out var from, out var to))
        {
            return false;
        }

        (From, To) = (from, to);
        return TryParseOptions(args, at + 2, reply) && TryAlign(args[at] is [(byte)'-'], args[at + 1] is [(byte)'+'], reply) && TryPlaceBuckets(reply);
    }

    /// <summary>Passes over words that are no option, as Redis does.</summary>
    public bool TryParseOptions(CommandArgs args, int at, RespWriter reply)
    {
        while (at < args.Count)
        {
            if (!TryParseOption(KeywordOf(args[at++]), args, ref at, reply))
            {
                return false;
            }
        }

        return !WantsLabels || SelectedLabels.Count == 0 || reply.Refuse("ERR TSDB: cannot accept WITHLABELS and SELECT_LABELS together"u8);
    }

    private static string? KeywordOf(ReadOnlySpan<byte> word)
    {
        foreach (var keyword in Keywords)
        {
            if (Ascii.EqualsIgnoreCase(word, keyword))
            {
                return keyword;
            }
        }

        return null;
    }

    private static List<byte[]> TakeList(CommandArgs args, ref int at)
    {
        var words = new List<byte[]>();
        while (at < args.Count && KeywordOf(args[at]) is null)
        {
            words.Add(args[at++].ToArray());
        }

        return words;
    }

    private static bool IsOneOf(byte[] word, params ReadOnlySpan<string> names) => names.Contains(Encoding.Latin1.GetString(word), StringComparer.OrdinalIgnoreCase);

    private bool TryParseOption(string? keyword, CommandArgs args, ref int at, RespWriter reply)
    {
        WantsLatest |= keyword == "LATEST";
        WantsEmpty |= keyword == "EMPTY";
        WantsLabels |= keyword == "WITHLABELS";
        switch (keyword)
        {
            case "FILTER_BY_TS":
                return TryParseTimes(args, ref at, reply);
            case "FILTER_BY_VALUE":
                return TryParseValues(args, (at += 2) - 2, reply);
            case "COUNT":
                var isNumber = CommandNumbers.TryParse(SeriesSettings.Word(args, at++), out var count);
                Count = count;
                return (at <= args.Count || reply.Refuse("ERR TSDB: COUNT argument is missing"u8))
                    && (isNumber || reply.Refuse("ERR TSDB: Couldn't parse COUNT"u8)) && (count > 0 || reply.Refuse("ERR TSDB: Invalid COUNT value"u8));
            case "ALIGN":
                _alignment = SeriesSettings.Word(args, at++).ToArray();
                return true;
            case "BUCKETTIMESTAMP":
                _bucketTime = SeriesSettings.Word(args, at++).ToArray();
                return true;
            case "AGGREGATION":
                var isRight = SeriesRows.TryParseBuckets(args, (at += 2) - 2, reply, out var buckets);
                Buckets = buckets;
                return isRight;
            case "SELECTED_LABELS":
                SelectedLabels.AddRange(TakeList(args, ref at));
                return (SelectedLabels.Count > 0 || reply.Refuse("ERR TSDB: SELECT_LABELS should have at least 1 parameter"u8))
                    && (SelectedLabels.Count <= SelectedLabelsMax || reply.Refuse("ERR TSDB: reached max size for SELECT_LABELS"u8));
            case "FILTER":
                Filters = TakeList(args, ref at);
                return Filters.Count > 0 || reply.Refuse("ERR TSDB: missing labels for filter argument"u8);
            case "GROUPBY":
                return TryParseGroup(args, (at += 3) - 3, reply);
            default:
                return true;
        }
    }

    private bool TryParseTimes(CommandArgs args, ref int at, RespWriter reply)
    {
        var times = new List<long>();
        for (; times.Count < TimesMax && at < args.Count && SeriesRows.TryParseTime(args[at], out var time); at++)
        {
            times.Add(time);
        }

        Times = [.. times.Order()];
        return times.Count > 0 || reply.Refuse("ERR TSDB: FILTER_BY_TS one or more arguments are missing"u8);
    }

    private bool TryParseValues(CommandArgs args, int at, RespWriter reply)
    {
        if (at + 1 >= args.Count)
        {
            return reply.Refuse("ERR TSDB: FILTER_BY_VALUE one or more arguments are missing"u8);
        }

        var hasMin = RespDouble.TryParse(args[at], out var min);
        var hasMax = RespDouble.TryParse(args[at + 1], out var max);
        Values = (min, max);
        return (hasMin && hasMax) || reply.Refuse(hasMin ? "ERR TSDB: Couldn't parse MAX"u8 : "ERR TSDB: Couldn't parse MIN"u8);
    }

    private bool TryParseGroup(CommandArgs args, int at, RespWriter reply)
    {
        if (Filters is null)
        {
            return reply.Refuse("ERR TSDB: GROUPBY should always come after filter"u8);
        }

        if (at + 2 >= args.Count || !Ascii.EqualsIgnoreCase(args[at + 1], "REDUCE"u8))
        {
            return RespError.WrongArity(reply, args[0]);
        }

        GroupLabel = args[at].ToArray();
        Reducer = Bucketing.Parse(args[at + 2]);
        return Reducer is not (Aggregator.None or Aggregator.First or Aggregator.Last or Aggregator.Twa) || reply.Refuse("ERR TSDB: Invalid reducer type"u8);
    }

    private bool TryAlign(bool isFromOpen, bool isToOpen, RespWriter reply)
    {
        if (_alignment is null)
        {
            return true;
        }

        var isStart = IsOneOf(_alignment, "start", "-");
        var isEnd = IsOneOf(_alignment, "end", "+");
        var time = isStart ? From : To;
        var isRight = (isStart || isEnd || SeriesRows.TryParseTime(_alignment, out time) || reply.Refuse("ERR TSDB: unknown ALIGN parameter"u8))
            && (Buckets.IsSound || reply.Refuse("ERR TSDB: ALIGN parameter can only be used with AGGREGATION"u8))
            && (!(isStart && isFromOpen) || reply.Refuse("ERR TSDB: start alignment can only be used with explicit start timestamp"u8))
            && (!(isEnd && isToOpen) || reply.Refuse("ERR TSDB: end alignment can only be used with explicit end timestamp"u8));
        Buckets = Buckets with { Alignment = time };
        return isRight;
    }

    private bool TryPlaceBuckets(RespWriter reply)
    {
        if (!Buckets.IsSound)
        {
            return (!WantsEmpty || reply.Refuse("ERR TSDB: EMPTY flag should be the 3rd or 5th flag after AGGREGATION flag"u8))
                && (_bucketTime is null || reply.Refuse("ERR TSDB: BUCKETTIMESTAMP flag should be the 3rd or 4th flag after AGGREGATION flag"u8));
        }

        if (_bucketTime is null || IsOneOf(_bucketTime, "-", "start", "low"))
        {
            return true;
        }

        var isEnd = IsOneOf(_bucketTime, "+", "end", "high");
        BucketOffset = isEnd ? Buckets.Duration : Buckets.Duration / 2;
        return isEnd || IsOneOf(_bucketTime, "~", "mid") || reply.Refuse("ERR TSDB: unknown BUCKETTIMESTAMP parameter"u8);
    }
}
