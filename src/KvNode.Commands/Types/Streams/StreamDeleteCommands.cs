using System.Text;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>Deletes entries with regard to the groups that need them.</summary>
internal static class StreamDeleteCommands
{
    // The answers for one id.
    private const int Absent = -1;
    private const int Deleted = 1;
    private const int Kept = 2;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("XDELEX", -5, KeySpec.At(1), CommandFlags.Fast, "stream",
            "Deletes entries. For each id it returns 1, or -1 if there is no such entry, or 2 if a group needs it.", static (ref cx) => Run(ref cx, optionsAt: 2))
        {
            Syntax = "key [KEEPREF | DELREF | ACKED] <IDS numids id [id ...]>",
            Complexity = "O(1) for each entry; with DELREF or ACKED, for each entry and group.",
            Since = "8.2.0",
            Level = Since.Redis8Commands,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Delete,
            Cost = new() { LeavesItems = true, PlainArgumentsMax = 0, Work = Estimate, Records = StreamRecords.OfDelete(idsFrom: 2) },
            Event = Notify,
            Space = SpaceUse.Frees,
        },
        new WriteCommand("XACKDEL", -6, KeySpec.At(1), CommandFlags.Fast, "stream",
            "Acknowledges entries and deletes them. For each id it returns 1, or -1 if it was not pending, or 2 if another group needs it.",
            static (ref cx) => Run(ref cx, optionsAt: 3))
        {
            Syntax = "key group [KEEPREF | DELREF | ACKED] <IDS numids id [id ...]>",
            Complexity = "O(1) for each entry; with DELREF or ACKED, for each entry and group.",
            Since = "8.2.0",
            Level = Since.Redis8Commands,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update | KeyAccess.Delete,
            Cost = new() { LeavesItems = true, PlainArgumentsMax = 0, Work = Estimate, Records = StreamRecords.OfDelete(idsFrom: 3) },
            Event = Notify,
            Space = SpaceUse.Frees,
        },
    ];

    /// <param name="optionsAt">3 if a group stands before the options.</param>
    private static void Run(ref WriteContext cx, int optionsAt)
    {
        var stream = cx.Stream(cx.Args[1]);
        if (stream.IsWrongType || FeedStream.Refuses(cx) || !TryReadOptions(cx.Args, optionsAt, cx.Reply, out var mode, out var ids))
        {
            return;
        }

        var group = default(StreamGroup);
        if (!stream.Exists || (optionsAt == 3 && !stream.TryGetGroup(cx.Args[2], out group)))
        {
            cx.Reply.ArrayHeader(ids.Count);
            for (var i = 0; i < ids.Count; i++)
            {
                cx.Reply.Integer(Absent);
            }
        }
        else if (ids.AreRight(cx.Args, cx.Reply))
        {
            var wasPending = optionsAt == 3 ? Acknowledge(ref stream, ref group, cx.Args, ids) : null;
            Delete(ref stream, cx.Args, ids, mode, wasPending, cx.Reply);
            stream.Dispose();
        }
    }

    private static bool[] Acknowledge(ref StreamValue stream, ref StreamGroup group, CommandArgs args, IdList ids)
    {
        var wasPending = new bool[ids.Count];
        for (var i = 0; i < ids.Count; i++)
        {
            wasPending[i] = stream.TryAcknowledge(ref group, ids.At(args, i));
        }

        if (wasPending.AsSpan().Contains(true))
        {
            stream.Save(ref group);
        }

        return wasPending;
    }

    /// <param name="wasPending">Only these ids count; null: all do.</param>
    private static void Delete(ref StreamValue stream, CommandArgs args, IdList ids, ReferenceMode mode, bool[]? wasPending, RespWriter reply)
    {
        var references = mode is ReferenceMode.Delete or ReferenceMode.Acknowledged ? new StreamReferences(ref stream) : default;
        reply.ArrayHeader(ids.Count);
        for (var i = 0; i < ids.Count; i++)
        {
            var id = ids.At(args, i);
            if (wasPending?[i] == false || (mode == ReferenceMode.Acknowledged && references.Has(ref stream, id)))
            {
                reply.Integer(wasPending?[i] == false ? Absent : Kept);
                continue;
            }

            if (mode == ReferenceMode.Delete)
            {
                references.Remove(ref stream, id);
            }

            reply.Integer(stream.Remove(id) || wasPending is not null ? Deleted : Absent);
        }

        if (mode == ReferenceMode.Delete)
        {
            references.Save(ref stream);
        }
    }

    private static bool TryReadOptions(CommandArgs args, int at, RespWriter reply, out ReferenceMode mode, out IdList ids)
    {
        (mode, ids) = (ReferenceMode.None, default);
        for (; at < args.Count; at++)
        {
            if (mode == ReferenceMode.None && (mode = StreamReferences.ModeOf(args[at])) != ReferenceMode.None)
            {
                continue;
            }

            if (at + 1 == args.Count || !Ascii.EqualsIgnoreCase(args[at], "IDS"u8))
            {
                return reply.Refuse(RespError.Syntax);
            }

            if (!IdList.TryRead(
                args, ref at, reply, "ERR Number of IDs must be a positive integer"u8, "ERR The `numids` parameter must match the number of arguments"u8, out ids))
            {
                return false;
            }
        }

        return ids.Count > 0 || reply.Refuse("ERR IDS option is required"u8);
    }

    private static long Estimate(CommandArgs args, KeyspaceView db)
    {
        using var stream = db.Stream(args[1]);
        return stream.IsWrongType ? 0 : (1 + stream.GroupCount) * (args.Count - 4) * StreamCommands.EntryCost;
    }

    private static void Notify(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            if (StreamValue.LengthIn(events.MetadataOf(key)) < StreamValue.LengthIn(key.Metadata))
            {
                events.Publish(KeyEventKinds.Stream, "xdel"u8, key);
            }
        }
    }
}
