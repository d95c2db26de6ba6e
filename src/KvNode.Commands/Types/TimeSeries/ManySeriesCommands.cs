using System.Runtime.InteropServices;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>The reads that find series by their labels.</summary>
internal static class ManySeriesCommands
{
    private const string Labels = "[WITHLABELS] [SELECTED_LABELS label [label ...]]";
    private const string Filter = "<FILTER filter [filter ...]>";
    private const string Ranges = $"from to {SeriesReadCommands.RangeOptions} [EXCLUDEEMPTY] {Labels} {Filter} [GROUPBY label reduce reducer]";

    // The memory of one time in a group: its aggregate in a table that doubles, and its result.
    private const int GroupedTimeBytes = 192;

    public static CommandSpec[] Table { get; } =
    [
        Row("TS.QUERYINDEX", -2, "filter [filter ...]", "Returns the keys of the series whose labels pass all filters.", ListKeys),
        Row("TS.QUERYLABELS", -2, "<LABELS | VALUES label> [FILTER filter [filter ...]]", "Returns the names of labels, or the values of one, of all series or of those that pass.",
            ListLabels),
        Row("TS.MGET", -3, $"[LATEST] {Labels} {Filter}", "Returns the newest sample of each series whose labels pass all filters.", GetMany),
        Row("TS.MRANGE", -5, Ranges, "Returns a range of each series whose labels pass all filters, or of each group of them.", static (ref cx) => Range(ref cx, isReverse: false)),
        Row("TS.MREVRANGE", -5, Ranges, "Returns the same as TS.MRANGE, from the newest to the oldest.", static (ref cx) => Range(ref cx, isReverse: true)),
    ];

    private static ReadCommand Row(string name, int arity, string syntax, string summary, LongReply reply) =>
        new(name, arity, KeySpec.None, CommandFlags.Slow, SeriesRows.Group, summary, reply)
        {
            Syntax = syntax,
            Complexity = "O(N+M) where N is the number of series that have the rarest label, and M that of the samples that are read.",
            Level = Since.BloomsAndTimeSeries,
            Reach = new() { NeedsAllKeys = static _ => true, Right = UnnamedRight.ReadFound, DryRun = (in cx, user, args) => DryRun(cx, user, name, args) },
            Routing = new() { Crossing = Crossing.Anchor },
            ShardRefusal = (_, scope) => scope.Rule.HasAnchor ? null
                : $"ERR {name} is not allowed in a shard, because other shards may have series that match; read each series by its key",
        };

    /// <returns>The keys of the series that pass, if the user may read them all; null after the error has been written.</returns>
    /// <remarks>Under <c>acl-strict-keyspace</c> it leaves the others out. An error would betray their labels, and let one application break another's queries.</remarks>
    private static List<byte[]>? Find(in ReadContext cx, IEnumerable<byte[]> filters)
    {
        var keys = LabelFilter.Find(cx.Db, filters, cx.Reply);
        if (keys is not null && cx.State.Users.IsStrict)
        {
            var (readable, meter) = (ReadableKeys.Of(cx), cx.Db.Meter);
            return keys.FindAll(key => readable.Contains(key, meter));
        }

        if (keys is null || ReadableKeys.Of(cx).ContainsAll(keys, cx.Db.Meter))
        {
            return keys;
        }

        var error = "NOPERM TSDB: current user doesn't have read permission to one or more keys that match the specified filter"u8;
        ReadableKeys.Deny(cx.State, cx.Args, cx.Reply, isWithinTransaction: cx.ScriptBudget is not null, error);
        return null;
    }

