using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>Compare and delete, and the revisions to compare with. SET compares too, see <see cref="StringSetCommands"/>.</summary>
internal static class CompareCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("DELEX", -2, KeySpec.At(1), CommandFlags.Fast, "string",
            "Deletes a key if it has a value, another value, or a revision; returns 1 if it did.", Delete)
        {
            Syntax = "key [IFEQ value | IFNE value | IFREV revision]",
            Complexity = "O(N) where N is the length of the value.",
            Since = "8.4.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Delete | KeyAccess.Variable,
            Check = ConditionFits,
            Event = KeyEvent.Deleted,
            AccessWith = static args => KeyCondition.Compares(args, 2) ? KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete : null,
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
        if (!TryReadCondition(cx.Args, out var condition))
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        var exists = cx.Db.TryGet(cx.Args[1], out var value, out var kind);
        if (condition.TryTest(ref cx, exists, value, kind, out var holds))
        {
            cx.Reply.Integer(holds && cx.Db.Remove(cx.Args[1]) ? 1 : 0);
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

    private static bool ConditionFits(CommandArgs args, RespWriter reply) =>
        TryReadCondition(args, out _) || reply.Refuse(RespError.Syntax);

    private static bool TryReadCondition(CommandArgs args, out KeyCondition condition)
    {
        condition = default;
        var at = 2;
        return args.Count == 2 || (KeyCondition.TryRead(args, ref at, out condition) && condition.OperandAt > 0 && at == args.Count - 1);
    }
}
