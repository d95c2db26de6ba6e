using KvNode.Commands.Table;

namespace KvNode.Commands.Users.Level1;

/// <summary>The refusals of Redis 7.0. A script can store them.</summary>
internal static class NamelessRefusals
{
    public static string Reason(Denial denial, CommandSpec command) => denial switch
    {
        Denial.Command => $"this user has no permissions to run the '{command.DisplayName}' command",
        Denial.Key => "this user has no permissions to access one of the keys used as arguments",
        _ => "this user has no permissions to access one of the channels used as arguments",
    };

    public static ReadOnlySpan<byte> InScript(Denial denial) => denial switch
    {
        Denial.Command => "ERR The user executing the script can't run this command or subcommand"u8,
        Denial.Key => "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments"u8,
        _ => "ERR The user executing the script can't publish to the channel mentioned in the command"u8,
    };
}