    /// <summary>A query that is wrong in another way gets that error before its rights are checked.</summary>
    private static string? DryRun(in ReadContext cx, Caller user, string name, CommandArgs args)
    {
        using var nobody = new RespWriter();
        var query = new SeriesQuery();
        IEnumerable<byte[]>? filters = name switch
        {
            "TS.QUERYINDEX" => args.CopyFrom(1),
            "TS.MGET" when query.TryParseOptions(args, 1, nobody) => query.Filters,
            "TS.MRANGE" or "TS.MREVRANGE" when query.TryParseRange(args, 1, nobody) => query.Filters,
            _ => null,
        };
        var keys = filters is null || cx.State.Users.IsStrict ? null : LabelFilter.Find(cx.Db, filters, nobody);
        var isAllowed = keys is null || ReadableKeys.Of(cx.State, user, args, cx.Db.Database).ContainsAll(keys, cx.Db.Meter);
        return isAllowed ? null : $"User {user.Name} has no permissions to read all series that match";
    }

    private static IEnumerator<Pause>? ListKeys(ref ReadContext cx)
    {
        if (Find(cx, cx.Args.CopyFrom(1)) is not { } keys)
        {
            return null;
        }

        var reply = cx.Reply;
        reply.SetHeader(keys.Count);
        return Each(keys, key => reply.Bulk(key));
    }

    /// <summary>As in Redis, it skips the series that the user may not read.</summary>
    private static IEnumerator<Pause>? ListLabels(ref ReadContext cx)
    {
        var (db, reply) = (cx.Db, cx.Reply);
        if (!TryParseLabelQuery(cx.Args, reply, out var name, out var filters))
        {
            return null;
        }

        var keys = filters is null ? LabelIndex.AllKeys(db).Where(key => LabelFilter.MayFind(db, key)) : LabelFilter.Find(db, filters, reply);
        if (keys is null)
        {
            return null;
        }

        var words = new HashSet<byte[]>(KeyComparer.Instance);
        var lookup = words.GetAlternateLookup<ReadOnlySpan<byte>>();
        var readable = ReadableKeys.Of(cx);
        foreach (var key in keys.Where(key => readable.Contains(key, db.Meter)))
        {
            for (var labels = new SeriesLabels(db.Series(key).Labels); labels.MoveNext();)
            {
                db.Meter.Compute(1);
                var word = name is null ? labels.Name : labels.Value;
                var isAsked = name is null || labels.Name.SequenceEqual(name);
                if (isAsked && lookup.Add(word))
                {
                    db.Meter.Hold(LabelFilter.KeyBytes + word.Length);
                }
            }
        }

        reply.SetHeader(words.Count);
        return Each([.. words.Order(KeyComparer.Instance)], word => reply.Bulk(word));
    }

    /// <param name="name">The label whose values the command asks for; null: it asks for names.</param>
    /// <param name="filters">Null: it asks about all series.</param>
    /// <returns>False after the error has been written.</returns>
    private static bool TryParseLabelQuery(CommandArgs args, RespWriter reply, out byte[]? name, out byte[][]? filters)
    {
        name = null;
        filters = null;
        var at = 2;
        if (Ascii.EqualsIgnoreCase(args[1], "VALUES"u8))
        {
            if (at == args.Count)
            {
                return RespError.WrongArity(reply, args[0]);
            }

            name = args[at++].ToArray();
        }
        else if (!Ascii.EqualsIgnoreCase(args[1], "LABELS"u8))
        {
            return reply.Refuse("ERR TSDB: unknown subtype, must be one of LABELS|VALUES"u8);
        }

        if (at == args.Count)
        {
            return true;
        }

        if (!Ascii.EqualsIgnoreCase(args[at], "FILTER"u8))
        {
            return reply.Refuse("ERR TSDB: unknown argument, expected FILTER"u8);
        }

        filters = args.CopyFrom(at + 1);
        return filters.Length > 0 || reply.Refuse("ERR TSDB: FILTER given with no filter expressions"u8);
    }

    private static IEnumerator<Pause> Each(List<byte[]> keys, Action<byte[]> write)
    {
        foreach (var key in keys)
        {
            write(key);
            yield return default;
        }
    }

