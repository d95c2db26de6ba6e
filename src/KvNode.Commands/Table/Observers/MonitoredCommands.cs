using KvNode.Commands.Clients;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Observers;

/// <summary>Decides which commands MONITOR shows.</summary>
internal static class MonitoredCommands
{
    /// <summary>The words of a command's line; null: nobody monitors, or it is a command of administrators.</summary>
    public static byte[]? WordsOf(this Monitors monitors, CommandSpec command, CommandArgs args)
    {
        // Redis shows a script by itself, and so its row says that nobody else should.
        return !monitors.Any || command.Flags.HasFlag(CommandFlags.Admin)
            || (command.Flags.HasFlag(CommandFlags.SkipMonitor) && !command.Acl.HasFlag(AclCategories.Scripting))
            ? null : Monitors.Describe(args, command.IsSecret);
    }

    /// <param name="origin">A client's address, or <c>lua</c>.</param>
    public static void Show(this Monitors monitors, int database, string origin, CommandSpec command, CommandArgs args)
    {
        if (monitors.WordsOf(command, args) is { } words)
        {
            monitors.Show(database, origin, words);
        }
    }
}
