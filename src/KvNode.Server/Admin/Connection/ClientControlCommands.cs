using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using static KvNode.Server.Admin.ClientCommands;

namespace KvNode.Server.Admin;

/// <summary>The subcommands of CLIENT that change how connections are served.</summary>
internal static class ClientControlCommands
{
    public static CommandSpec[] Subcommands { get; } =
    [
        Row("KILL", -3, "address-or-filter [value [value ...]]", "2.4.0", "Closes the connection with an address, or all that pass the filters of CLIENT LIST.",
            ClientRequest.Run, CommandFlags.Admin, OfAllConnections, atBalancerPort: MemberClients.RunAsync),
        Row("NO-TOUCH", 3, "<ON | OFF>", "7.2.0", "Keeps this connection's reads from counting as a use for eviction, except TOUCH.",
            static (ref cx) => Switch(ref cx, static (client, isOn) => client.NoTouch = isOn)),
        Row("PAUSE", -3, "timeout [WRITE | ALL]", "3.0.0", "Lets clients wait with their writes, or with all commands. WRITE at the leader pauses all members.",
            PauseCommands.Pause, CommandFlags.Admin, OfAllConnections, relay: PauseCommands.PauseOfCluster),
        Row("REPLY", 3, "<ON | OFF | SKIP>", "3.2.0", "Says whether this connection wants replies.", Reply, CommandFlags.NoMulti),
        Row("UNBLOCK", -3, "client-id [TIMEOUT | ERROR]", "5.0.0", "Ends the wait of a blocking command.",
            ClientRequest.Run, CommandFlags.Admin, atBalancerPort: MemberClients.RunAsync, endsWaits: true),
        Row("UNPAUSE", 2, "", "6.2.0", "Ends CLIENT PAUSE.", PauseCommands.Unpause, CommandFlags.Admin, OfAllConnections, relay: PauseCommands.UnpauseOfCluster),
    ];

    private static void Reply(ref LocalContext cx)
    {
        var mode = cx.Args[2];
        if (Ascii.EqualsIgnoreCase(mode, "ON"u8))
        {
            cx.Client.SetReplies(ReplyMode.On);
            cx.Reply.Ok();
        }
        else if (Ascii.EqualsIgnoreCase(mode, "OFF"u8) || Ascii.EqualsIgnoreCase(mode, "SKIP"u8))
        {
            cx.Client.SetReplies(Ascii.EqualsIgnoreCase(mode, "OFF"u8) ? ReplyMode.Off : ReplyMode.SkipNext);
        }
        else
        {
            cx.Reply.Error(RespError.Syntax);
        }
    }
}
