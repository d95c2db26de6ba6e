using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>The options of TS.RANGE, TS.MRANGE, TS.MGET and their like. It holds copies, because a long reply outlives the arguments.</summary>
internal sealed class SeriesQuery
{
    private const int TimesMax = 128;
    private const int SelectedLabelsMax = 50;

    private static readonly string[] Keywords =
    [
        "LATEST", "FILTER_BY_TS", "FILTER_BY_VALUE", "COUNT", "ALIGN", "AGGREGATION", "BUCKETTIMESTAMP", "EMPTY", "EXCLUDEEMPTY", "WITHLABELS", "SELECTED_LABELS",
        "FILTER", "GROUPBY",
    ];

    private readonly List<Aggregator[]> _aggregators = [];
    private byte[]? _alignment;
    private byte[]? _bucketTime;

    public bool IsReverse { get; init; }

    /// <inheritdoc cref="Table.ReadContext.Level"/>
    public int Level { get; init; } = ClusterLevel.OfThisProgram;

    /// <summary>The number of keys that the command names. AGGREGATION has one list of aggregators for each.</summary>
    public int Keys { get; init; } = 1;

    public long From { get; private set; }

    public long To { get; private set; }

    public bool WantsLatest { get; private set; }

    /// <summary>Ascending; null: any time.</summary>
    public long[]? Times { get; private set; }

    public (double Min, double Max)? Values { get; private set; }

    public long Count { get; private set; } = long.MaxValue;

    /// <summary>Its kind is the first of all aggregators. See <see cref="AggregatorsOf"/>.</summary>
    public Bucketing Buckets { get; private set; }

    /// <summary>The distance of a bucket's reported time from its start.</summary>
    public long BucketOffset { get; private set; }

    public bool WantsEmpty { get; private set; }

    /// <summary>The reply leaves out each series without a result.</summary>
    public bool ExcludesEmpty { get; private set; }

    public bool WantsLabels { get; private set; }

    public List<byte[]> SelectedLabels { get; } = [];

    public List<byte[]>? Filters { get; private set; }

    public byte[]? GroupLabel { get; private set; }

    public Aggregator Reducer { get; private set; }

    /// <summary>The query for the first samples from a time on.</summary>
    public static SeriesQuery Since(long from, long count) => new() { From = from, To = long.MaxValue, Count = count };

    /// <returns>Empty without AGGREGATION.</returns>
    public Aggregator[] AggregatorsOf(int keyNumber) => _aggregators.Count == 0 ? [] : _aggregators[keyNumber];

    /// <returns>False after the error has been written.</returns>
    public bool TryParseRange(CommandArgs args, int at, RespWriter reply)
    {
        if (!SeriesRows.TryParseRange(args, at, reply, out var from, out var to))
        {
            return false;
        }

        (From, To) = (from, to);
        if (!TryParseOptions(args, at + 2, reply))
        {
            return false;
        }

        var isFromOpen = args[at] is [(byte)'-'];
        var isToOpen = args[at + 1] is [(byte)'+'];
        return TryAlign(isFromOpen, isToOpen, reply) && TryPlaceBuckets(reply);
    }

