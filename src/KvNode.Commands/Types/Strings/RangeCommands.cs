using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>Parts of strings.</summary>
internal static class RangeCommands
{
    public static CommandSpec[] Table { get; } =
    [
        GetRange("GETRANGE", "2.4.0", "Returns a part of the string value of a key."),
        GetRange("SUBSTR", "1.0.0", "Returns a part of the string value of a key; the old name of GETRANGE."),
        new WriteCommand("SETRANGE", 4, KeySpec.At(1), CommandFlags.DenyOutOfSpace, "string",
            "Overwrites a part of a string from an offset on, and returns the string's length.", SetRange)
        {
            Syntax = "key offset value",
            Complexity = "O(N) where N is the length of the part.",
            Since = "2.2.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new()
            {
                CopiesValue = true,
                LengthAfter = static args =>
                    !args[3].IsEmpty && CommandNumbers.TryParse(args[2], out var offset) ? Math.Min(offset, int.MaxValue) + args[3].Length : 0,
                Parts = static (args, ref parts) => parts.Add(CommandNumbers.TryParse(args[2], out var offset) ? offset : -1, args[3].Length),
            },
            Event = KeyEvent.Plain("setrange"),
        },
    ];

    private static ReadCommand GetRange(string name, string since, string summary) =>
        new(name, 4, KeySpec.At(1), CommandFlags.None, "string", summary, GetRange)
        {
            Syntax = "key start end",
            Complexity = "O(N) where N is the length of the part.",
            Since = since,
            Cost = new()
            {
                Parts = static (args, ref parts) =>
                {
                    var (offset, count) = RangeOf(args, parts.Length);
                    parts.Add(offset, count);
                },
            },
            Long = BeginGetRange,
            ReplyBytes = static (args, view) => RangeOf(args, (int)StoredStrings.LengthOf(args, view)).Count,
        };

    private static void GetRange(ref ReadContext cx)
    {
        if (TryFindRange(ref cx, out var text, out var range))
        {
            cx.Reply.Bulk(text, range.Offset, range.Count);
        }
    }

    private static IEnumerator<Pause>? BeginGetRange(ref ReadContext cx) =>
        TryFindRange(ref cx, out var text, out var range) ? cx.Reply.BulkInPieces(text, range.Offset, range.Count) : null;

    /// <summary>False after the error has been written.</summary>
    private static bool TryFindRange(ref ReadContext cx, out StringValue text, out (int Offset, int Count) range)
    {
        (text, range) = (default, default);
        if (!CommandNumbers.TryParse(cx.Args[2], out _) || !CommandNumbers.TryParse(cx.Args[3], out _))
        {
            return cx.Reply.Refuse(RespError.NotInteger);
        }

        var isString = StoredStrings.TryGet(ref cx, out _, out text);
        range = RangeOf(cx.Args, text.Length);
        cx.Db.Meter.Read(range.Count);
        return isString;
    }

    /// <summary>The bytes that GETRANGE asks for in a string of this length.</summary>
    private static (int Offset, int Count) RangeOf(CommandArgs args, int length) =>
        CommandNumbers.TryParse(args[2], out var start) && CommandNumbers.TryParse(args[3], out var end)
        && !ByteRange.IsBackward(start, end) && ByteRange.TryFit(ref start, ref end, length)
            ? ((int)start, (int)(end - start + 1))
            : default;

    private static void SetRange(ref WriteContext cx)
    {
        if (!CommandNumbers.TryParse(cx.Args[2], out var offset))
        {
            cx.Reply.Error(RespError.NotInteger);
            return;
        }

        if (offset < 0)
        {
            cx.Reply.Error("ERR offset is out of range"u8);
            return;
        }

        var part = cx.Args[3];
        if (!StoredStrings.TryGet(ref cx, out _, out var text, out var expireAtMs))
        {
            return;
        }

        if (part.IsEmpty)
        {
            cx.Reply.Integer(text.Length);
            return;
        }

        if (offset > StoreLimits.ValueBytesMax - part.Length)
        {
            cx.Reply.Error(RespError.StringTooLong);
            return;
        }

        cx.Reply.Integer(StringChange.Write(cx.Db, cx.Args[1], text, expireAtMs, (int)offset, part));
    }
}
