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
            reply.Error(denial == Denial.Key ? RespError.NoRightToKey : RespError.NoRightToChannel);
        }
    }

    public static ReadOnlySpan<byte> InScript(Denial denial) => denial switch
    {
        Denial.Command => RespError.ScriptHasNoRightToCommand,
        Denial.Key => RespError.ScriptHasNoRightToKey,
        _ => RespError.ScriptHasNoRightToChannel,
    };
}