    private static IEnumerator<Pause>? GetMany(ref ReadContext cx)
    {
        var query = new SeriesQuery();
        var (db, reply) = (cx.Db, cx.Reply);
        if (!query.TryParseOptions(cx.Args, 1, reply))
        {
            return null;
        }

        if (query.Filters is null)
        {
            _ = RespError.WrongArity(reply, cx.Args[0]);
            return null;
        }

        if (Find(cx, query.Filters) is not { } keys)
        {
            return null;
        }

        SeriesRows.BeginEntries(reply, keys.Count);
        return Each(keys, key =>
        {
            SeriesRows.BeginEntry(reply, key, parts: 2);
            WriteLabels(reply, query, db.Series(key).Labels);
            SeriesRows.WriteSample(reply, SeriesReadCommands.Newest(db, key, query.WantsLatest));
        });
    }

    private static IEnumerator<Pause>? Range(ref ReadContext cx, bool isReverse)
    {
        var query = new SeriesQuery { IsReverse = isReverse, Level = cx.Level };
        var (db, reply) = (cx.Db, cx.Reply);
        if (!query.TryParseRange(cx.Args, 1, reply))
        {
            return null;
        }

        if (query.Filters is null)
        {
            reply.Error("ERR TSDB: missing FILTER argument"u8);
            return null;
        }

        if (Find(cx, query.Filters) is not { } keys)
        {
            return null;
        }

        if (query.WantsEmpty && keys.Exists(key => new RangeWalk(db, key, query).HasTooManyBuckets()))
        {
            reply.Error(SeriesReadCommands.TooManyBuckets);
            return null;
        }

        if (query.ExcludesEmpty)
        {
            _ = keys.RemoveAll(key => !new RangeWalk(db, key, query).Results().Any());
        }

        if (query.GroupLabel is null)
        {
            SeriesRows.BeginEntries(reply, keys.Count);
            return WriteSeries(db, reply, query, keys);
        }

        // A script's meter has a bound that is the same on all nodes. Any other read has that of its node.
        var bytesMax = db.Meter.IsOn ? long.MaxValue : WorkBudget.In(db, cx.State.OwnMemory).BytesMax;
        if (Reduce(db, query, keys, bytesMax) is not { } groups)
        {
            reply.Error(RespError.Compose("ERR TSDB: GROUPBY needs more than "u8, bytesMax, " bytes of memory; use AGGREGATION, COUNT or a shorter range"u8));
            return null;
        }

        SeriesRows.BeginEntries(reply, groups.Count);
        return WriteGroups(reply, query, groups);
    }

    private static IEnumerator<Pause> WriteSeries(KeyspaceView db, RespWriter reply, SeriesQuery query, List<byte[]> keys)
    {
        foreach (var key in keys)
        {
            SeriesRows.BeginEntry(reply, key, parts: reply.Protocol == 3 ? 3 : 2);
            WriteLabels(reply, query, db.Series(key).Labels);
            WriteFact(reply, "aggregators"u8, Array.ConvertAll(query.AggregatorsOf(0), NameOf));
            using var samples = RangeReply.Begin(reply, new RangeWalk(db, key, query).Results());
            do
            {
                yield return default;
            }
            while (samples.MoveNext());
        }
    }

