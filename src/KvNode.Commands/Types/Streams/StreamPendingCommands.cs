using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>Entries that were delivered and not acknowledged yet.</summary>
internal static class StreamPendingCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("XACK", -4, KeySpec.At(1), CommandFlags.Fast, "stream",
            "Acknowledges entries: they are no longer pending. Returns how many were.", Acknowledge)
        {
            Syntax = "key group id [id ...]",
            Complexity = "O(1) for each message ID processed.",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { Records = GroupRecords.OfAcknowledge },
            Event = KeyEvent.None,
            Space = SpaceUse.Frees,
        },
        new ReadCommand("XPENDING", -3, KeySpec.At(1), CommandFlags.None, "stream",
            "Returns what is pending in a group: a summary, or entries within a range of ids.", Pending)
        {
            Syntax = "key group [[IDLE min-idle-time] start end count [consumer]]",
            Complexity = "O(N) with N being the number of elements returned.",
            Since = "5.0.0",
            Tips = ["nondeterministic_output"],
            Cost = new() { LeavesItems = true, Work = EstimatePending },
        },
    ];

    private static void Acknowledge(ref WriteContext cx)
    {
        using var stream = cx.Stream(cx.Args[1]);
        if (stream.IsWrongType)
        {
            return;
        }

        var isFound = stream.TryGetGroup(cx.Args[2], out var group);
        for (var i = 3; isFound && i < cx.Args.Count; i++)
        {
            if (!StreamIds.TryRead(cx.Args[i], cx.Reply, out _))
            {
                return;
            }
        }

        var acknowledged = 0;
        var consumer = default(StreamConsumer);
        for (var i = 3; isFound && i < cx.Args.Count; i++)
        {
            _ = StreamIds.TryParse(cx.Args[i], missing: 0, out var id);
            if (!stream.TryGetPending(group, id, out var delivery))
            {
                continue;
            }

            if (consumer.Number != delivery.Consumer)
            {
                if (acknowledged > 0)
                {
                    stream.Save(group, ref consumer);
                }

                consumer = stream.ConsumerAt(group, delivery.Consumer);
            }

            stream.RemovePending(ref group, ref consumer, id);
            acknowledged++;
        }

        if (acknowledged > 0)
        {
            stream.Save(group, ref consumer);
            stream.Save(ref group);
        }

        cx.Db.NameChanges(acknowledged);
        cx.Reply.Integer(acknowledged);
    }

    private static void Pending(ref ReadContext cx)
    {
        if (!PendingRequest.TryRead(cx.Args, cx.Reply, out var request))
        {
            return;
        }

        using var stream = cx.Stream(cx.Args[1]);
        if (stream.IsWrongType)
        {
            return;
        }

        if (!stream.TryGetGroup(cx.Args[2], out var group))
        {
            StreamReplies.NoGroup(cx.Reply, cx.Args[1], cx.Args[2]);
        }
        else if (cx.Args.Count == 3)
        {
            Summarize(stream, group, cx.Reply);
        }
        else
        {
            List(stream, group, request, cx.Args, cx.NowMs, cx.Reply);
        }
    }

    private static void Summarize(in StreamValue stream, in StreamGroup group, RespWriter reply)
    {
        reply.ArrayHeader(4);
        reply.Integer(group.PendingCount);
        if (group.PendingCount == 0)
        {
            reply.Null();
            reply.Null();
            reply.NullArray();
            return;
        }

        foreach (var isLast in (ReadOnlySpan<bool>)[false, true])
        {
            using var ids = stream.ScanPending(group, default, StreamId.Last, isLast);
            _ = ids.MoveNext();
            StreamIds.Write(reply, ids.Id);
        }

        var start = reply.Length;
        var listed = 0;
        using var consumers = stream.ScanConsumers(group);
        while (consumers.MoveNext())
        {
            var consumer = stream.ConsumerAt(group, consumers.Number);
            if (consumer.PendingCount > 0)
            {
                reply.ArrayHeader(2);
                reply.Bulk(consumers.Name);
                reply.Bulk(CommandNumbers.Text(consumer.PendingCount));
                listed++;
            }
        }

        reply.InsertArrayHeader(start, listed);
    }

    private static void List(in StreamValue stream, in StreamGroup group, in PendingRequest request, CommandArgs args, long nowMs, RespWriter reply)
    {
        var consumer = default(StreamConsumer);
        if (request.ConsumerAt > 0 && !stream.TryGetConsumer(group, args[request.ConsumerAt], out consumer))
        {
            reply.ArrayHeader(0);
            return;
        }

        var start = reply.Length;
        var listed = 0L;
        using var pending = request.ConsumerAt > 0
            ? stream.ScanPending(group, consumer, request.First, request.Last) : stream.ScanPending(group, request.First, request.Last);
        using var deliveries = new DeliveryReader();
        while (listed < request.Count && pending.MoveNext())
        {
            var delivery = deliveries.Read(stream, group, pending);
            if (request.IdleMsMin != 0 && !delivery.IsReleased && nowMs - delivery.TimeMs < request.IdleMsMin)
            {
                continue;
            }

            reply.ArrayHeader(4);
            StreamIds.Write(reply, pending.Id);
            reply.Bulk(stream.NameOfConsumer(group, delivery.Consumer));
            reply.Integer(delivery.IsReleased ? -1 : Math.Max(nowMs - delivery.TimeMs, 0));
            reply.Integer(delivery.Count);
            listed++;
        }

        reply.InsertArrayHeader(start, listed);
    }

    /// <summary>Entries that IDLE leaves out cost a look too.</summary>
    private static long EstimatePending(CommandArgs args, KeyspaceView db)
    {
        using var nobody = new RespWriter();
        using var stream = db.Stream(args[1]);
        return stream.IsWrongType || !PendingRequest.TryRead(args, nobody, out var request) || !stream.TryGetGroup(args[2], out var group) ? 0
            : StreamCommands.EntryCost * (args.Count == 3 ? group.ConsumerCount
                : Math.Min(request.IdleMsMin == 0 ? request.Count : long.MaxValue, group.PendingCount));
    }

    /// <summary>The arguments of XPENDING behind the group.</summary>
    private struct PendingRequest
    {
        public long IdleMsMin { get; private set; }

        public StreamId First { get; private set; }

        public StreamId Last { get; private set; }

        public long Count { get; private set; }

        /// <summary>0: entries of all consumers.</summary>
        public int ConsumerAt { get; private set; }

        public static bool TryRead(CommandArgs args, RespWriter reply, out PendingRequest request)
        {
            request = default;
            if (args.Count == 3)
            {
                return true;
            }

            var at = 3;
            var idleMs = 0L;
            if (args.Count >= 6 && Ascii.EqualsIgnoreCase(args[3], "IDLE"u8))
            {
                if (!CommandNumbers.TryParse(args[4], out idleMs))
                {
                    return reply.Refuse(RespError.NotInteger);
                }

                at = 5;
            }

            if (args.Count < at + 3 || args.Count > 9)
            {
                return reply.Refuse(RespError.Syntax);
            }

            if (!CommandNumbers.TryParse(args[at + 2], out var count))
            {
                return reply.Refuse(RespError.NotInteger);
            }

            if (!StreamIds.TryReadBound(args[at], isLast: false, reply, out var first)
                || !StreamIds.TryReadBound(args[at + 1], isLast: true, reply, out var last))
            {
                return false;
            }

            request = new PendingRequest
            {
                IdleMsMin = idleMs,
                First = first,
                Last = last,
                Count = Math.Max(count, 0),
                ConsumerAt = at + 3 < args.Count ? at + 3 : 0,
            };
            return true;
        }
    }
}
