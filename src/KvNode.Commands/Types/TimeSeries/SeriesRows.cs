using System.Text;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Makes the rows of time series, and the parts of replies that they share.</summary>
internal static class SeriesRows
{
    public static readonly CommandGroup Group = new("timeseries", AclCategories.TimeSeries, KeyEventKinds.Module, GroupValues.Collections);

    public static ReadOnlySpan<byte> InvalidValue => "ERR TSDB: invalid value"u8;

    /// <summary>Each write has a budget: a late sample lets each rule walk its bucket.</summary>
    /// <param name="removes">It only takes data away, so it runs in a full store too.</param>
    public static WriteCommand Write(string name, int arity, KeySpec keys, string syntax, string summary, WriteHandler run, bool removes = false, KeyReach reach = default) =>
        new(name, arity, keys, removes ? CommandFlags.None : CommandFlags.DenyOutOfSpace, Group, summary, run)
        {
            Syntax = syntax,
            Complexity = "O(M) for each sample, where M is the number of compaction rules.",
            Level = Since.BloomsAndTimeSeries,
            KeyAccess = KeyAccess.ReadWrite | (removes ? KeyAccess.Delete : KeyAccess.Update),
            Cost = new() { LeavesItems = true, Records = SeriesRecords.Of(name) },
            Event = EventOf(name == "TS.MADD" ? "TS.ADD" : name),
            Reach = reach,
            ShardRefusal = syntax.Contains("LABELS", StringComparison.Ordinal) ? RefuseSpreadLabels : null,
            Space = removes ? SpaceUse.Frees : SpaceUse.Adds,
        };

    /// <returns>False after the error has been written.</returns>
    public static bool IsThere(scoped in SeriesValue series, RespWriter reply) =>
        series.Exists || reply.Refuse(series.IsWrongType ? RespError.WrongType : "ERR TSDB: the key does not exist"u8);

    public static bool TryParseTime(ReadOnlySpan<byte> word, out long time) => CommandNumbers.TryParse(word, out time) && time >= 0;

    /// <summary>Reads a finite number. A minus zero becomes zero, because its text is the same.</summary>
    public static bool TryParseValue(ReadOnlySpan<byte> word, out double value)
    {
        var isNumber = RespDouble.TryParse(word, out value);
        value += 0.0;
        return isNumber && double.IsFinite(value);
    }

    /// <summary>Reads a finite number, or <c>nan</c> in any case and with any sign.</summary>
    public static bool TryParseSampleValue(ReadOnlySpan<byte> word, out double value)
    {
        if (TryParseValue(word, out value))
        {
            return true;
        }

        value = Sample.NaN;
        return Ascii.EqualsIgnoreCase(word is [(byte)'+' or (byte)'-', .. var rest] ? rest : word, "nan"u8);
    }

    /// <summary>Reads the two ends of a range, of which the first may be <c>-</c> and the second <c>+</c>.</summary>
    public static bool TryParseRange(CommandArgs args, int at, RespWriter reply, out long from, out long to)
    {
        (from, to) = (0, long.MaxValue);
        if (args[at] is not [(byte)'-'] && !TryParseTime(args[at], out from))
        {
            return reply.Refuse("ERR TSDB: wrong fromTimestamp"u8);
        }

        if (args[at + 1] is not [(byte)'+'] && !TryParseTime(args[at + 1], out to))
        {
            return reply.Refuse("ERR TSDB: wrong toTimestamp"u8);
        }

        return true;
    }

    /// <summary>Reads the duration of buckets.</summary>
    public static bool TryParseDuration(CommandArgs args, int at, RespWriter reply, out long duration)
    {
        if (!CommandNumbers.TryParse(SeriesSettings.Word(args, at), out duration))
        {
            return reply.Refuse("ERR TSDB: Couldn't parse AGGREGATION"u8);
        }

        return duration > 0 || reply.Refuse("ERR TSDB: bucketDuration must be greater than zero"u8);
    }

