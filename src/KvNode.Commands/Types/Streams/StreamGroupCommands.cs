using System.Text;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Level1;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>XGROUP: the consumer groups of a stream.</summary>
internal static class StreamGroupCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("XGROUP", "stream", "Consumer groups: each entry goes to one consumer of a group.")
        {
            Since = "5.0.0",
            Subcommands = Subcommands(),
        },
    ];

    /// <summary>Finds a consumer, which it makes if need be, and notes that it was there.</summary>
    public static StreamConsumer Seen(ref StreamValue stream, ref StreamGroup group, ReadOnlySpan<byte> name, long nowMs, int level)
    {
        if (!stream.TryGetConsumer(group, name, out var consumer))
        {
            consumer = stream.AddConsumer(ref group, name) with { ActiveMs = StreamConsumer.Never };
        }

        consumer.SeenMs = nowMs;
        consumer.ActiveMs = level < Since.Redis8StreamCounters ? nowMs : consumer.ActiveMs;
        return consumer;
    }

    private static CommandSpec[] Subcommands() =>
    [
        new WriteCommand("XGROUP|CREATE", -5, KeySpec.At(2), CommandFlags.DenyOutOfSpace, "stream",
            "Makes a group that has read everything up to an id.", Create)
        {
            Syntax = "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Insert,
            Cost = new() { LeavesItems = true, Records = GroupRecords.OfGroup(hasConsumer: false) },
            Event = KeyEvent.Plain("xgroup-create"),
            Space = SpaceUse.Registers,
        },
        new WriteCommand("XGROUP|CREATECONSUMER", 5, KeySpec.At(2), CommandFlags.DenyOutOfSpace, "stream",
            "Makes a consumer; returns 0 if it is there already.", CreateConsumer)
        {
            Syntax = "key group consumer",
            Since = "6.2.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Insert,
            Cost = new() { LeavesItems = true, Records = GroupRecords.OfGroup(hasConsumer: true) },
            Event = NotifyNewConsumer,
            Space = SpaceUse.Registers,
        },
        new WriteCommand("XGROUP|DELCONSUMER", 5, KeySpec.At(2), CommandFlags.None, "stream",
            "Removes a consumer, and returns how many entries were pending for it. Nobody gets them.", DeleteConsumer)
        {
            Syntax = "key group consumer",
            Complexity = "O(N) where N is the number of pending entries.",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Delete,
            Cost = new() { LeavesItems = true, PlainArgumentsMax = 0, Work = EstimatePending, Records = GroupRecords.OfGroup(hasConsumer: true, removes: true) },
            Event = KeyEvent.Plain("xgroup-delconsumer"),
            Space = SpaceUse.Frees,
        },
        new WriteCommand("XGROUP|DESTROY", 4, KeySpec.At(2), CommandFlags.None, "stream", "Removes a group.", Destroy)
        {
            Syntax = "key group",
            Complexity = "O(N) where N is the number of entries in the group's pending entries list (PEL).",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Delete,
            Cost = new() { LeavesItems = true, PlainArgumentsMax = 0, Work = EstimatePending, Records = GroupRecords.OfGroup(hasConsumer: false, removes: true) },
            Event = KeyEvent.Plain("xgroup-destroy"),
            Space = SpaceUse.Frees,
        },
        new WriteCommand("XGROUP|SETID", -5, KeySpec.At(2), CommandFlags.None, "stream",
            "Makes a group read on after another id.", SetId)
        {
            Syntax = "key group <id | $> [ENTRIESREAD entries-read]",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Cost = new() { LeavesItems = true, Records = GroupRecords.OfGroup(hasConsumer: false) },
            Event = KeyEvent.Plain("xgroup-setid"),
        },
        CommandHelp.Row("XGROUP", "stream", "5.0.0"),
    ];

    private static void Create(ref WriteContext cx)
    {
        if (!TryReadOptions(cx.Args, cx.Reply, isCreation: true, out var makesStream, out var entriesRead))
        {
            return;
        }

        using var stream = cx.Stream(cx.Args[2]);
        if (stream.IsWrongType || (!makesStream && !Exists(stream, cx.Reply)) || !TryReadId(ref cx, stream.LastId, out var id)
            || !ShortNames.Fit(cx.Args[3], cx.Level, cx.Reply))
        {
            return;
        }

        if (stream.TryGetGroup(cx.Args[3], out _))
        {
            cx.Reply.Error("BUSYGROUP Consumer Group name already exists"u8);
            return;
        }

        var group = stream.AddGroup(cx.Args[3]);
        group.LastId = id;
        group.EntriesRead = Bounded(entriesRead, stream.EntriesAdded, cx);
        stream.Save(ref group);
        cx.Reply.Ok();
    }

    private static void SetId(ref WriteContext cx)
    {
        if (!TryReadOptions(cx.Args, cx.Reply, isCreation: false, out _, out var entriesRead))
        {
            return;
        }

        using var stream = cx.Stream(cx.Args[2]);
        if (!stream.IsWrongType && TryFindGroup(stream, ref cx, out var group)
            && (TryReadEnd(cx.Args[4], out var id) || TryReadId(ref cx, stream.LastId, out id)))
        {
            group.LastId = id;
            group.EntriesRead = Bounded(entriesRead, stream.EntriesAdded, cx);
            stream.Save(ref group);
            cx.Reply.Ok();
        }
    }

    private static void Destroy(ref WriteContext cx)
    {
        using var stream = cx.Stream(cx.Args[2]);
        if (stream.IsWrongType || !Exists(stream, cx.Reply))
        {
            return;
        }

        var isFound = stream.TryGetGroup(cx.Args[3], out var group);
        if (isFound)
        {
            stream.RemoveGroup(cx.Args[3], group);
        }

        cx.Reply.Integer(isFound ? 1 : 0);
    }

    private static void CreateConsumer(ref WriteContext cx)
    {
        using var stream = cx.Stream(cx.Args[2]);
        if (stream.IsWrongType || !TryFindGroup(stream, ref cx, out var group) || !ShortNames.Fit(cx.Args[4], cx.Level, cx.Reply))
        {
            return;
        }

        var isNew = !stream.TryGetConsumer(group, cx.Args[4], out _);
        if (isNew)
        {
            var consumer = stream.AddConsumer(ref group, cx.Args[4]);
            consumer.SeenMs = cx.State.IsReplaying && cx.Level >= Since.ReplayedConsumerTimes ? cx.State.EntryTimeMs : cx.NowMs;
            consumer.ActiveMs = cx.Level < Since.Redis8StreamCounters ? cx.NowMs : StreamConsumer.Never;
            stream.Save(group, ref consumer);
            stream.Save(ref group);
        }

        cx.Reply.Integer(isNew ? 1 : 0);
    }

    private static void DeleteConsumer(ref WriteContext cx)
    {
        using var stream = cx.Stream(cx.Args[2]);
        if (stream.IsWrongType || !TryFindGroup(stream, ref cx, out var group))
        {
            return;
        }

        var pending = 0L;
        if (stream.TryGetConsumer(group, cx.Args[4], out var consumer))
        {
            pending = consumer.PendingCount;
            stream.RemoveConsumer(ref group, cx.Args[4], consumer);
            stream.Save(ref group);
        }

        cx.Reply.Integer(pending);
    }

    /// <summary>A group has read no more entries than were ever added. A source decides that by itself.</summary>
    private static long Bounded(long entriesRead, long entriesAdded, in WriteContext cx) =>
        cx.Level < Since.Redis8StreamCounters || cx.State.IsReplaying ? entriesRead : Math.Min(entriesRead, entriesAdded);

    /// <summary>The cost of the pending entries: those of the consumer, or of the whole group if the arguments name none.</summary>
    private static long EstimatePending(CommandArgs args, KeyspaceView db)
    {
        using var stream = db.Stream(args[2]);
        return stream.IsWrongType || !stream.TryGetGroup(args[3], out var group) ? 0
            : StreamCommands.EntryCost * (args.Count == 4 ? group.PendingCount
                : stream.TryGetConsumer(group, args[4], out var consumer) ? consumer.PendingCount : 0);
    }

    private static bool Exists(in StreamValue stream, RespWriter reply) => stream.Exists || reply.Refuse(
        "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM "u8
        + "option to create an empty stream automatically."u8);

    private static bool TryFindGroup(in StreamValue stream, ref WriteContext cx, out StreamGroup group)
    {
        group = default;
        if (!Exists(stream, cx.Reply))
        {
            return false;
        }

        if (stream.TryGetGroup(cx.Args[3], out group))
        {
            return true;
        }

        RespError.Naming(cx.Reply, "NOGROUP No such consumer group '"u8, cx.Args[3], "' for key name '"u8, cx.Args[2], "'"u8);
        return false;
    }

    /// <summary>The ends of all ids, which XGROUP SETID takes and XGROUP CREATE does not.</summary>
    private static bool TryReadEnd(ReadOnlySpan<byte> text, out StreamId id)
    {
        id = text is [(byte)'+'] ? StreamId.Last : default;
        return text is [(byte)'-'] or [(byte)'+'];
    }

    private static bool TryReadId(ref WriteContext cx, StreamId last, out StreamId id)
    {
        id = last;
        return cx.Args[4] is [(byte)'$'] || StreamIds.TryRead(cx.Args[4], cx.Reply, out id);
    }

    private static bool TryReadOptions(CommandArgs args, RespWriter reply, bool isCreation, out bool makesStream, out long entriesRead)
    {
        makesStream = false;
        entriesRead = StreamGroup.UnknownCount;
        for (var i = 5; i < args.Count; i++)
        {
            if (isCreation && Ascii.EqualsIgnoreCase(args[i], "MKSTREAM"u8))
            {
                makesStream = true;
            }
            else if (i + 1 == args.Count || !Ascii.EqualsIgnoreCase(args[i], "ENTRIESREAD"u8))
            {
                RespError.WrongSubcommandArity(reply, args[0], args[1]);
                return false;
            }
            else if (!CommandNumbers.TryParse(args[++i], out entriesRead) || entriesRead < StreamGroup.UnknownCount)
            {
                return reply.Refuse(entriesRead < 0 ? "ERR value for ENTRIESREAD must be positive or -1"u8 : RespError.NotInteger);
            }
        }

        return true;
    }

    public static void NotifyNewConsumer(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            if (StreamValue.NamesGivenIn(events.MetadataOf(key)) > StreamValue.NamesGivenIn(key.Metadata))
            {
                events.Publish(KeyEventKinds.Stream, "xgroup-createconsumer"u8, key);
            }
        }
    }
}
