using System.Text;

namespace KvNode.Server.Admin;

/// <summary>Passwords among the arguments of commands. Neither SLOWLOG nor MONITOR may show them.</summary>
internal static class SecretWords
{
    public static ReadOnlySpan<byte> Shown => "(redacted)"u8;

    /// <param name="index">The argument.</param>
    public static bool Holds(CommandSpec command, CommandArgs args, int index) => index > 0 && command.Name switch
    {
        "AUTH" or "SLOTSRESTORE-ASYNC-AUTH" => true,
        "HELLO" => Ascii.EqualsIgnoreCase(args[index - 1], "AUTH"u8)
            || (index > 1 && Ascii.EqualsIgnoreCase(args[index - 2], "AUTH"u8)),

        // A key of the name AUTH hides the next one, which does no harm.
        "MIGRATE" => index > 6 && (Ascii.EqualsIgnoreCase(args[index - 1], "AUTH"u8)
            || Ascii.EqualsIgnoreCase(args[index - 1], "AUTH2"u8) || Ascii.EqualsIgnoreCase(args[index - 2], "AUTH2"u8)),
        "ACL|SETUSER" => index > 2,
        "ACL.REPLACE" => index > 1,

        // The log has the command of a user behind it.
        "AS" => index > 1 && CommandTable.Default.TryFindRow(args.From(2), out var inner) && Holds(inner, args.From(2), index - 2),

        // The address has a password in it.
        "RAFT|MIRROR" => index == 3 && Ascii.EqualsIgnoreCase(args[2], "ADD"u8),
        "MIRROR.BEGIN" => index == 2,
        "CONFIG|SET" => index > 2 && (Ascii.EqualsIgnoreCase(args[index - 1], "requirepass"u8) || Ascii.EqualsIgnoreCase(args[index - 1], "masterauth"u8)
            || Ascii.EqualsIgnoreCase(args[index - 1], "sync-pairs"u8)),
        _ => false,
    };
}
