using KvNode.Commands.Table;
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
            Complexity = "O(N) where N is the length of the string.",
            Since = "2.2.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            CopiesValue = true,
            LengthAfter = static args =>
                !args[3].IsEmpty && CommandNumbers.TryParse(args[2], out var offset) ? Math.Min(offset, int.MaxValue) + args[3].Length : 0,
            Event = KeyEvent.Plain("setrange"),
        },
    ];

    private static ReadCommand GetRange(string name, string since, string summary) =>
        new(name, 4, KeySpec.At(1), CommandFlags.None, "string", summary, GetRange)
        {
            Syntax = "key start end",
            Complexity = "O(N) where N is the length of the part.",
            Since = since,
        };

    private static void GetRange(ref ReadContext cx)
    {
        if (!CommandNumbers.TryParse(cx.Args[2], out var start) || !CommandNumbers.TryParse(cx.Args[3], out var end))
        {
            cx.Reply.Error(RespError.NotInteger);
        }
        else if (StoredStrings.TryGet(ref cx, out _, out var text))
        {
            var isEmpty = ByteRange.IsBackward(start, end) || !ByteRange.TryFit(ref start, ref end, text.Length);
            cx.Reply.Bulk(isEmpty ? default : text[(int)start..((int)end + 1)]);
        }
    }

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

        var length = Math.Max(text.Length, (int)offset + part.Length);
        if (!cx.Db.TrySetPart(cx.Args[1], (int)offset, part))
        {
            using var changed = new StringDraft(text, length);
            part.CopyTo(changed.Bytes[(int)offset..]);
            cx.Db.SetString(cx.Args[1], changed.Bytes, expireAtMs);
        }

        cx.Reply.Integer(length);
    }
}
