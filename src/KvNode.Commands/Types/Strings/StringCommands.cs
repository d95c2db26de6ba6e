using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>Strings by key.</summary>
internal static class StringCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new ReadCommand("GET", 2, KeySpec.At(1), CommandFlags.Fast, "string", "Returns the string value of a key.", Get)
        {
            Syntax = "key",
            Long = BeginGet,
            ReplyBytes = StoredStrings.LengthOf,
        },
        new ReadCommand("MGET", -2, KeySpec.From(1), CommandFlags.Fast, "string",
            "Returns the string values of several keys.", MultiGet)
        {
            Syntax = "key [key ...]",
            Complexity = "O(N) where N is the number of keys.",
            Tips = ["request_policy:multi_shard"],
            Long = BeginMultiGet,
            Routing = new() { Crossing = Crossing.SplitValues },
        },
        SetRow("MSET", KeyAccess.Update, "all_succeeded", "Sets several keys to their values in one atomic step.", MultiSet),
        SetRow("MSETNX", KeyAccess.Insert, "agg_min", "Sets several keys to their values in one atomic step, if none of them exists.", MultiSetMissing),
        new WriteCommand("MSETEX", -4, KeySpec.None, CommandFlags.DenyOutOfSpace | CommandFlags.MovableKeys, "string",
            "Sets several keys with one expiry in one atomic step, perhaps only if all or none of them exist.", MultiSetExpiring)
        {
            Syntax = "numkeys key value [key value ...] [NX | XX] " +
                "[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]",
            Complexity = "O(N) where N is the number of keys.",
            Since = "8.4.0",
            Level = Since.Redis8Commands,
            KeyRules = new() { CountAt = 1, CountStep = 2 },
            KeyAccess = KeyAccess.Overwrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { IsBlind = static args => ReadCounted(args, out _, out var options).IsEmpty && options.IsBlind },
            Tips = ["request_policy:multi_shard", "response_policy:all_succeeded"],
            Check = static (args, reply) => ReadCounted(args, out _, out _) is var error && (error.IsEmpty || reply.Refuse(error)),
            Event = NotifyCounted,
        },
        new ReadCommand("STRLEN", 2, KeySpec.At(1), CommandFlags.Fast, "string",
            "Returns the length of a key's string value in bytes.", StringLength)
        {
            Syntax = "key",
            Since = "2.2.0",
            KeyAccess = KeyAccess.ReadOnly,
        },
    ];

    private static WriteCommand SetRow(string name, KeyAccess access, string policy, string summary, WriteHandler run) =>
        new(name, -3, KeySpec.From(1, 2), CommandFlags.DenyOutOfSpace, "string", summary, run)
        {
            Syntax = "key value [key value ...]",
            Complexity = "O(N) where N is the number of keys.",
            Since = "1.0.1",
            KeyAccess = KeyAccess.Overwrite | access,
            Budget = BudgetRule.Never,
            Cost = new() { IsBlind = _ => access == KeyAccess.Update },
            Tips = ["request_policy:multi_shard", $"response_policy:{policy}"],
            Check = (args, reply) => args.Count % 2 == 1 || RespError.WrongArity(reply, name),
            Event = static (in events) => NotifyEach(events, first: 1, events.Args.Count, hasTime: false),
            Routing = new() { Crossing = name == "MSET" ? Crossing.SplitOk : Crossing.OneSlot },
        };

    private static void Get(ref ReadContext cx)
    {
        if (!cx.Db.TryGet(cx.Args[1], out var value, out var kind))
        {
            cx.Misses++;
            cx.Reply.Null();
            return;
        }

        cx.Hits++;
        if (kind == ValueKind.String)
        {
            cx.Db.Meter.Read(value.Length);
            cx.Reply.Bulk(value);
        }
        else
        {
            cx.Reply.Error(RespError.WrongType);
        }
    }

    private static IEnumerator<Pause>? BeginGet(ref ReadContext cx)
    {
        if (!cx.Db.TryGet(cx.Args[1], out var value, out var kind) || kind != ValueKind.String)
        {
            Get(ref cx);
            return null;
        }

        cx.Hits++;
        return cx.Reply.BulkInPieces(value, 0, value.Length);
    }

    private static void MultiGet(ref ReadContext cx)
    {
        cx.Reply.ArrayHeader(cx.Args.Count - 1);
        for (var i = 1; i < cx.Args.Count; i++)
        {
            KeyArguments.Fetch(cx.Db, cx.Args, i);
            cx.CountLookup(Write(cx.Db, cx.Args[i], cx.Reply));
        }
    }

    private static IEnumerator<Pause>? BeginMultiGet(ref ReadContext cx)
    {
        cx.Reply.ArrayHeader(cx.Args.Count - 1);
        var keys = new byte[cx.Args.Count - 1][];
        for (var i = 0; i < keys.Length; i++)
        {
            keys[i] = cx.Args[i + 1].ToArray();
            cx.CountLookup(cx.Db.Exists(keys[i]));
        }

        return Write(cx.Db, keys, cx.Reply);
    }

    private static IEnumerator<Pause> Write(KeyspaceView db, byte[][] keys, RespWriter reply)
    {
        foreach (var key in keys)
        {
            var exists = db.TryGet(key, out var value, out var kind);
            using var pieces = reply.BeginBulkOrNull(exists && kind == ValueKind.String, value);
            while (pieces?.MoveNext() == true)
            {
                yield return default;
            }

            yield return default;
        }
    }

    /// <summary>As in Redis, a key that is not a string counts as no string, not as an error for all.</summary>
    /// <returns>True when there is such a key.</returns>
    private static bool Write(KeyspaceView db, ReadOnlySpan<byte> key, RespWriter reply)
    {
        var exists = db.TryGet(key, out var value, out var kind);
        StoredStrings.Answer(db, reply, exists && kind == ValueKind.String, value);
        return exists;
    }

    private static void StringLength(ref ReadContext cx)
    {
        if (StoredStrings.TryGet(ref cx, out _, out var text))
        {
            cx.Reply.Integer(text.Length);
        }
    }

    private static void MultiSet(ref WriteContext cx)
    {
        for (var i = 1; i + 1 < cx.Args.Count; i += 2)
        {
            KeyArguments.Fetch(cx.Db, cx.Args, i, step: 2, isRead: false);
            cx.Db.SetString(cx.Args[i], cx.Args[i + 1]);
        }

        cx.Db.NameChanges(cx.Args.Count / 2);
        cx.Reply.Ok();
    }

    private static void MultiSetMissing(ref WriteContext cx)
    {
        for (var i = 1; i < cx.Args.Count; i += 2)
        {
            KeyArguments.Fetch(cx.Db, cx.Args, i, step: 2);
            if (cx.Db.Exists(cx.Args[i]))
            {
                cx.Reply.Integer(0);
                return;
            }
        }

        for (var i = 1; i + 1 < cx.Args.Count; i += 2)
        {
            cx.Db.SetString(cx.Args[i], cx.Args[i + 1]);
        }

        cx.Db.NameChanges(cx.Args.Count / 2);
        cx.Reply.Integer(1);
    }

    private static void MultiSetExpiring(ref WriteContext cx)
    {
        if (ReadCounted(cx.Args, out var end, out var options) is { IsEmpty: false } error)
        {
            cx.Reply.Error(error);
            return;
        }

        if (!options.TryGetTime(ref cx, "msetex", out var expireAtMs))
        {
            return;
        }

        for (var i = 2; i < end && options.Condition.Kind != KeyConditionKind.None; i += 2)
        {
            if (cx.Db.Exists(cx.Args[i]) != (options.Condition.Kind == KeyConditionKind.Exists))
            {
                cx.Reply.Integer(0);
                return;
            }
        }

        for (var i = 2; i < end; i += 2)
        {
            var keptMs = options.Expiry == ExpiryUnit.Unchanged && cx.Db.TryGetInfo(cx.Args[i], out var info) ? info.ExpireAtMs : 0;
            cx.Db.SetString(cx.Args[i], cx.Args[i + 1], options.HasTime ? expireAtMs : keptMs);
        }

        cx.Db.NameChanges((end - 2) / 2);
        cx.Reply.Integer(1);
    }

    /// <summary>Reads the arguments of MSETEX.</summary>
    /// <param name="end">The position behind the last value.</param>
    /// <returns>The error, or nothing.</returns>
    private static ReadOnlySpan<byte> ReadCounted(CommandArgs args, out int end, out SetOptions options)
    {
        (end, options) = (0, default);
        if (!CommandNumbers.TryParse(args[1], out var count) || count is < 1 or > int.MaxValue)
        {
            return "ERR invalid numkeys value"u8;
        }

        if (count > (args.Count - 2) / 2)
        {
            return "ERR wrong number of key-value pairs"u8;
        }

        end = 2 + (2 * (int)count);
        return SetOptions.TryParse(args, out options, from: end) && !options.AnswersOld && options.Condition.OperandAt == 0 ? default : RespError.Syntax;
    }

    private static void NotifyCounted(in CommandEvents events)
    {
        _ = ReadCounted(events.Args, out var end, out var options);
        NotifyEach(events, first: 2, end, options.HasTime);
    }

    /// <summary>A key that is named twice is set twice. The changed keys are in the order of the arguments, perhaps without the second time.</summary>
    private static void NotifyEach(in CommandEvents events, int first, int end, bool hasTime)
    {
        var changed = 0;
        for (var i = first; events.Changed.Count > 0 && i < end; i += 2)
        {
            if (changed < events.Changed.Count && events.Args[i].SequenceEqual(events.Changed[changed].Key) && !events.Changed[changed++].Existed)
            {
                events.Publish(KeyEventKinds.New, "new"u8, i);
            }

            if (hasTime)
            {
                events.Publish(KeyEventKinds.Generic, "expire"u8, i);
            }

            events.Publish(KeyEventKinds.String, "set"u8, i);
        }
    }
}