    /// <summary>Takes one series after the other, in the order of their keys. So the memory depends on the number of different times, and not on that of series.</summary>
    /// <returns>The groups by the value of their label; null: they need too much memory.</returns>
    private static SortedDictionary<byte[], Group>? Reduce(KeyspaceView db, SeriesQuery query, List<byte[]> keys, long bytesMax)
    {
        var groups = new SortedDictionary<byte[], Group>(KeyComparer.Instance);
        foreach (var key in keys)
        {
            var value = SeriesLabels.Find(db.Series(key).Labels, query.GroupLabel).ToArray();
            if (value.Length == 0)
            {
                continue;
            }

            if (!groups.TryGetValue(value, out var group))
            {
                group = new Group([], []);
                groups[value] = group;
                db.Meter.Hold(GroupedTimeBytes + value.Length);
            }

            group.Sources.Add(key);
            foreach (var (time, values) in new RangeWalk(db, key, query).Results())
            {
                ref var aggregate = ref CollectionsMarshal.GetValueRefOrAddDefault(group.Times, time, out var exists);
                aggregate.Add(query.Reducer, new Sample(time, values[0]));
                if (!exists)
                {
                    db.Meter.Hold(GroupedTimeBytes);
                    bytesMax -= GroupedTimeBytes;
                }

                if (bytesMax < 0)
                {
                    return null;
                }
            }
        }

        return groups;
    }

    private static IEnumerator<Pause> WriteGroups(RespWriter reply, SeriesQuery query, SortedDictionary<byte[], Group> groups)
    {
        foreach (var (value, group) in groups)
        {
            SeriesRows.BeginEntry(reply, [.. query.GroupLabel!, (byte)'=', .. value], parts: reply.Protocol == 3 ? 4 : 2);
            WriteGroupLabels(reply, query, value, group.Sources);
            WriteFact(reply, "reducers"u8, [NameOf(query.Reducer)]);
            WriteFact(reply, "sources"u8, [.. group.Sources]);
            var count = (int)Math.Min(query.Count, group.Times.Count);
            reply.ArrayHeader(count);
            foreach (var time in (query.IsReverse ? group.Times.Keys.OrderDescending() : group.Times.Keys.Order()).Take(count))
            {
                var aggregate = group.Times[time];
                var hasValue = aggregate.Count > 0 || Aggregate.IsCount(query.Reducer);
                SeriesRows.WriteSample(reply, new Sample(time, hasValue ? aggregate.Result(query.Reducer) : Sample.NaN));
                yield return default;
            }
        }
    }

    private static byte[] NameOf(Aggregator kind) => Encoding.ASCII.GetBytes(Bucketing.NameOf(kind));

    /// <summary>Only RESP3 has these.</summary>
    private static void WriteFact(RespWriter reply, ReadOnlySpan<byte> name, byte[][] words)
    {
        if (reply.Protocol == 3)
        {
            reply.MapHeader(1);
            reply.Bulk(name);
            reply.Bulks(words);
        }
    }

    private static void WriteLabels(RespWriter reply, SeriesQuery query, ReadOnlySpan<byte> labels)
    {
        if (query.WantsLabels)
        {
            SeriesRows.WriteLabels(reply, labels);
            return;
        }

        SeriesRows.BeginEntries(reply, query.SelectedLabels.Count);
        foreach (var name in query.SelectedLabels)
        {
            SeriesRows.WriteLabel(reply, name, SeriesLabels.Find(labels, name));
        }
    }

    /// <summary>RESP2 names the reducer and the sources as two more labels.</summary>
    private static void WriteGroupLabels(RespWriter reply, SeriesQuery query, byte[] value, List<byte[]> sources)
    {
        (byte[] Name, byte[] Value)[] labels =
        [
            (query.GroupLabel!, value),
            ("__reducer__"u8.ToArray(), NameOf(query.Reducer)),
            ("__source__"u8.ToArray(), [.. sources.SelectMany(static key => key.Prepend((byte)',')).Skip(1)]),
        ];
        var names = query.WantsLabels ? [.. labels.Take(reply.Protocol == 3 ? 1 : labels.Length).Select(static label => label.Name)] : query.SelectedLabels;
        SeriesRows.BeginEntries(reply, names.Count);
        foreach (var name in names)
        {
            SeriesRows.WriteLabel(reply, name, Array.Find(labels, label => label.Name.AsSpan().SequenceEqual(name)).Value);
        }
    }

    private sealed record Group(List<byte[]> Sources, Dictionary<long, Aggregate> Times);
}
