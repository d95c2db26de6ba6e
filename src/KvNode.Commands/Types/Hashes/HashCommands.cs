using System.Globalization;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Common.Level1;
using KvNode.Commands.Types.Strings;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>Hashes: fields and their values under one key.</summary>
internal static class HashCommands
{
    private const int NumberBytesMax = 20;

    public static CommandSpec[] Table { get; } =
    [
        Write("HSET", -4, "key field value [field value ...]", "Sets fields of a hash to their values; returns how many are new.",
            KeyAccess.Update, static (ref cx) => SetFields(ref cx, isOld: false), KeyEvent.Plain("hset"), IsInPairs, isLong: true),
        Write("HMSET", -4, "key field value [field value ...]", "Sets fields of a hash to their values; the old form of HSET.",
            KeyAccess.Update, static (ref cx) => SetFields(ref cx, isOld: true), KeyEvent.Plain("hset"), IsInPairs, isLong: true),
        Write("HSETNX", 4, "key field value", "Sets a field that a hash does not have.", KeyAccess.Insert, SetNew, KeyEvent.Plain("hset")),
        Write("HINCRBY", 4, "key field increment", "Adds to the number in a field.",
            KeyAccess.Access | KeyAccess.Update, Add, KeyEvent.Plain("hincrby")),
        Write("HINCRBYFLOAT", 4, "key field increment", "Adds a number with decimals to the one in a field.",
            KeyAccess.Access | KeyAccess.Update, AddFloat, KeyEvent.Plain("hincrbyfloat"), since: "2.6.0"),
        Write("HDEL", -3, "key field [field ...]", "Deletes fields; a hash without fields is gone. Returns how many there were.",
            KeyAccess.Delete, Delete, KeyEvent.Emptying("hdel"), isLong: true),
        Read("HGET", 3, "key field", "Returns the value of a field.", Get),
        Read("HMGET", -3, "key field [field ...]", "Returns the values of several fields.", GetSeveral, isLong: true),
        Read("HEXISTS", 3, "key field", "Tells whether a hash has a field.", Exists, KeyAccess.ReadOnly),
        Read("HLEN", 2, "key", "Returns the number of fields.", Length, KeyAccess.ReadOnly),
        Read("HSTRLEN", 3, "key field", "Returns the length of a field's value in bytes.", LengthOfValue, KeyAccess.ReadOnly, since: "3.2.0"),
        ReadAll("HGETALL", "Returns all fields and their values.",
            static (ref cx) => Begin(ref cx, hasNames: true, hasValues: true)),
        ReadAll("HKEYS", "Returns all fields.",
            static (ref cx) => Begin(ref cx, hasNames: true, hasValues: false)),
        ReadAll("HVALS", "Returns all values.",
            static (ref cx) => Begin(ref cx, hasNames: false, hasValues: true)),
        new ReadCommand("HRANDFIELD", -2, KeySpec.At(1), CommandFlags.None, "hash", "Returns fields of a hash, drawn at random.", Draw)
        {
            Syntax = "key [count [WITHVALUES]]",
            Complexity = "O(N) where N is the number of fields passed.",
            Since = "6.2.0",
            Tips = ["nondeterministic_output"],
            Cost = new() { LeavesItems = true, Work = EstimateDraw },
            Level1 = new() { Work = DrawsByName.EstimateWork },
        },
    ];

    private static WriteCommand Write(
        string name, int arity, string syntax, string summary, KeyAccess access, WriteHandler run, KeyEventRule keyEvent, ArgumentCheck? check = null,
        bool isLong = false, string since = "2.0.0") =>
        new(name, arity, KeySpec.At(1), (name == "HDEL" ? CommandFlags.None : CommandFlags.DenyOutOfSpace) | CommandFlags.Fast, "hash", summary, run)
        {
            Syntax = syntax,
            Complexity = isLong ? "O(N) where N is the number of fields." : "O(1)",
            Since = since,
            KeyAccess = KeyAccess.ReadWrite | access,
            Budget = BudgetRule.Never,
            Cost = new() { Records = HashRecords.Fields(first: 2, step: access == KeyAccess.Delete ? 1 : 2) },
            Check = check,
            Event = keyEvent,
            Space = access == KeyAccess.Delete ? SpaceUse.Frees : SpaceUse.Adds,
        };

    private static ReadCommand Read(
        string name, int arity, string syntax, string summary, ReadHandler run, KeyAccess access = KeyAccess.ReadOnly | KeyAccess.Access,
        bool isLong = false, string since = "2.0.0") =>
        new(name, arity, KeySpec.At(1), CommandFlags.Fast, "hash", summary, run)
        {
            Syntax = syntax,
            Complexity = isLong ? "O(N) where N is the number of fields." : "O(1)",
            Since = since,
            KeyAccess = access,
            Cost = new() { Records = RecordFinders.Members(first: 2) },
        };

    private static ReadCommand ReadAll(string name, string summary, LongReply fields) =>
        new(name, 2, KeySpec.At(1), CommandFlags.None, "hash", summary, fields)
        {
            Syntax = "key",
            Complexity = "O(N) where N is the number of fields.",
            Since = "2.0.0",
            Tips = ["nondeterministic_output_order"],
        };

    private static void SetFields(ref WriteContext cx, bool isOld)
    {
        using var hash = cx.Hash(cx.Args[1]);
        if (hash.IsWrongType)
        {
            return;
        }

        var added = 0;
        for (var i = 2; i + 1 < cx.Args.Count; i += 2)
        {
            hash.Fetch(cx.Args, first: 2, i, step: 2);
            added += hash.Set(cx.Args[i], cx.Args[i + 1]) ? 1 : 0;
        }

        cx.Db.NameChanges((cx.Args.Count - 2) / 2);
        if (isOld)
        {
            cx.Reply.Ok();
        }
        else
        {
            cx.Reply.Integer(added);
        }
    }

