using KvNode.Commands.Table;
using KvNode.Commands.Table.Level1;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Streams.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>Reads from several streams at once, for oneself or as a consumer of a group.</summary>
internal static class StreamReadCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new ReadCommand("XREAD", -4, KeySpec.None, CommandFlags.Blocking | CommandFlags.MovableKeys, "stream",
            "Returns the entries of streams that come after given ids.", Read)
        {
            Syntax = "[COUNT count] [BLOCK milliseconds] <STREAMS key [key ...] id [id ...]>",
            Complexity = "O(N) with N being the number of elements being returned.",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
            KeyRules = new() { StreamsWordFrom = 1 },
            Cost = new() { LeavesItems = true, EndsIfLong = true, Work = static (args, db) => EstimateRead(args, db, ClusterLevel.OfThisProgram) },
            Level1 = new() { Work = static (args, db) => EstimateRead(args, db, ClusterLevel.First) },
            Long = Begin,
            Wait = StreamWaits.Reads,
        },
        new WriteCommand("XREADGROUP", -7, KeySpec.None, CommandFlags.Blocking | CommandFlags.MovableKeys, "stream",
            "Delivers entries that no consumer of a group has got yet, or returns what is pending for the consumer.", ReadGroup)
        {
            Syntax = "<GROUP group consumer> [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK] <STREAMS key [key ...] id [id ...]>",
            Complexity = "O(N) with N being the number of elements being returned.",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
            KeyRules = new() { StreamsWordFrom = 4 },
            Cost = new() { LeavesItems = true, PlainArgumentsMax = 0, Work = EstimateDeliveries, Records = GroupRecords.OfDeliveries },
            Level1 = new() { Work = StreamEstimates.OfDeliveries },
            Wait = StreamWaits.Deliveries,
            Event = StreamGroupCommands.NotifyNewConsumer,
            Space = SpaceUse.Takes,
        },
    ];

    private static void Read(ref ReadContext cx)
    {
        if (!StreamReadRequest.TryRead(cx.Args, cx.Reply, isGroup: false, cx.Level, out var request) || !AreReadable(ref cx, request))
        {
            return;
        }

        var start = cx.Reply.Length;
        var served = 0;
        for (var i = 0; i < request.Streams; i++)
        {
            var mark = cx.Reply.Length;
            BeginStream(cx.Reply, cx.Args[request.KeysAt + i]);
            using var stream = cx.Db.Stream(cx.Args[request.KeysAt + i]);
            using var entries = EntriesAfter(stream, cx.Args[request.KeysAt + request.Streams + i]);
            if (StreamReplies.WriteEntries(cx.Reply, entries, request.Count) > 0)
            {
                served++;
            }
            else
            {
                cx.Reply.Truncate(mark);
            }
        }

        End(cx.Reply, start, served);
    }

    /// <summary>The numbers of streams and of their entries stand before them. So it counts them first, and walks over them again.</summary>
    private static IEnumerator<Pause>? Begin(ref ReadContext cx)
    {
        if (!StreamReadRequest.TryRead(cx.Args, cx.Reply, isGroup: false, cx.Level, out var request) || !AreReadable(ref cx, request))
        {
            return null;
        }

        var found = new List<Part>();
        for (var i = request.KeysAt; i < request.KeysAt + request.Streams; i++)
        {
            using var stream = cx.Db.Stream(cx.Args[i]);
            if (FirstAfter(stream, cx.Args[i + request.Streams]) is { } first && stream.CountOf(first, StreamId.Last, request.Count) is > 0 and var count)
            {
                found.Add(new Part(cx.Args[i].ToArray(), first, count));
            }
        }

        WriteHeader(cx.Reply, found.Count);
        return Write(cx.Db, cx.Reply, found);
    }

    private static IEnumerator<Pause> Write(KeyspaceView db, RespWriter reply, List<Part> parts)
    {
        foreach (var part in parts)
        {
            BeginStream(reply, part.Key);
            reply.ArrayHeader(part.Entries);
            using var entries = StreamReplies.Write(reply, EntriesFrom(db, part), part.Entries);
            while (entries.MoveNext())
            {
                yield return default;
            }
        }
    }

    private static StreamCursor EntriesFrom(KeyspaceView db, Part part)
    {
        using var stream = db.Stream(part.Key);
        return stream.Scan(part.First, StreamId.Last);
    }

    private static StreamCursor EntriesAfter(StreamValue stream, ReadOnlySpan<byte> text) =>
        FirstAfter(stream, text) is { } first ? stream.Scan(first, StreamId.Last) : default;

    /// <summary>The id from which on XREAD returns entries; null: it returns none. With <c>+</c> it returns the last entry.</summary>
    private static StreamId? FirstAfter(StreamValue stream, ReadOnlySpan<byte> text)
    {
        if (text is [(byte)'+'])
        {
            using var last = stream.Scan(default, StreamId.Last, isDescending: true);
            return last.MoveNext() ? last.Id : null;
        }

        return StreamIds.TryParse(text, missing: 0, out var id) && id < stream.LastId ? id.Next : null;
    }

    private static bool AreReadable(ref ReadContext cx, in StreamReadRequest request)
    {
        for (var i = request.KeysAt; i < request.KeysAt + request.Streams; i++)
        {
            using var stream = cx.Stream(cx.Args[i]);
            if (stream.IsWrongType)
            {
                return false;
            }

            var id = cx.Args[i + request.Streams];
            if (id is [(byte)'>'])
            {
                return cx.Reply.Refuse("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option."u8);
            }

            if (id is not [(byte)'$'] && (id is not [(byte)'+'] || cx.Level < Since.Redis8Commands)
                && (!StreamIds.TryRead(id, cx.Reply, out var position) || FeedStream.HasGap(cx.Db, cx.Args[i], stream, position, cx.Level, cx.Reply)))
            {
                return false;
            }
        }

        return true;
    }

    private static long EstimateRead(CommandArgs args, KeyspaceView db, int level)
    {
        using var nobody = new RespWriter();
        var cost = 0L;
        _ = StreamReadRequest.TryRead(args, nobody, isGroup: false, level, out var request);
        for (var i = request.KeysAt; i < request.KeysAt + request.Streams && cost <= CommandLimits.PromptCostMax; i++)
        {
            using var stream = db.Stream(args[i]);
            var id = args[i + request.Streams];
            using var entries = stream.IsWrongType || (id is [(byte)'+'] && level < Since.Redis8Commands) ? default : EntriesAfter(stream, id);
            cost += StreamCommands.CostOf(entries, request.Count);
        }

        return cost;
    }

    /// <summary>In RESP3 the reply is a map; in RESP2 an array of pairs.</summary>
    private static void BeginStream(RespWriter reply, ReadOnlySpan<byte> key)
    {
        if (reply.Protocol != 3)
        {
            reply.ArrayHeader(2);
        }

        reply.Bulk(key);
    }

    private static void End(RespWriter reply, int start, int served)
    {
        var end = reply.Length;
        WriteHeader(reply, served);
        reply.MoveBack(end, start);
    }

    private static void WriteHeader(RespWriter reply, int served)
    {
        if (served == 0)
        {
            reply.NullArray();
        }
        else if (reply.Protocol == 3)
        {
            reply.MapHeader(served);
        }
        else
        {
            reply.ArrayHeader(served);
        }
    }

    private static void ReadGroup(ref WriteContext cx)
    {
        if (!StreamReadRequest.TryRead(cx.Args, cx.Reply, isGroup: true, cx.Level, out var request) || !HaveGroups(ref cx, request))
        {
            return;
        }

        var start = cx.Reply.Length;
        var served = 0;
        var delivery = new GroupDelivery(cx, request);
        for (var i = request.KeysAt; i < request.KeysAt + request.Streams && !delivery.IsFull; i++)
        {
            var mark = cx.Reply.Length;
            BeginStream(cx.Reply, cx.Args[i]);
            var stream = cx.Db.Stream(cx.Args[i]);
            if (delivery.TryServe(ref stream, cx.Args[i + request.Streams]))
            {
                served++;
            }
            else
            {
                cx.Reply.Truncate(mark);
            }
        }

        End(cx.Reply, start, served);
    }

    private static bool HaveGroups(ref WriteContext cx, in StreamReadRequest request)
    {
        for (var i = request.KeysAt; i < request.KeysAt + request.Streams; i++)
        {
            using var stream = cx.Stream(cx.Args[i]);
            if (stream.IsWrongType)
            {
                return false;
            }

            if (!stream.TryGetGroup(cx.Args[request.GroupAt], out var group))
            {
                StreamReplies.NoGroup(cx.Reply, cx.Args[i], cx.Args[request.GroupAt], "' in XREADGROUP with GROUP option"u8);
                return false;
            }

            var id = cx.Args[i + request.Streams];
            if (id is [(byte)'$'] || (id is [(byte)'+'] && cx.Level >= Since.Redis8Commands))
            {
                return cx.Reply.Refuse([
                    .. "ERR The "u8, .. id, .. " ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by "u8,
                    .. "specifying a proper ID, or use the > ID to get new messages. The "u8, .. id, .. " ID would just return an empty result set."u8]);
            }

            if ((id is not [(byte)'>'] && !StreamIds.TryRead(id, cx.Reply, out _))
                || (IsNew(id, out _) && FeedStream.HasGap(cx.Db, cx.Args[i], stream, group.LastId, cx.Level, cx.Reply)))
            {
                return false;
            }
        }

        return ShortNames.Fit(cx.Args[request.GroupAt + 1], cx.Level, cx.Reply);
    }

    /// <summary>The last possible id asks for new entries too, as in Redis.</summary>
    public static bool IsNew(ReadOnlySpan<byte> text, out StreamId after)
    {
        after = StreamId.Last;
        return text is [(byte)'>'] || !StreamIds.TryParse(text, missing: 0, out after) || after == StreamId.Last;
    }

    public static StreamCursor NewEntries(ref StreamValue stream, in StreamGroup group) =>
        group.LastId < stream.LastId ? stream.Scan(group.LastId.Next, StreamId.Last) : default;

    private static long EstimateDeliveries(CommandArgs args, KeyspaceView db)
    {
        using var nobody = new RespWriter();
        var cost = 0L;
        _ = StreamReadRequest.TryRead(args, nobody, isGroup: true, ClusterLevel.OfThisProgram, out var request);
        for (var i = request.KeysAt; i < request.KeysAt + request.Streams; i++)
        {
            var stream = db.Stream(args[i]);
            if (stream.IsWrongType || !stream.TryGetGroup(args[request.GroupAt], out var group))
            {
                continue;
            }

            if (!IsNew(args[i + request.Streams], out _))
            {
                _ = stream.TryGetConsumer(group, args[request.GroupAt + 1], out var consumer);
                cost += Math.Min(consumer.PendingCount, request.Count) * StreamCommands.EntryCost;
                continue;
            }

            // The first CLAIM of a group sorts all its pending entries.
            cost += request.ClaimIdleMs < 0 ? 0 : Math.Min(group.PendingCount, group.Queues.HasOwned ? request.Count : long.MaxValue) * StreamCommands.EntryCost;

            // Once the command is known to be long, the group's lag stands for the entries.
            using var entries = cost > CommandLimits.PromptCostMax ? default : NewEntries(ref stream, group);
            cost += StreamCommands.CostOf(entries, request.Count);
            if (cost > CommandLimits.PromptCostMax)
            {
                cost += Math.Min(Math.Clamp(stream.LagOf(group, ClusterLevel.OfThisProgram) ?? long.MaxValue, 0, stream.Length), request.Count) * StreamCommands.EntryCost;
            }
        }

        return cost;
    }

    /// <summary>A stream in the reply.</summary>
    /// <param name="First">The id from which on its entries come.</param>
    private readonly record struct Part(byte[] Key, StreamId First, long Entries);
}
