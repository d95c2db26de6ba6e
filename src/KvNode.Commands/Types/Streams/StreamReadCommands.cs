using KvNode.Commands.Table;
using KvNode.Commands.Table.Level1;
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
            KeyWordFrom = 1,
            LeavesItems = true,
            Work = EstimateRead,
            Long = Begin,
            Wait = StreamWaits.Reads,
        },
        new WriteCommand("XREADGROUP", -7, KeySpec.None, CommandFlags.Blocking | CommandFlags.MovableKeys, "stream",
            "Delivers entries that no consumer of a group has got yet, or returns what is pending for the consumer.", ReadGroup)
        {
            Syntax = "<GROUP group consumer> [COUNT count] [BLOCK milliseconds] [NOACK] <STREAMS key [key ...] id [id ...]>",
            Complexity = "O(N) with N being the number of elements being returned.",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
            KeyWordFrom = 4,
            LeavesItems = true,
            PlainArgumentsMax = 0,
            Work = EstimateDeliveries,
            Level1Work = StreamEstimates.OfDeliveries,
            Wait = StreamWaits.Deliveries,
            Event = StreamGroupCommands.NotifyNewConsumer,
        },
    ];

    private static void Read(ref ReadContext cx)
    {
        if (!StreamReadRequest.TryRead(cx.Args, cx.Reply, isGroup: false, out var request) || !AreReadable(ref cx, request))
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
        if (!StreamReadRequest.TryRead(cx.Args, cx.Reply, isGroup: false, out var request) || !AreReadable(ref cx, request))
        {
            return null;
        }

        var found = new List<Part>();
        for (var i = request.KeysAt; i < request.KeysAt + request.Streams; i++)
        {
            using var stream = cx.Db.Stream(cx.Args[i]);
            if (StreamIds.TryParse(cx.Args[i + request.Streams], missing: 0, out var after) && after < stream.LastId
                && stream.CountOf(after.Next, StreamId.Last, request.Count) is > 0 and var count)
            {
                found.Add(new Part(cx.Args[i].ToArray(), after.Next, count));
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
        StreamIds.TryParse(text, missing: 0, out var id) && id < stream.LastId ? stream.Scan(id.Next, StreamId.Last) : default;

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

            if (id is not [(byte)'$'] && !StreamIds.TryRead(id, cx.Reply, out _))
            {
                return false;
            }
        }

        return true;
    }

    private static long EstimateRead(CommandArgs args, KeyspaceView db)
    {
        using var nobody = new RespWriter();
        var cost = 0L;
        _ = StreamReadRequest.TryRead(args, nobody, isGroup: false, out var request);
        for (var i = request.KeysAt; i < request.KeysAt + request.Streams && cost <= CommandLimits.PromptCostMax; i++)
        {
            using var stream = db.Stream(args[i]);
            using var entries = stream.IsWrongType ? default : EntriesAfter(stream, args[i + request.Streams]);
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
        if (!StreamReadRequest.TryRead(cx.Args, cx.Reply, isGroup: true, out var request) || !HaveGroups(ref cx, request))
        {
            return;
        }

        var start = cx.Reply.Length;
        var served = 0;
        var room = new DeliveryRoom(cx.Level);
        for (var i = request.KeysAt; i < request.KeysAt + request.Streams && !room.IsFull; i++)
        {
            served += Serve(ref cx, request, i, ref room) ? 1 : 0;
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

            if (!stream.TryGetGroup(cx.Args[request.GroupAt], out _))
            {
                StreamReplies.NoGroup(cx.Reply, cx.Args[i], cx.Args[request.GroupAt], "' in XREADGROUP with GROUP option"u8);
                return false;
            }

            var id = cx.Args[i + request.Streams];
            if (id is [(byte)'$'])
            {
                return cx.Reply.Refuse("ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by "u8
                    + "specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set."u8);
            }

            if (id is not [(byte)'>'] && !StreamIds.TryRead(id, cx.Reply, out _))
            {
                return false;
            }
        }

        return ShortNames.Fit(cx.Args[request.GroupAt + 1], cx.Level, cx.Reply);
    }

    /// <summary>Delivers from one stream.</summary>
    /// <returns>False when there was nothing new.</returns>
    private static bool Serve(ref WriteContext cx, in StreamReadRequest request, int keyAt, ref DeliveryRoom room)
    {
        var stream = cx.Db.Stream(cx.Args[keyAt]);
        _ = stream.TryGetGroup(cx.Args[request.GroupAt], out var group);
        var start = cx.Reply.Length;
        BeginStream(cx.Reply, cx.Args[keyAt]);
        var name = cx.Args[request.GroupAt + 1];
        var isServed = true;
        if (IsNew(cx.Args[keyAt + request.Streams], out var after))
        {
            isServed = TryDeliver(ref stream, ref group, name, request, cx.Reply, cx.NowMs, ref room);
        }
        else
        {
            DeliverAgain(ref stream, ref group, name, after, request.Count, cx.Reply, cx.NowMs, ref room);
        }

        if (!isServed)
        {
            cx.Reply.Truncate(start);
        }

        stream.Dispose();
        return isServed;
    }

    /// <summary>The last possible id asks for new entries too, as in Redis.</summary>
    public static bool IsNew(ReadOnlySpan<byte> text, out StreamId after)
    {
        after = StreamId.Last;
        return text is [(byte)'>'] || !StreamIds.TryParse(text, missing: 0, out after) || after == StreamId.Last;
    }

    public static StreamCursor NewEntries(ref StreamValue stream, in StreamGroup group) =>
        group.LastId < stream.LastId ? stream.Scan(group.LastId.Next, StreamId.Last) : default;

    private static bool TryDeliver(
        ref StreamValue stream, ref StreamGroup group, ReadOnlySpan<byte> name, in StreamReadRequest request, RespWriter reply, long nowMs,
        ref DeliveryRoom room)
    {
        using var entries = NewEntries(ref stream, group);
        if (!entries.MoveNext())
        {
            return false;
        }

        var consumer = StreamGroupCommands.Seen(ref stream, ref group, name, nowMs);
        var start = reply.Length;
        var delivered = 0L;
        do
        {
            var id = entries.Id;
            StreamReplies.WriteEntry(reply, id, entries.Value);
            room.Take(entries.Value);
            stream.CountRead(ref group, id);
            delivered++;
            if (!request.IsWithoutAcknowledgement)
            {
                // XGROUP SETID can make a group read what is pending already.
                _ = stream.TryGetPending(group, id, out var before);
                stream.SetPending(ref group, ref consumer, id, before.Consumer, nowMs, count: 1);
            }
        }
        while (delivered < request.Count && !room.IsFull && entries.MoveNext());

        reply.InsertArrayHeader(start, delivered);
        stream.Save(group, ref consumer);
        stream.Save(ref group);
        return true;
    }

    /// <summary>Returns what is pending for the consumer. Of an entry that was deleted only the id is left.</summary>
    private static void DeliverAgain(
        ref StreamValue stream, ref StreamGroup group, ReadOnlySpan<byte> name, StreamId after, long most, RespWriter reply, long nowMs,
        ref DeliveryRoom room)
    {
        var consumer = StreamGroupCommands.Seen(ref stream, ref group, name, nowMs);
        var start = reply.Length;
        var delivered = 0L;
        using var pending = stream.ScanPending(group, consumer, after.Next, StreamId.Last);
        for (; delivered < most && !room.IsFull && pending.MoveNext(); delivered++)
        {
            var id = pending.Id;
            if (!stream.TryGet(id, out var entry))
            {
                reply.ArrayHeader(2);
                StreamIds.Write(reply, id);
                reply.NullArray();
                room.Take(default);
                continue;
            }

            StreamReplies.WriteEntry(reply, id, entry);
            room.Take(entry);
            _ = stream.TryGetPending(group, id, out var before);
            stream.SetPending(ref group, ref consumer, id, before.Consumer, nowMs, before.Count + 1);
        }

        reply.InsertArrayHeader(start, delivered);
        stream.Save(group, ref consumer);
        stream.Save(ref group);
    }

    private static long EstimateDeliveries(CommandArgs args, KeyspaceView db)
    {
        using var nobody = new RespWriter();
        var cost = 0L;
        _ = StreamReadRequest.TryRead(args, nobody, isGroup: true, out var request);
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

            // Once the command is known to be long, the group's lag stands for the entries.
            using var entries = cost > CommandLimits.PromptCostMax ? default : NewEntries(ref stream, group);
            cost += StreamCommands.CostOf(entries, request.Count);
            if (cost > CommandLimits.PromptCostMax)
            {
                cost += Math.Min(Math.Clamp(stream.LagOf(group) ?? long.MaxValue, 0, stream.Length), request.Count) * StreamCommands.EntryCost;
            }
        }

        return cost;
    }

    /// <summary>A stream in the reply.</summary>
    /// <param name="First">The id from which on its entries come.</param>
    private readonly record struct Part(byte[] Key, StreamId First, long Entries);
}
