using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Strings.Bitmaps.Level1;

/// <summary>As in Redis 7.0, BITCOUNT and BITPOS look at the key before they check their range. Each method returns true after it has answered.</summary>
internal static class KeyBeforeRange
{
    public static bool TryAnswerAbsent(ref ReadContext cx, int answer)
    {
        if (!StoredStrings.TryGet(ref cx, out var exists, out _))
        {
            return true;
        }

        if (!exists)
        {
            cx.Reply.Integer(answer);
        }

        return !exists;
    }

    /// <summary>A start needs an end, and nobody checks the unit of a backward range.</summary>
    public static bool TryAnswerCount(ref ReadContext cx)
    {
        if (TryAnswerAbsent(ref cx, 0))
        {
            return true;
        }

        if (cx.Args.Count == 3)
        {
            cx.Reply.Error(RespError.Syntax);
            return true;
        }

        var isBackward = cx.Args.Count == 5 && CommandNumbers.TryParse(cx.Args[2], out var start) && CommandNumbers.TryParse(cx.Args[3], out var end)
            && ByteRange.IsBackward(start, end);
        if (isBackward)
        {
            cx.Reply.Integer(0);
        }

        return isBackward;
    }
}
