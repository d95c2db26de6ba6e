using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Common;

/// <summary>Arguments that the commands of several types have.</summary>
internal static class MemberArguments
{
    /// <summary>False after the error: it is longer than a member may be.</summary>
    public static bool MemberFits(ReadOnlySpan<byte> text, RespWriter reply) =>
        text.Length <= CommandLimits.KeyBytesMax
            || reply.Refuse(RespError.Compose("ERR member is longer than "u8, CommandLimits.KeyBytesMax, " bytes"u8));

    /// <summary>Reads the <c>[count]</c> behind the key of SPOP and its like; without one it is 1. False after the error.</summary>
    public static bool TryReadCount(CommandArgs args, RespWriter reply, out long count)
    {
        count = 1;
        return args.Count > 3 ? reply.Refuse(RespError.Syntax)
            : args.Count == 2 || (CommandNumbers.TryParse(args[2], out count) && count >= 0)
            || reply.Refuse("ERR value is out of range, must be positive"u8);
    }

    /// <summary>False after the error: a member is too long. It looks from the end on, because options stand before the members.</summary>
    /// <param name="step">Each member is the last of so many words that belong together.</param>
    public static bool MembersFit(CommandArgs args, RespWriter reply, int step)
    {
        for (var i = args.Count - 1; i > step; i -= step)
        {
            if (!MemberFits(args[i], reply))
            {
                return false;
            }
        }

        return true;
    }
}
