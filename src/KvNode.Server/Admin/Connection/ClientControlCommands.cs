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
            Kill, CommandFlags.Admin, OfAllConnections),
        Row("NO-TOUCH", 3, "<ON | OFF>", "7.2.0", "Keeps this connection's reads from counting as a use for eviction, except TOUCH.",
            static (ref cx) => Switch(ref cx, static (client, isOn) => client.NoTouch = isOn)),
        Row("PAUSE", -3, "timeout [WRITE | ALL]", "3.0.0", "Lets this node's clients wait with their writes, or with all commands, for some milliseconds.",
            Pause, CommandFlags.Admin, OfAllConnections),
        Row("REPLY", 3, "<ON | OFF | SKIP>", "3.2.0", "Says whether this connection wants replies.", Reply, CommandFlags.NoMulti),
        Row("UNBLOCK", -3, "client-id [TIMEOUT | ERROR]", "5.0.0", "Ends the wait of a blocking command.", Unblock, CommandFlags.Admin),
        Row("UNPAUSE", 2, "", "6.2.0", "Ends CLIENT PAUSE.", Unpause, CommandFlags.Admin, OfAllConnections),
    ];

    private static void Kill(ref LocalContext cx)
    {
        if (cx.Args.Count == 3)
        {
            KillByAddress(ref cx);
            return;
        }

        if (ClientFilter.Read(ref cx, isKill: true) is not { } filter)
        {
            return;
        }

        var killed = 0;
        foreach (var client in cx.Control.Clients)
        {
            if (filter.Includes(client))
            {
                killed += TryKill(ref cx, client) ? 1 : 0;
            }
        }

        cx.Reply.Integer(killed);
    }

    private static void KillByAddress(ref LocalContext cx)
    {
        var address = Encoding.UTF8.GetString(cx.Args[2]);
        foreach (var client in cx.Control.Clients)
        {
            if (client.RemoteAddress == address && TryKill(ref cx, client))
            {
                cx.Reply.Ok();
                return;
            }
        }

        cx.Reply.Error(RespError.NoSuchClient);
    }

    /// <summary>A client that closes its own connection gets the reply first.</summary>
    private static bool TryKill(ref LocalContext cx, ClientInfo client)
    {
        if (client.Id != cx.Client.Info.Id)
        {
            return cx.Control.Kill(client.Id);
        }

        cx.Client.CloseAfterReply();
        return true;
    }

    private static void Pause(ref LocalContext cx)
    {
        var all = cx.Args.Count == 3 || Ascii.EqualsIgnoreCase(cx.Args[3], "ALL"u8);
        if (cx.Args.Count > 4)
        {
            RespError.WrongSubcommandArity(cx.Reply, "CLIENT"u8, cx.Args[1]);
        }
        else if (!all && !Ascii.EqualsIgnoreCase(cx.Args[3], "WRITE"u8))
        {
            cx.Reply.Error("ERR CLIENT PAUSE mode must be WRITE or ALL"u8);
        }
        else if (!CommandNumbers.TryParse(cx.Args[2], out var milliseconds))
        {
            cx.Reply.Error(RespError.TimeoutNotInteger);
        }
        else if (milliseconds < 0)
        {
            cx.Reply.Error(RespError.TimeoutNegative);
        }
        else
        {
            cx.Control.Pause.Begin(milliseconds, all);
            cx.Client.EndTurn();
            cx.Reply.Ok();
        }
    }

    private static void Unpause(ref LocalContext cx)
    {
        cx.Control.Pause.End();
        cx.Reply.Ok();
    }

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

    private static void Unblock(ref LocalContext cx)
    {
        var isError = cx.Args.Count == 4 && Ascii.EqualsIgnoreCase(cx.Args[3], "ERROR"u8);
        if (cx.Args.Count > 4)
        {
            RespError.WrongSubcommandArity(cx.Reply, "CLIENT"u8, cx.Args[1]);
            return;
        }

        if (cx.Args.Count == 4 && !isError && !Ascii.EqualsIgnoreCase(cx.Args[3], "TIMEOUT"u8))
        {
            cx.Reply.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"u8);
            return;
        }

        if (!CommandNumbers.TryParse(cx.Args[2], out var id))
        {
            cx.Reply.Error(RespError.NotInteger);
            return;
        }

        var isUnblocked = false;
        foreach (var client in cx.Control.Clients)
        {
            isUnblocked |= client.Id == id && client.Wait is { } wait && wait.TryUnblock(isError);
        }

        cx.Reply.Integer(isUnblocked ? 1 : 0);
    }
}
