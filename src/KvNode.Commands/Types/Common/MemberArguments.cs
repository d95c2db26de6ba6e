using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Common;

/// <summary>Arguments that the commands of several types have.</summary>
internal static class MemberArguments
{
    /// <summary>Reads the <c>[count]</c> behind the key of SPOP and its like; without one it is 1. False after the error.</summary>
    public static bool TryReadCount(CommandArgs args, RespWriter reply, out long count)
    {
        count = 1;
        return args.Count > 3 ? reply.Refuse(RespError.Syntax)
            : args.Count == 2 || (CommandNumbers.TryParse(args[2], out count) && count >= 0)
            || reply.Refuse("ERR value is out of range, must be positive"u8);
    }
}
