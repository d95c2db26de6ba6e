using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>The commands around XADD's options IDMP and IDMPAUTO.</summary>
internal static class StreamProducerCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("XCFGSET", -2, KeySpec.At(1), CommandFlags.Fast, "stream",
            "Sets how long a stream remembers the messages of XADD with IDMP, and how many of each producer. A change forgets them all.", Configure)
        {
            Syntax = "key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]",
            Complexity = "O(N) where N is the number of remembered messages.",
            Since = "8.6.0",
            Level = Since.Redis8Commands,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.WithMoreThanKey,
            Cost = new() { LeavesItems = true, PlainArgumentsMax = 0, Work = static (args, db) => EstimateMessages(args[1], db), Records = StreamRecords.OfConfigure },
            Event = KeyEvent.None,
        },
        new WriteCommand("XIDMPRECORD", 5, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, "stream",
            "Makes a stream remember an entry as a producer's message, as XADD with IDMP does.", Record)
        {
            Syntax = "key producer-id message-id id",
            Since = "8.6.2",
            Level = Since.Redis8Commands,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { Records = StreamRecords.OfMessage },
            Event = KeyEvent.None,
        },
    ];

    /// <summary>The cost of going through all messages that a stream remembers.</summary>
    public static long EstimateMessages(ReadOnlySpan<byte> key, KeyspaceView db)
    {
        var stream = db.Stream(key);
        return stream.IsWrongType ? 0 : StreamProducers.Of(ref stream).Messages * StreamCommands.EntryCost;
    }

    /// <summary>False after the reply: the stream has this message already.</summary>
    public static bool IsNew(ref StreamValue stream, ReadOnlySpan<byte> producer, ReadOnlySpan<byte> message, long nowMs, RespWriter reply)
    {
        if (!StreamProducers.TryFind(ref stream, producer, message, out var entry))
        {
            return true;
        }

        var producers = StreamProducers.Of(ref stream);
        if (producers.HasExpired(entry, nowMs))
        {
            return true;
        }

        producers.Duplicates++;
        producers.Save(ref stream);
        StreamIds.Write(reply, entry);
        return false;
    }

    public static void Remember(ref StreamValue stream, ReadOnlySpan<byte> producer, ReadOnlySpan<byte> message, StreamId entry, long nowMs)
    {
        var producers = StreamProducers.Of(ref stream);
        producers.RemoveExpired(ref stream, nowMs);
        producers.Add(ref stream, producer, message, entry);
        producers.Save(ref stream);
    }

    private static void Configure(ref WriteContext cx)
    {
        var stream = cx.Stream(cx.Args[1]);
        if (!StreamInfoCommands.IsThere(stream, cx.Reply) || !TryReadSettings(cx.Args, cx.Reply, out var duration, out var size))
        {
            return;
        }

        var producers = StreamProducers.Of(ref stream);
        if (producers.TryConfigure(ref stream, duration > 0 ? duration : producers.DurationSeconds, size > 0 ? size : producers.MessagesMax))
        {
            producers.Save(ref stream);
            stream.Dispose();
        }

        cx.Reply.Ok();
    }

    /// <summary>A setting that is not given is 0.</summary>
    private static bool TryReadSettings(CommandArgs args, RespWriter reply, out long duration, out long size)
    {
        (duration, size) = (0, 0);
        for (var i = 2; i < args.Count; i += 2)
        {
            var isDuration = Ascii.EqualsIgnoreCase(args[i], "IDMP-DURATION"u8);
            ref var value = ref isDuration ? ref duration : ref size;
            var error = i + 1 == args.Count || !(isDuration || Ascii.EqualsIgnoreCase(args[i], "IDMP-MAXSIZE"u8)) ? RespError.Syntax
                : value > 0 ? (isDuration ? "ERR IDMP-DURATION specified multiple times"u8 : "ERR IDMP-MAXSIZE specified multiple times"u8)
                : !CommandNumbers.TryParse(args[i + 1], out value) ? RespError.NotInteger
                : isDuration && value is < 1 or > StreamProducers.DurationSecondsMax ? "ERR IDMP-DURATION must be between 1 and 86400 seconds"u8
                : !isDuration && value is < 1 or > StreamProducers.MessagesMaxMax ? "ERR IDMP-MAXSIZE must be between 1 and 10000 entries"u8
                : default;
            if (!error.IsEmpty)
            {
                return reply.Refuse(error);
            }
        }

        return args.Count > 2 || reply.Refuse("ERR At least one parameter must be specified"u8);
    }

    private static void Record(ref WriteContext cx)
    {
        var producer = cx.Args[2];
        var message = cx.Args[3];
        if (!StreamIds.TryRead(cx.Args[4], cx.Reply, out var entry))
        {
            return;
        }

        if (producer.IsEmpty || message.IsEmpty)
        {
            cx.Reply.Error(producer.IsEmpty ? "ERR producer ID must be non-empty"u8 : "ERR idempotent ID must be non-empty"u8);
            return;
        }

        var stream = cx.Stream(cx.Args[1]);
        if (!StreamInfoCommands.IsThere(stream, cx.Reply))
        {
            return;
        }

        // A source has decided that the message is new, and may have trimmed its entry. The state's clock stands still while the cluster follows it.
        var isReplaying = cx.State.IsReplaying;
        var isKnown = StreamProducers.TryFind(ref stream, producer, message, out var known);
        var error = producer.Length > StreamProducers.NameBytesMax ? "ERR producer ID is too large to be stored"u8
            : isReplaying ? default
            : !stream.TryGet(entry, out _) ? "ERR No such message in stream"u8
            : isKnown && known != entry && !StreamProducers.Of(ref stream).HasExpired(known, cx.WallMs)
                ? "ERR IID already exists for this producer with a different stream ID"u8
            : default;
        if (!error.IsEmpty)
        {
            cx.Reply.Error(error);
            return;
        }

        if (!isKnown || known != entry)
        {
            Remember(ref stream, producer, message, entry, isReplaying ? (long)Math.Min(entry.Ms, long.MaxValue) : cx.WallMs);
            stream.Dispose();
        }

        cx.Reply.Ok();
    }
}