    /// <summary>Reads a list such as <c>min,max</c>.</summary>
    public static bool TryParseAggregators(ReadOnlySpan<byte> word, RespWriter reply, out Aggregator[] kinds)
    {
        kinds = [];
        foreach (var range in word.Split((byte)','))
        {
            var kind = Bucketing.Parse(word[range]);
            if (kind == Aggregator.None)
            {
                return reply.Refuse(word[range].IsEmpty ? "ERR TSDB: Empty aggregation type in list"u8 : "ERR TSDB: Unknown aggregation type"u8);
            }

            if (kinds.Length == CommandLimits.SeriesAggregatorsMax)
            {
                return reply.Refuse("ERR TSDB: Too many aggregation types"u8);
            }

            kinds = [.. kinds, kind];
        }

        return true;
    }

    /// <summary>Writes a sample, or an empty array for none.</summary>
    public static void WriteSample(RespWriter reply, Sample? sample)
    {
        reply.ArrayHeader(sample is null ? 0 : 2);
        if (sample is var (time, value))
        {
            reply.Integer(time);
            WriteValue(reply, value);
        }
    }

    public static void WriteValue(RespWriter reply, double value)
    {
        Span<byte> room = stackalloc byte[ShortDouble.BytesMax];
        var text = room[..ShortDouble.Write(value, room)];
        if (reply.Protocol == 3)
        {
            reply.Double(double.IsNaN(value) ? "nan"u8 : text);
        }
        else
        {
            reply.SimpleString(double.IsNaN(value) ? "NaN"u8 : text);
        }
    }

    /// <summary>Begins a map, which in RESP2 is an array of one array for each entry.</summary>
    public static void BeginEntries(RespWriter reply, long count)
    {
        if (reply.Protocol == 3)
        {
            reply.MapHeader(count);
        }
        else
        {
            reply.ArrayHeader(count);
        }
    }

    /// <summary>Begins such an entry, whose value has several parts.</summary>
    public static void BeginEntry(RespWriter reply, ReadOnlySpan<byte> name, int parts)
    {
        if (reply.Protocol == 3)
        {
            reply.Bulk(name);
            reply.ArrayHeader(parts);
        }
        else
        {
            reply.ArrayHeader(1 + parts);
            reply.Bulk(name);
        }
    }

    /// <param name="value">Empty: null.</param>
    public static void WriteLabel(RespWriter reply, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        if (reply.Protocol != 3)
        {
            reply.ArrayHeader(2);
        }

        reply.Bulk(name);
        reply.BulkOrNull(!value.IsEmpty, value);
    }

    public static void WriteLabels(RespWriter reply, ReadOnlySpan<byte> bytes)
    {
        BeginEntries(reply, SeriesLabels.CountIn(bytes));
        for (var labels = new SeriesLabels(bytes); labels.MoveNext();)
        {
            WriteLabel(reply, labels.Name, labels.Value);
        }
    }

    private static string? RefuseSpreadLabels(CommandArgs args, KeyScope scope) =>
        scope.Rule.HasAnchor && scope.Rule.IsSpread(scope.Database, args[1]) && SeriesSettings.Behind(args, 2, "LABELS"u8) is > 0 and var at && at < args.Count
            ? "ERR TSDB: a series in spread-keys cannot have labels, because queries by label see only the anchor shard"
            : null;

    /// <summary>A command of rules names its two keys by a suffix. Any other one does so for the destinations that its rules have written.</summary>
    private static KeyEventRule EventOf(string command)
    {
        var isOfRules = command.EndsWith("RULE", StringComparison.Ordinal);
        var name = command.ToLowerInvariant();
        var own = Encoding.ASCII.GetBytes(isOfRules ? name + ":src" : name);
        var other = Encoding.ASCII.GetBytes(isOfRules ? name + ":dest" : "ts.add:dest");
        return (in events) =>
        {
            foreach (var key in events.Changed)
            {
                var isDestination = !events.Args[1].SequenceEqual(key.Key) && (isOfRules || SeriesType.HasSource(events.MetadataOf(key)));
                if (isDestination && !key.Existed)
                {
                    // ts-compaction-policy has created it, and it has no sample yet.
                    events.Publish(KeyEventKinds.New, "new"u8, key);
                }
                else
                {
                    events.Plain(isDestination ? other : own, key);
                }
            }
        };
    }
}
