using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>A refusal in the words that Redis has for it.</summary>
internal static class Refusals
{
    public static void Write(RespWriter reply, Denial denial, CommandSpec command)
    {
        if (denial == Denial.Command)
        {
            RespError.NoRightToCommand(reply, command.DisplayName);
        }
        else
        {
            reply.Error(denial == Denial.Key
                ? "NOPERM this user has no permissions to access one of the keys used as arguments"u8
                : "NOPERM this user has no permissions to access one of the channels used as arguments"u8);
        }
    }

    public static ReadOnlySpan<byte> InScript(Denial denial) => denial switch
    {
        Denial.Command => "ERR The user executing the script can't run this command or subcommand"u8,
        Denial.Key => "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments"u8,
        _ => "ERR The user executing the script can't publish to the channel mentioned in the command"u8,
    };
}