    private static void SetNew(ref WriteContext cx)
    {
        using var hash = cx.Hash(cx.Args[1]);
        if (!hash.IsWrongType)
        {
            cx.Reply.Integer(!hash.TryGet(cx.Args[2], out _) && hash.Set(cx.Args[2], cx.Args[3]) ? 1 : 0);
        }
    }

    private static void Add(ref WriteContext cx)
    {
        if (!CommandNumbers.TryParse(cx.Args[3], out var amount))
        {
            cx.Reply.Error(RespError.NotInteger);
            return;
        }

        Span<byte> digits = stackalloc byte[NumberBytesMax];
        using var hash = cx.Hash(cx.Args[1]);
        if (hash.IsWrongType)
        {
            return;
        }

        var number = 0L;
        if (hash.TryGet(cx.Args[2], out var text) && !CommandNumbers.TryParse(text, out number))
        {
            cx.Reply.Error("ERR hash value is not an integer"u8);
            return;
        }

        if (!CommandNumbers.TryAdd(number, amount, out var sum))
        {
            cx.Reply.Error(RespError.Overflow);
            return;
        }

        _ = sum.TryFormat(digits, out var length, default, CultureInfo.InvariantCulture);
        _ = hash.Update(cx.Args[2], digits[..length]);
        cx.Reply.Integer(sum);
    }

    private static void AddFloat(ref WriteContext cx)
    {
        if (!ExtendedFloat.TryParse(cx.Args[3], out var amount))
        {
            cx.Reply.Error(RespError.NotFloat);
            return;
        }

        if (amount.IsInfinite)
        {
            cx.Reply.Error("ERR value is NaN or Infinity"u8);
            return;
        }

        using var hash = cx.Hash(cx.Args[1]);
        if (hash.IsWrongType)
        {
            return;
        }

        var number = default(ExtendedFloat);
        if (hash.TryGet(cx.Args[2], out var text) && !ExtendedFloat.TryParse(text, out number))
        {
            cx.Reply.Error("ERR hash value is not a float"u8);
            return;
        }

        var sum = number + amount;
        if (sum.IsInfinite)
        {
            cx.Reply.Error("ERR increment would produce NaN or Infinity"u8);
            return;
        }

        var digits = sum.ToText();
        _ = hash.Update(cx.Args[2], digits);
        cx.Reply.Bulk(digits);
    }

    private static void Delete(ref WriteContext cx) => MemberHandlers.Remove(cx.Hash(cx.Args[1]), cx);

    private static void Get(ref ReadContext cx)
    {
        using var hash = cx.Hash(cx.Args[1]);
        if (!hash.IsWrongType)
        {
            WriteValue(cx.Reply, hash, cx.Args[2]);
        }
    }

    private static void GetSeveral(ref ReadContext cx)
    {
        using var hash = cx.Hash(cx.Args[1]);
        if (hash.IsWrongType)
        {
            return;
        }

        cx.Reply.ArrayHeader(cx.Args.Count - 2);
        for (var i = 2; i < cx.Args.Count; i++)
        {
            hash.Fetch(cx.Args, first: 2, i, step: 1);
            WriteValue(cx.Reply, hash, cx.Args[i]);
        }
    }

    private static void WriteValue(RespWriter reply, in HashValue hash, ReadOnlySpan<byte> field) =>
        reply.BulkOrNull(hash.TryGet(field, out var value), value);

    private static void Exists(ref ReadContext cx)
    {
        using var hash = cx.Hash(cx.Args[1]);
        if (!hash.IsWrongType)
        {
            cx.Reply.Integer(hash.TryGet(cx.Args[2], out _) ? 1 : 0);
        }
    }

    private static void Length(ref ReadContext cx) => MemberHandlers.Count(cx.Hash(cx.Args[1]), cx.Reply);

    private static void LengthOfValue(ref ReadContext cx)
    {
        using var hash = cx.Hash(cx.Args[1]);
        if (!hash.IsWrongType)
        {
            cx.Reply.Integer(hash.TryGet(cx.Args[2], out var value) ? value.Length : 0);
        }
    }

    private static IEnumerator<Pause>? Begin(ref ReadContext cx, bool hasNames, bool hasValues)
    {
        using var hash = cx.Hash(cx.Args[1]);
        if (hash.IsWrongType)
        {
            return null;
        }

        var count = hash.Count;
        if (hasNames && hasValues)
        {
            cx.Reply.MapHeader(count);
        }
        else
        {
            cx.Reply.ArrayHeader(count);
        }

        return LongReplies.Write(cx.Reply, hash.ScanInOrder(), count, hasNames, hasValues);
    }

    private static long EstimateDraw(CommandArgs args, KeyspaceView db)
    {
        using var hash = db.Hash(args[1]);
        return hash.Draws.EstimateWork(args, db);
    }

    private static IEnumerator<Pause>? Draw(ref ReadContext cx)
    {
        if (!RandomItems.TryReadCount(cx.Args, "WITHVALUES"u8, cx.Reply, out var count, out var withValues))
        {
            return null;
        }

        using var hash = cx.Hash(cx.Args[1]);
        return hash.IsWrongType ? null : hash.Draws.Answer(ref cx, count, withValues ? HashType.AnswerValue : null);
    }

    private static bool IsInPairs(CommandArgs args, RespWriter reply) => args.Count % 2 == 0 || RespError.WrongArity(reply, args[0]);
}
