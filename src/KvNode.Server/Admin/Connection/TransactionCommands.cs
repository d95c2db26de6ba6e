using KvNode.Commands.Table;

namespace KvNode.Server.Admin;

/// <summary>Several commands as one atomic step.</summary>
internal static class TransactionCommands
{
    private const CommandFlags Anytime =
        CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale | CommandFlags.Fast | CommandFlags.AllowBusy;

    public static CommandSpec[] Table { get; } =
    [
        new TransactionCommand("MULTI", 1, KeySpec.None, Anytime,
            "Begins a transaction: the commands that follow wait for EXEC.", TransactionStep.Begin)
        {
            Since = "1.2.0",
        },
        new TransactionCommand("EXEC", 1, KeySpec.None,
            CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale | CommandFlags.SkipSlowLog,
            "Runs the commands since MULTI in one atomic step, unless a watched key has changed.", TransactionStep.Execute)
        {
            Complexity = "Depends on commands in the transaction",
            Since = "1.2.0",
        },
        new TransactionCommand("DISCARD", 1, KeySpec.None, Anytime,
            "Forgets the commands since MULTI, and the watched keys.", TransactionStep.Discard)
        {
            Complexity = "O(N), when N is the number of queued commands",
            Since = "2.0.0",
        },
        new TransactionCommand("WATCH", -2, KeySpec.From(1), Anytime,
            "Lets the next EXEC run nothing if one of the keys has changed by then.", TransactionStep.Watch)
        {
            Syntax = "key [key ...]",
            Complexity = "O(1) for every key.",
            Since = "2.2.0",
            KeyAccess = KeyAccess.ReadOnly,
        },
        new LocalCommand("UNWATCH", 1, Anytime, "transactions", "Forgets the watched keys.", Unwatch)
        {
            Since = "2.2.0",
            IsIndependent = true,
            Routing = new() { Crossing = Crossing.Transaction },
        },
    ];

    private static void Unwatch(ref LocalContext cx)
    {
        cx.Client.Unwatch();
        cx.Reply.Ok();
    }
}
