using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Types.Common.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>XINFO: what a stream, its groups and their consumers are at.</summary>
internal static class StreamInfoCommands
{
    private const long FullCountDefault = 10;

    // Redis's default for a node of its tree. Its other limit is 4096 bytes.
    private const long NodeEntriesMax = 100;

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("XINFO", "stream", "Shows a stream, its groups and their consumers.")
        {
            Since = "5.0.0",
            Subcommands = Subcommands(),
        },
    ];

    private static CommandSpec[] Subcommands() =>
    [
        new ReadCommand("XINFO|CONSUMERS", 4, KeySpec.At(2), CommandFlags.None, "stream", "Returns the consumers of a group.", Consumers)
        {
            Syntax = "key group",
            Tips = ["nondeterministic_output"],
            Cost = new() { LeavesItems = true, Work = static (args, db) => EstimateNames(args, db, inGroup: true) },
        },
        new ReadCommand("XINFO|GROUPS", 3, KeySpec.At(2), CommandFlags.None, "stream", "Returns the groups of a stream.", Groups)
        {
            Syntax = "key",
            Cost = new() { LeavesItems = true, Work = static (args, db) => EstimateNames(args, db, inGroup: false) },
        },
        new ReadCommand("XINFO|STREAM", -3, KeySpec.At(2), CommandFlags.None, "stream", "Returns what a stream is at.", Stream)
        {
            Syntax = "key [FULL [COUNT count]]",
            Cost = new() { LeavesItems = true, Work = EstimateStream },
            Level1 = new() { Work = AllItems.Of(first: 2, last: 2) },
        },
        CommandHelp.Row("XINFO", "stream", "5.0.0"),
    ];

    public static bool IsThere(in StreamValue stream, RespWriter reply) =>
        !stream.IsWrongType && (stream.Exists || reply.Refuse(RespError.NoSuchKey));

    /// <summary>The setting is a part of the replicated state, so each node gives a script the same reply.</summary>
    private static XInfoFields FieldsOf(in ReadContext cx) => cx.Level switch
    {
        ClusterLevel.First => XInfoFields.Oldest,
        Since.Redis8Commands => XInfoFields.All,
        _ => ClusterSettings.In(cx.Db).ShownXInfoFields,
    };

    private static void Consumers(ref ReadContext cx)
    {
        using var stream = cx.Stream(cx.Args[2]);
        if (!IsThere(stream, cx.Reply))
        {
            return;
        }

        if (!stream.TryGetGroup(cx.Args[3], out var group))
        {
            RespError.Naming(cx.Reply, "NOGROUP No such consumer group '"u8, cx.Args[3], "' for key name '"u8, cx.Args[2], "'"u8);
            return;
        }

        var hasActiveTimes = FieldsOf(cx) != XInfoFields.Oldest;
        cx.Reply.ArrayHeader(group.ConsumerCount);
        using var consumers = stream.ScanConsumers(group);
        while (consumers.MoveNext())
        {
            var consumer = stream.ConsumerAt(group, consumers.Number);
            cx.Reply.MapHeader(hasActiveTimes ? 4 : 3);
            cx.Reply.Pair("name"u8, consumers.Name);
            cx.Reply.Pair("pending"u8, consumer.PendingCount);
            cx.Reply.Pair("idle"u8, Math.Max(cx.NowMs - consumer.SeenMs, 0));
            if (hasActiveTimes)
            {
                cx.Reply.Pair("inactive"u8, consumer.ActiveMs == StreamConsumer.Never ? -1 : Math.Max(cx.NowMs - consumer.ActiveMs, 0));
            }
        }
    }

    private static void Groups(ref ReadContext cx)
    {
        var stream = cx.Stream(cx.Args[2]);
        if (!IsThere(stream, cx.Reply))
        {
            return;
        }

        cx.Reply.ArrayHeader(stream.GroupCount);
        using var groups = stream.ScanGroups();
        while (groups.MoveNext())
        {
            var group = stream.GroupAt(groups.Number);
            cx.Reply.MapHeader(6);
            cx.Reply.Pair("name"u8, groups.Name);
            cx.Reply.Pair("consumers"u8, group.ConsumerCount);
            cx.Reply.Pair("pending"u8, group.PendingCount);
            PairOfId(cx.Reply, "last-delivered-id"u8, group.LastId);
            PairOrNull(cx.Reply, "entries-read"u8, group.EntriesRead == StreamGroup.UnknownCount ? null : group.EntriesRead);
            PairOrNull(cx.Reply, "lag"u8, stream.LagOf(group, cx.Level));
        }
    }

    private static void Stream(ref ReadContext cx)
    {
        var stream = cx.Stream(cx.Args[2]);
        if (IsThere(stream, cx.Reply) && TryReadOptions(cx.Args, cx.Reply, out var isFull, out var count))
        {
            var fields = FieldsOf(cx);
            var producers = fields == XInfoFields.Oldest ? default : StreamProducers.Of(ref stream);
            var hasProducers = fields == XInfoFields.All || (fields == XInfoFields.Used && !producers.IsUnused);
            cx.Reply.MapHeader((isFull ? 9 : 10) + (hasProducers ? 6 : 0));
            var nodes = (stream.Length + NodeEntriesMax - 1) / NodeEntriesMax;
            cx.Reply.Pair("length"u8, stream.Length);
            cx.Reply.Pair("radix-tree-keys"u8, nodes);
            cx.Reply.Pair("radix-tree-nodes"u8, nodes + 1);
            PairOfId(cx.Reply, "last-generated-id"u8, stream.LastId);
            PairOfId(cx.Reply, "max-deleted-entry-id"u8, stream.GreatestDeletedId);
            cx.Reply.Pair("entries-added"u8, stream.EntriesAdded);
            PairOfId(cx.Reply, "recorded-first-entry-id"u8, stream.FirstId);
            if (hasProducers)
            {
                WriteProducers(ref stream, producers, cx.Reply, cx.WallMs);
            }

            if (isFull)
            {
                WriteContent(ref stream, cx.Reply, count, cx.Level, fields);
            }
            else
            {
                cx.Reply.Pair("groups"u8, stream.GroupCount);
                cx.Reply.Bulk("first-entry"u8);
                using var first = stream.Scan(default, StreamId.Last);
                StreamReplies.WriteEdge(cx.Reply, first);
                cx.Reply.Bulk("last-entry"u8);
                using var last = stream.Scan(default, StreamId.Last, isDescending: true);
                StreamReplies.WriteEdge(cx.Reply, last);
            }
        }

        stream.Dispose();
    }

    private static void WriteProducers(ref StreamValue stream, in StreamProducers producers, RespWriter reply, long nowMs)
    {
        var live = producers.CountLive(ref stream, nowMs);
        reply.Pair("idmp-duration"u8, producers.DurationSeconds);
        reply.Pair("idmp-maxsize"u8, producers.MessagesMax);
        reply.Pair("pids-tracked"u8, live.Producers);
        reply.Pair("iids-tracked"u8, live.Messages);
        reply.Pair("iids-added"u8, producers.Added);
        reply.Pair("iids-duplicates"u8, producers.Duplicates);
    }

    private static void WriteContent(ref StreamValue stream, RespWriter reply, long count, int level, XInfoFields fields)
    {
        reply.Bulk("entries"u8);
        using (var entries = stream.Scan(default, StreamId.Last))
        {
            _ = StreamReplies.WriteEntries(reply, entries, count);
        }

        reply.Bulk("groups"u8);
        reply.ArrayHeader(stream.GroupCount);
        using var groups = stream.ScanGroups();
        while (groups.MoveNext())
        {
            var group = stream.GroupAt(groups.Number);
            var hasReleased = fields == XInfoFields.All || (fields == XInfoFields.Used && stream.HasEverReleased(group));
            reply.MapHeader(hasReleased ? 8 : 7);
            reply.Pair("name"u8, groups.Name);
            PairOfId(reply, "last-delivered-id"u8, group.LastId);
            PairOrNull(reply, "entries-read"u8, group.EntriesRead == StreamGroup.UnknownCount ? null : group.EntriesRead);
            PairOrNull(reply, "lag"u8, stream.LagOf(group, level));
            reply.Pair("pel-count"u8, group.PendingCount);
            if (hasReleased)
            {
                reply.Pair("nacked-count"u8, ReleasedEntries.CountOf(stream, group));
            }

            reply.Bulk("pending"u8);
            using var pending = stream.ScanPending(group, default, StreamId.Last);
            WritePending(stream, group, pending, reply, count, withConsumer: true);
            reply.Bulk("consumers"u8);
            WriteConsumers(stream, group, reply, count, hasActiveTimes: fields != XInfoFields.Oldest);
        }
    }

    private static void WriteConsumers(in StreamValue stream, in StreamGroup group, RespWriter reply, long count, bool hasActiveTimes)
    {
        reply.ArrayHeader(group.ConsumerCount);
        using var consumers = stream.ScanConsumers(group);
        while (consumers.MoveNext())
        {
            var consumer = stream.ConsumerAt(group, consumers.Number);
            reply.MapHeader(hasActiveTimes ? 5 : 4);
            reply.Pair("name"u8, consumers.Name);
            reply.Pair("seen-time"u8, stream.ClockOffset.ToWall(consumer.SeenMs));
            if (hasActiveTimes)
            {
                reply.Pair("active-time"u8, stream.ClockOffset.ToWall(consumer.ActiveMs));
            }

            reply.Pair("pel-count"u8, consumer.PendingCount);
            reply.Bulk("pending"u8);
            using var pending = stream.ScanPending(group, consumer, default, StreamId.Last);
            WritePending(stream, group, pending, reply, count, withConsumer: false);
        }
    }

    private static void WritePending(
        in StreamValue stream, in StreamGroup group, in StreamCursor pending, RespWriter reply, long count, bool withConsumer)
    {
        var start = reply.Length;
        var written = 0L;
        using var deliveries = new DeliveryReader();
        for (; written < count && pending.MoveNext(); written++)
        {
            var delivery = deliveries.Read(stream, group, pending);
            reply.ArrayHeader(withConsumer ? 4 : 3);
            StreamIds.Write(reply, pending.Id);
            if (withConsumer)
            {
                reply.Bulk(stream.NameOfConsumer(group, delivery.Consumer));
            }

            reply.Integer(stream.ClockOffset.ToWall(delivery.TimeMs));
            reply.Integer(delivery.Count);
        }

        reply.InsertArrayHeader(start, written);
    }

    /// <summary>COUNT limits the entries of the stream, and the pending ones of each group and consumer; 0 for all.</summary>
    private static bool TryReadOptions(CommandArgs args, RespWriter reply, out bool isFull, out long count)
    {
        isFull = args.Count > 3;
        count = FullCountDefault;
        if (!isFull)
        {
            return true;
        }

        if (args.Count is not (4 or 6) || !Ascii.EqualsIgnoreCase(args[3], "FULL"u8)
            || (args.Count == 6 && !Ascii.EqualsIgnoreCase(args[4], "COUNT"u8)))
        {
            RespError.WrongSubcommandArity(reply, args[0], args[1]);
            return false;
        }

        if (args.Count == 6 && !CommandNumbers.TryParse(args[5], out count))
        {
            return reply.Refuse(RespError.NotInteger);
        }

        count = count < 0 ? FullCountDefault : count == 0 ? long.MaxValue : count;
        return true;
    }

    /// <summary>FULL shows each group and consumer, and some of their pending entries: all items beside the entries stand for them.</summary>
    private static long EstimateStream(CommandArgs args, KeyspaceView db)
    {
        using var nobody = new RespWriter();
        using var stream = db.Stream(args[2]);
        if (stream.IsWrongType || !TryReadOptions(args, nobody, out var isFull, out var count))
        {
            return 0;
        }

        using var first = stream.Scan(default, StreamId.Last);
        using var last = stream.Scan(default, StreamId.Last, isDescending: true);
        return StreamCommands.CostOf(first, isFull ? count : 1)
            + (isFull ? (db.CountItems(args[2]) - stream.Length) * CommandCost.StepCost
                : StreamCommands.CostOf(last, 1) + StreamProducerCommands.EstimateMessages(args[2], db));
    }

    private static long EstimateNames(CommandArgs args, KeyspaceView db, bool inGroup)
    {
        using var stream = db.Stream(args[2]);
        return StreamCommands.EntryCost * (stream.IsWrongType ? 0 : !inGroup ? stream.GroupCount
            : stream.TryGetGroup(args[3], out var group) ? group.ConsumerCount : 0);
    }

    private static void PairOfId(RespWriter reply, ReadOnlySpan<byte> name, StreamId id)
    {
        reply.Bulk(name);
        StreamIds.Write(reply, id);
    }

    private static void PairOrNull(RespWriter reply, ReadOnlySpan<byte> name, long? value)
    {
        reply.Bulk(name);
        if (value is { } number)
        {
            reply.Integer(number);
        }
        else
        {
            reply.Null();
        }
    }
}
