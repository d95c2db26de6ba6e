using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>Compare and delete, and the revisions and digests to compare with. SET compares too, see <see cref="StringSetCommands"/>.</summary>
internal static class CompareCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("DELEX", -2, KeySpec.At(1), CommandFlags.Fast, "string",
            "Deletes a key if it has a value, another value, a digest or a revision; returns 1 if it did.", Delete)
        {
            Syntax = "key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest | IFREV revision]",
            Complexity = "O(N) where N is the length of the value.",
            Since = "8.4.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Delete | KeyAccess.Variable,
            Budget = BudgetRule.Never,
            Check = ConditionFits,
            Level1 = new() { Check = FirstConditionFits },
            Event = KeyEvent.Deleted,
            KeyRules = new()
            {
                AccessWith = static (args, level) => KeyCondition.Compares(args, 2, level) ? KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete : null,
            },
            Space = SpaceUse.Frees,
        },
        new WriteCommand("DELIFEQ", 3, KeySpec.At(1), CommandFlags.Fast, "string", "Deletes a key if it has a value; returns 1 if it did.",
            static (ref cx) => Delete(ref cx, new KeyCondition(KeyConditionKind.HasValue, OperandAt: 2), RespError.WrongType))
        {
            Syntax = "key value",
            Complexity = "O(N) where N is the length of the value.",
            Since = "9.0.0",
            Level = Since.Redis8Commands,
            KeyAccess = KeyAccess.Remove | KeyAccess.Delete,
            Budget = BudgetRule.Never,
            Event = KeyEvent.Deleted,
            KeyRules = new() { AccessWith = static (_, _) => KeyAccess.Remove | KeyAccess.Access | KeyAccess.Delete },
            Space = SpaceUse.Frees,
        },
        new ReadCommand("DIGEST", 2, KeySpec.At(1), CommandFlags.Fast, "string", "Returns the XXH3 hash of a string, for IFDEQ and IFDNE.", Digest)
        {
            Syntax = "key",
            Complexity = "O(N) where N is the length of the value.",
            Since = "8.4.0",
            Level = Since.Redis8Commands,
            Cost = new() { Work = StoredStrings.LengthOf },
        },
        new ReadCommand("GETREV", 2, KeySpec.At(1), CommandFlags.Fast, "string",
            "Returns the string value of a key and the key's revision, or null and 0.", GetWithRevision)
        {
            Syntax = "key",
            Long = BeginGetWithRevision,
            ReplyBytes = StoredStrings.LengthOf,
        },
    ];

    private static void Delete(ref WriteContext cx)
    {
        var isFirstLevel = cx.Level < Since.Redis8Commands;
        if ((isFirstLevel ? FirstConditionFits(cx.Args, cx.Reply) : ConditionFits(cx.Args, cx.Reply)) && TryReadCondition(cx.Args, out var condition))
        {
            Delete(ref cx, condition, isFirstLevel ? RespError.WrongType : "ERR Key should be of string type if conditions are specified"u8);
        }
    }

    /// <param name="wrongType">The error for a key that has no value to compare.</param>
    private static void Delete(ref WriteContext cx, KeyCondition condition, ReadOnlySpan<byte> wrongType)
    {
        var exists = cx.Db.TryGet(cx.Args[1], out var value, out var kind);
        if (exists && kind != ValueKind.String && condition.IsOfValue)
        {
            cx.Reply.Error(wrongType);
        }
        else if (condition.TryTest(ref cx, exists, value, kind, out var holds))
        {
            cx.Reply.Integer(holds && cx.Db.Remove(cx.Args[1]) ? 1 : 0);
        }
    }

    private static void Digest(ref ReadContext cx)
    {
        if (StoredStrings.TryGet(ref cx, out var exists, out var text))
        {
            cx.Reply.BulkOrNull(exists, StringDigest.Of(text, cx.Db.Meter, stackalloc byte[StringDigest.Digits]));
        }
    }

    private static void GetWithRevision(ref ReadContext cx)
    {
        var exists = cx.Db.TryGet(cx.Args[1], out var value, out var kind);
        _ = cx.Db.TryGetInfo(cx.Args[1], out var info);
        cx.CountLookup(exists);
        cx.Reply.ArrayHeader(2);
        StoredStrings.Answer(cx.Db, cx.Reply, exists && kind == ValueKind.String, value);
        cx.Reply.Integer(info.Revision);
    }

    private static IEnumerator<Pause>? BeginGetWithRevision(ref ReadContext cx)
    {
        if (!cx.Db.TryGet(cx.Args[1], out var value, out var kind) || kind != ValueKind.String || !cx.Db.TryGetInfo(cx.Args[1], out var info))
        {
            GetWithRevision(ref cx);
            return null;
        }

        cx.Hits++;
        return WriteInPieces(cx.Reply, value, info.Revision);
    }

    private static IEnumerator<Pause> WriteInPieces(RespWriter reply, StringValue value, long revision)
    {
        reply.ArrayHeader(2);
        using var pieces = reply.BulkInPieces(value, 0, value.Length);
        while (pieces.MoveNext())
        {
            yield return default;
        }

        reply.Integer(revision);
    }

    private static bool ConditionFits(CommandArgs args, RespWriter reply) => TryReadCondition(args, out _)
        || (args.Count == 4 ? reply.Refuse("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"u8) : RespError.WrongArity(reply, "DELEX"));

    private static bool FirstConditionFits(CommandArgs args, RespWriter reply) =>
        (TryReadCondition(args, out var condition) && !condition.IsOfDigest) || reply.Refuse(RespError.Syntax);

    private static bool TryReadCondition(CommandArgs args, out KeyCondition condition)
    {
        condition = default;
        var at = 2;
        return args.Count == 2 || (KeyCondition.TryRead(args, ref at, out condition) && condition.OperandAt > 0 && at == args.Count - 1);
    }
}