    /// <summary>Passes over words that are no option, as Redis does.</summary>
    public bool TryParseOptions(CommandArgs args, int at, RespWriter reply)
    {
        while (at < args.Count)
        {
            var keyword = KeywordOf(args[at++]);
            if (!TryParseOption(keyword, args, ref at, reply))
            {
                return false;
            }
        }

        if (WantsLabels && SelectedLabels.Count > 0)
        {
            return reply.Refuse("ERR TSDB: cannot accept WITHLABELS and SELECT_LABELS together"u8);
        }

        if (GroupLabel is not null && AggregatorsOf(0).Length > 1)
        {
            return reply.Refuse("ERR TSDB: GROUPBY is not allowed when multiple aggregators are specified"u8);
        }

        if (GroupLabel is not null && ExcludesEmpty)
        {
            return reply.Refuse("ERR TSDB: EXCLUDEEMPTY is not allowed with GROUPBY"u8);
        }

        return true;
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

    /// <param name="at">The position behind the keyword. It moves behind the option's words.</param>
    private bool TryParseOption(string? keyword, CommandArgs args, ref int at, RespWriter reply)
    {
        WantsLatest |= keyword == "LATEST";
        WantsEmpty |= keyword == "EMPTY";
        ExcludesEmpty |= keyword == "EXCLUDEEMPTY";
        WantsLabels |= keyword == "WITHLABELS";
        switch (keyword)
        {
            case "FILTER_BY_TS":
                return TryParseTimes(args, ref at, reply);
            case "FILTER_BY_VALUE":
                return TryParseValues(args, ref at, reply);
            case "COUNT":
                return TryParseCount(args, ref at, reply);
            case "ALIGN":
                _alignment = SeriesSettings.Word(args, at++).ToArray();
                return true;
            case "BUCKETTIMESTAMP":
                _bucketTime = SeriesSettings.Word(args, at++).ToArray();
                return true;
            case "AGGREGATION":
                return TryParseAggregation(args, ref at, reply);
            case "SELECTED_LABELS":
                return TryParseSelectedLabels(args, ref at, reply);
            case "FILTER":
                Filters = TakeList(args, ref at);
                return Filters.Count > 0 || reply.Refuse("ERR TSDB: missing labels for filter argument"u8);
            case "GROUPBY":
                return TryParseGroup(args, ref at, reply);
            default:
                return true;
        }
    }

    private bool TryParseCount(CommandArgs args, ref int at, RespWriter reply)
    {
        if (at == args.Count)
        {
            return reply.Refuse("ERR TSDB: COUNT argument is missing"u8);
        }

        if (!CommandNumbers.TryParse(args[at], out var count))
        {
            return reply.Refuse("ERR TSDB: Couldn't parse COUNT"u8);
        }

        if (count <= 0)
        {
            return reply.Refuse("ERR TSDB: Invalid COUNT value"u8);
        }

        Count = count;
        at++;
        return true;
    }

    private bool TryParseAggregation(CommandArgs args, ref int at, RespWriter reply)
    {
        var durationAt = at;
        while (durationAt < args.Count && !CommandNumbers.TryParse(args[durationAt], out _))
        {
            durationAt++;
        }

        if (Keys > 1 && durationAt != at + Keys)
        {
            return reply.Refuse("ERR TSDB: the number of AGGREGATION arguments must be equal to numkeys"u8);
        }

        if (!SeriesRows.TryParseDuration(args, at + Keys, reply, out var duration))
        {
            return false;
        }

        _aggregators.Clear();
        for (var i = 0; i < Keys; i++)
        {
            if (!SeriesRows.TryParseAggregators(args[at + i], reply, out var kinds))
            {
                return false;
            }

            _aggregators.Add(kinds);
        }

        Buckets = new Bucketing(_aggregators[0][0], duration, Alignment: 0);
        at += Keys + 1;
        return true;
    }

    private bool TryParseSelectedLabels(CommandArgs args, ref int at, RespWriter reply)
    {
        SelectedLabels.AddRange(TakeList(args, ref at));
        return SelectedLabels.Count switch
        {
            0 => reply.Refuse("ERR TSDB: SELECT_LABELS should have at least 1 parameter"u8),
            > SelectedLabelsMax => reply.Refuse("ERR TSDB: reached max size for SELECT_LABELS"u8),
            _ => true,
        };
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

    private bool TryParseValues(CommandArgs args, ref int at, RespWriter reply)
    {
        if (at + 1 >= args.Count)
        {
            return reply.Refuse("ERR TSDB: FILTER_BY_VALUE one or more arguments are missing"u8);
        }

        if (!RespDouble.TryParse(args[at], out var min))
        {
            return reply.Refuse("ERR TSDB: Couldn't parse MIN"u8);
        }

        if (!RespDouble.TryParse(args[at + 1], out var max))
        {
            return reply.Refuse("ERR TSDB: Couldn't parse MAX"u8);
        }

        Values = (min, max);
        at += 2;
        return true;
    }

    private bool TryParseGroup(CommandArgs args, ref int at, RespWriter reply)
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
        at += 3;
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
        if (!isStart && !isEnd && !SeriesRows.TryParseTime(_alignment, out time))
        {
            return reply.Refuse("ERR TSDB: unknown ALIGN parameter"u8);
        }

        if (!Buckets.IsSound)
        {
            return reply.Refuse("ERR TSDB: ALIGN parameter can only be used with AGGREGATION"u8);
        }

        if (isStart && isFromOpen)
        {
            return reply.Refuse("ERR TSDB: start alignment can only be used with explicit start timestamp"u8);
        }

        if (isEnd && isToOpen)
        {
            return reply.Refuse("ERR TSDB: end alignment can only be used with explicit end timestamp"u8);
        }

        Buckets = Buckets with { Alignment = time };
        return true;
    }

    private bool TryPlaceBuckets(RespWriter reply)
    {
        if (WantsEmpty && !Buckets.IsSound)
        {
            return reply.Refuse("ERR TSDB: EMPTY flag should be the 3rd or 5th flag after AGGREGATION flag"u8);
        }

        if (_bucketTime is null)
        {
            return true;
        }

        if (!Buckets.IsSound)
        {
            return reply.Refuse("ERR TSDB: BUCKETTIMESTAMP flag should be the 3rd or 4th flag after AGGREGATION flag"u8);
        }

        if (IsOneOf(_bucketTime, "+", "end", "high"))
        {
            BucketOffset = Buckets.Duration;
        }
        else if (IsOneOf(_bucketTime, "~", "mid"))
        {
            BucketOffset = Buckets.Duration / 2;
        }
        else if (!IsOneOf(_bucketTime, "-", "start", "low"))
        {
            return reply.Refuse("ERR TSDB: unknown BUCKETTIMESTAMP parameter"u8);
        }

        return true;
    }
}
