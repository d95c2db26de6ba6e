using System.Text;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Streams.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>Streams: entries of fields and values, in the order of their ids.</summary>
internal static class StreamCommands
{
    /// <summary>The cost of an entry beside its bytes, in the unit of <see cref="CommandCost"/>.</summary>
    public const int EntryCost = 256;

    // An estimate counts so many entries one by one.
    private const long CountedMax = CommandLimits.PromptCostMax / EntryCost;

    private static ReadOnlySpan<byte> TooLarge => "ERR Elements are too large to be stored"u8;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("XADD", -5, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, "stream",
            "Adds an entry to a stream, which it makes if need be. Returns the entry's id.", Add)
        {
            Syntax = "key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMPAUTO producer-id | IDMP producer-id message-id] "
                + "[<MAXLEN | MINID> [= | ~] threshold [LIMIT count]] <* | id> field value [field value ...]",
            Complexity = "O(1) when adding a new entry, O(N) when trimming where N being the number of entries evicted.",
            Since = "5.0.0",
            Routing = new() { Pushes = new(StreamType.Tag, static _ => 1) },
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.WithOption(StreamAddOptions.MayTrimMany),
            KeyRules = new() { Notes = "UPDATE instead of INSERT because of the optional trimming feature" },
            Tips = ["nondeterministic_output"],
            Cost = new() { OptionWork = new(StreamAddOptions.MayTrimMany, static (args, db) => EstimateTrim(args, db, isAdd: true)), Records = StreamRecords.OfAdd(isAdd: true) },
            Event = NotifyAdd,
        },
        new ReadCommand("XLEN", 2, KeySpec.At(1), CommandFlags.Fast, "stream", "Returns the number of entries.", Length)
        {
            Syntax = "key",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadOnly,
        },
        RangeRow("XRANGE", "Returns entries within a range of ids.", "key start end [COUNT count]",
            isReverse: false),
        RangeRow("XREVRANGE", "Returns entries within a range of ids, the last one first.", "key end start [COUNT count]",
            isReverse: true),
        new WriteCommand("XDEL", -3, KeySpec.At(1), CommandFlags.Fast, "stream", "Deletes entries; returns how many there were.", Delete)
        {
            Syntax = "key id [id ...]",
            Complexity = "O(1) for each entry.",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Delete,
            Budget = BudgetRule.Never,
            Cost = new() { Records = StreamRecords.OfDelete(idsFrom: 2) },
            Event = KeyEvent.Plain("xdel"),
            Space = SpaceUse.Frees,
        },
        new WriteCommand("XTRIM", -4, KeySpec.At(1), CommandFlags.None, "stream", "Deletes the first entries; returns how many.", Trim)
        {
            Syntax = "key <MAXLEN | MINID> [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED]",
            Complexity = "O(N), with N being the number of evicted entries.",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Delete,
            Tips = ["nondeterministic_output"],
            Cost = new()
            {
                LeavesItems = true,
                PassesRemovedOnly = static _ => true,
                PlainArgumentsMax = 0,
                Work = static (args, db) => EstimateTrim(args, db, isAdd: false),
                Records = StreamRecords.OfAdd(isAdd: false),
            },
            Level1 = new() { Work = StreamEstimates.OfTrim },
            Event = KeyEvent.Plain("xtrim"),
            Space = SpaceUse.Frees,
        },
        new WriteCommand("XSETID", -3, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, "stream",
            "Sets the id after which the next entry comes.", SetId)
        {
            Syntax = "key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { Records = StreamRecords.OfSetId },
            Event = KeyEvent.Plain("xsetid"),
        },
    ];

    /// <summary>The cost of going through entries. Past what is prompt it stops looking.</summary>
    public static long CostOf(in StreamCursor entries, long most)
    {
        var cost = 0L;
        for (; most > 0 && cost <= CommandLimits.PromptCostMax && entries.MoveNext(); most--)
        {
            cost += EntryCost + entries.Value.Length;
        }

        return cost;
    }

    private static ReadCommand RangeRow(string name, string summary, string syntax, bool isReverse) =>
        new(name, -4, KeySpec.At(1), CommandFlags.None, "stream", summary, (ref cx) => Range(ref cx, isReverse))
        {
            Long = (ref cx) => BeginRange(ref cx, isReverse),
            Syntax = syntax,
            Complexity = "O(N) with N being the number of elements being returned.",
            Since = "5.0.0",
            Cost = new() { LeavesItems = true, EndsIfLong = true, Work = (args, db) => EstimateRange(args, db, isReverse) },
        };

    private static void Add(ref WriteContext cx)
    {
        if (!StreamAddOptions.TryRead(cx.Args, cx.Reply, isAdd: true, cx.Level, out var options))
        {
            return;
        }

        var words = cx.Args.Count - options.IdAt - 1;
        if (options.IdAt == 0 || words < 2 || words % 2 != 0)
        {
            RespError.WrongArity(cx.Reply, "xadd"u8);
            return;
        }

        if (options.Id == default(StreamId) && !options.IsNumberAutomatic)
        {
            cx.Reply.Error("ERR The ID specified in XADD must be greater than 0-0"u8);
            return;
        }

        var stream = cx.Stream(cx.Args[1]);
        if (stream.IsWrongType || FeedStream.Refuses(cx))
        {
            return;
        }

        if (!stream.Exists && options.NeedsKey)
        {
            cx.Reply.Null();
            return;
        }

        AddTo(ref stream, ref cx, options);
        stream.Dispose();
    }

    private static void AddTo(ref StreamValue stream, ref WriteContext cx, in StreamAddOptions options)
    {
        var message = options.ProducerAt == 0 ? default
            : options.IsMessageAutomatic ? StreamProducers.IdOfFields(cx.Args, options.IdAt + 1) : cx.Args[options.ProducerAt + 1];
        if ((!message.IsEmpty && !StreamProducerCommands.IsNew(ref stream, cx.Args[options.ProducerAt], message, cx.WallMs, cx.Reply))
            || !TryChooseId(options, stream.LastId, (ulong)cx.WallMs, cx.Reply, out var id))
        {
            return;
        }

        using var entry = new StreamEntry(cx.Args, options.IdAt + 1);
        if (entry.IsTooLong || (options.ProducerAt > 0 && cx.Args[options.ProducerAt].Length > StreamProducers.NameBytesMax))
        {
            cx.Reply.Error(TooLarge);
            return;
        }

        stream.Add(id, entry.Bytes);
        if (!message.IsEmpty)
        {
            StreamProducerCommands.Remember(ref stream, cx.Args[options.ProducerAt], message, id, cx.WallMs);
        }

        var (count, last) = options.Trims ? options.Removed(stream.Length) : default;
        if (count <= 0
            || StreamCaps.HasRemovedAll(cx, StreamReferences.Trim(ref stream, options.Mode, Math.Min(count, StreamCaps.RemovedAtMost(cx, isAdd: true)), last, cx.Level)))
        {
            StreamIds.Write(cx.Reply, id);
        }
    }

    /// <summary>An automatic id is the log's time, unless the stream is ahead of it.</summary>
    private static bool TryChooseId(in StreamAddOptions options, StreamId last, ulong nowMs, RespWriter reply, out StreamId id)
    {
        id = options.Id ?? new StreamId(nowMs, 0);
        if (last == StreamId.Last)
        {
            return reply.Refuse("ERR The stream has exhausted the last possible ID, unable to add more items"u8);
        }

        if ((options.Id is null && id <= last) || (options.IsNumberAutomatic && id.Ms == last.Ms && last.Number < ulong.MaxValue))
        {
            id = last.Next;
        }

        // TooLarge is what Redis says when a millisecond has no number left.
        return id > last || reply.Refuse(options.IsNumberAutomatic && id.Ms == last.Ms ? TooLarge
            : "ERR The ID specified in XADD is equal or smaller than the target stream top item"u8);
    }

    private static void Length(ref ReadContext cx)
    {
        using var stream = cx.Stream(cx.Args[1]);
        if (!stream.IsWrongType)
        {
            cx.Reply.Integer(stream.Length);
        }
    }

    private static void Range(ref ReadContext cx, bool isReverse)
    {
        if (!TryReadRange(cx.Args, cx.Reply, isReverse, out var first, out var last, out var count))
        {
            return;
        }

        using var stream = cx.Stream(cx.Args[1]);
        if (stream.IsWrongType)
        {
            return;
        }

        if (stream.Exists && count == 0)
        {
            cx.Reply.NullArray();
            return;
        }

        using var entries = stream.Scan(first, last, isReverse);
        _ = StreamReplies.WriteEntries(cx.Reply, entries, count);
    }

    private static IEnumerator<Pause>? BeginRange(ref ReadContext cx, bool isReverse)
    {
        if (!TryReadRange(cx.Args, cx.Reply, isReverse, out var first, out var last, out var count))
        {
            return null;
        }

        using var stream = cx.Stream(cx.Args[1]);
        if (stream.IsWrongType)
        {
            return null;
        }

        if (stream.Exists && count == 0)
        {
            cx.Reply.NullArray();
            return null;
        }

        count = stream.CountOf(first, last, count);
        cx.Reply.ArrayHeader(count);
        return StreamReplies.Write(cx.Reply, stream.Scan(first, last, isReverse), count);
    }

    private static long EstimateRange(CommandArgs args, KeyspaceView db, bool isReverse)
    {
        using var nobody = new RespWriter();
        if (!TryReadRange(args, nobody, isReverse, out var first, out var last, out var count))
        {
            return 0;
        }

        using var stream = db.Stream(args[1]);
        using var entries = stream.IsWrongType ? default : stream.Scan(first, last, isReverse);
        return CostOf(entries, count);
    }

    private static bool TryReadRange(
        CommandArgs args, RespWriter reply, bool isReverse, out StreamId first, out StreamId last, out long count)
    {
        count = long.MaxValue;
        last = default;
        if (!StreamIds.TryReadBound(args[isReverse ? 3 : 2], isLast: false, reply, out first)
            || !StreamIds.TryReadBound(args[isReverse ? 2 : 3], isLast: true, reply, out last))
        {
            return false;
        }

        for (var i = 4; i < args.Count; i += 2)
        {
            if (i + 1 == args.Count || !Ascii.EqualsIgnoreCase(args[i], "COUNT"u8))
            {
                return reply.Refuse(RespError.Syntax);
            }

            if (!CommandNumbers.TryParse(args[i + 1], out count))
            {
                return reply.Refuse(RespError.NotInteger);
            }

            count = Math.Max(count, 0);
        }

        return true;
    }

    private static void Delete(ref WriteContext cx)
    {
        using var stream = cx.Stream(cx.Args[1]);
        if (stream.IsWrongType || FeedStream.Refuses(cx))
        {
            return;
        }

        for (var i = 2; stream.Exists && i < cx.Args.Count; i++)
        {
            if (!StreamIds.TryRead(cx.Args[i], cx.Reply, out _))
            {
                return;
            }
        }

        var deleted = 0;
        for (var i = 2; stream.Exists && i < cx.Args.Count; i++)
        {
            _ = StreamIds.TryParse(cx.Args[i], missing: 0, out var id);
            deleted += stream.Remove(id) ? 1 : 0;
        }

        cx.Db.NameChanges(deleted);
        cx.Reply.Integer(deleted);
    }

    private static void Trim(ref WriteContext cx)
    {
        if (!StreamAddOptions.TryRead(cx.Args, cx.Reply, isAdd: false, cx.Level, out var options))
        {
            return;
        }

        var stream = cx.Stream(cx.Args[1]);
        if (stream.IsWrongType || FeedStream.Refuses(cx))
        {
            return;
        }

        var (count, last) = options.Removed(stream.Length);
        var removed = StreamReferences.Trim(ref stream, options.Mode, Math.Min(count, StreamCaps.RemovedAtMost(cx, isAdd: false)), last, cx.Level);
        stream.Dispose();
        if (StreamCaps.HasRemovedAll(cx, removed))
        {
            cx.Db.NameChanges(removed);
            cx.Reply.Integer(removed);
        }
    }

    private static long EstimateTrim(CommandArgs args, KeyspaceView db, bool isAdd)
    {
        using var nobody = new RespWriter();
        using var stream = db.Stream(args[1]);
        if (stream.IsWrongType || !StreamAddOptions.TryRead(args, nobody, isAdd, ClusterLevel.OfThisProgram, out var options) || !options.Trims)
        {
            return 0;
        }

        var (most, last) = options.Removed(stream.Length);
        most = Math.Clamp(most, 0, stream.Length);
        var counted = stream.CountOf(default, last, Math.Min(most, CountedMax));
        return (counted < CountedMax ? counted : most) * EntryCost;
    }

    private static void SetId(ref WriteContext cx)
    {
        if (!StreamIds.TryRead(cx.Args[2], cx.Reply, out var id)
            || !TryReadSetIdOptions(cx.Args, id, cx.Reply, out var entriesAdded, out var greatestDeleted))
        {
            return;
        }

        using var stream = cx.Stream(cx.Args[1]);
        if (stream.IsWrongType || FeedStream.Refuses(cx))
        {
            return;
        }

        var error = !stream.Exists ? RespError.NoSuchKey
            : id < stream.GreatestDeletedId && cx.Level >= Since.Redis8StreamCounters && !cx.State.IsReplaying
                ? "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"u8
            : id < stream.LastId && HasEntry(stream.Scan(id.Next, StreamId.Last))
                ? "ERR The ID specified in XSETID is smaller than the target stream top item"u8
            : entriesAdded >= 0 && entriesAdded < stream.Length
                ? "ERR The entries_added specified in XSETID is smaller than the target stream length"u8
            : default;
        if (!error.IsEmpty)
        {
            cx.Reply.Error(error);
            return;
        }

        stream.SetIds(
            id, entriesAdded >= 0 ? entriesAdded : stream.EntriesAdded, greatestDeleted == default ? stream.GreatestDeletedId : greatestDeleted);
        cx.Reply.Ok();
    }

    private static bool HasEntry(StreamCursor entries)
    {
        using (entries)
        {
            return entries.MoveNext();
        }
    }

    private static bool TryReadSetIdOptions(
        CommandArgs args, StreamId id, RespWriter reply, out long entriesAdded, out StreamId greatestDeleted)
    {
        entriesAdded = -1;
        greatestDeleted = default;
        for (var i = 3; i < args.Count; i += 2)
        {
            ReadOnlySpan<byte> error = default;
            if (i + 1 < args.Count && Ascii.EqualsIgnoreCase(args[i], "ENTRIESADDED"u8))
            {
                error = !CommandNumbers.TryParse(args[i + 1], out entriesAdded) ? RespError.NotInteger
                    : entriesAdded < 0 ? "ERR entries_added must be positive"u8 : default;
            }
            else if (i + 1 < args.Count && Ascii.EqualsIgnoreCase(args[i], "MAXDELETEDID"u8))
            {
                error = !StreamIds.TryParse(args[i + 1], missing: 0, out greatestDeleted) ? RespError.InvalidStreamId
                    : id < greatestDeleted ? "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"u8 : default;
            }
            else
            {
                error = RespError.Syntax;
            }

            if (!error.IsEmpty)
            {
                return reply.Refuse(error);
            }
        }

        return true;
    }

    private static void NotifyAdd(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            // A message that came again has changed only a counter.
            if (StreamValue.EntriesAddedIn(events.MetadataOf(key)) == StreamValue.EntriesAddedIn(key.Metadata))
            {
                continue;
            }

            events.Plain("xadd"u8, key);
            if (StreamValue.LengthIn(events.MetadataOf(key)) <= StreamValue.LengthIn(key.Metadata))
            {
                events.Publish(KeyEventKinds.Stream, "xtrim"u8, key);
            }
        }
    }
}
