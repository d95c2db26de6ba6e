using System.Text;

namespace KvNode.Server.Admin;

/// <summary>CLIENT: connections as seen by people.</summary>
internal static class ClientCommands
{
    private const CommandFlags Anytime = CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale;

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("CLIENT", "connection", "Connections.")
        {
            Since = "2.4.0",
            Subcommands = Subcommands(),
        },
    ];

    /// <summary>Whether CLIENT LIST can show it: printable ASCII without blanks. Empty means "no name".</summary>
    public static bool IsName(ReadOnlySpan<byte> text) => !text.ContainsAnyExceptInRange((byte)'!', (byte)'~');

    private static CommandSpec[] Subcommands() =>
    [
        new LocalCommand("CLIENT|ID", 2, Anytime, "connection", "Returns this connection's number.",
            (ref LocalContext cx) => cx.Reply.Integer(cx.Client.Info.Id))
        {
            Since = "5.0.0",
        },
        new LocalCommand("CLIENT|GETNAME", 2, Anytime, "connection", "Returns this connection's name.", GetName)
        {
            Since = "2.6.9",
        },
        new LocalCommand("CLIENT|SETNAME", 3, Anytime, "connection", "Names this connection.", SetName)
        {
            Syntax = "connection-name",
            Since = "2.6.9",
        },
        new LocalCommand("CLIENT|SETINFO", 4, Anytime, "connection",
            "Notes the name or the version of this connection's client library.", SetInfo)
        {
            Syntax = "<LIB-NAME libname | LIB-VER libver>",
            Since = "7.2.0",
        },
        new LocalCommand("CLIENT|LIST", -2, Anytime | CommandFlags.Admin, "connection", "Lists the connections.", List)
        {
            Syntax = "[TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID client-id [client-id ...]]",
            Complexity = "O(N) where N is the number of connections.",
            Tips = ["nondeterministic_output"],
        },
        new LocalCommand("CLIENT|INFO", 2, Anytime, "connection", "Describes this connection.", Info)
        {
            Since = "6.2.0",
            Tips = ["nondeterministic_output"],
        },
        new LocalCommand("CLIENT|NO-EVICT", 3, Anytime | CommandFlags.Admin, "connection",
            "Notes that this connection should not be closed to save memory.",
            static (ref cx) => Switch(ref cx, static (client, isOn) => client.NoEvict = isOn))
        {
            Syntax = "<ON | OFF>",
            Since = "7.0.0",
        },
        .. ClientControlCommands.Subcommands,
        .. TrackingCommands.Subcommands,
        CommandHelp.Row("CLIENT", "connection", "5.0.0"),
    ];

    private static void GetName(ref LocalContext cx) =>
        cx.Reply.BulkOrNull(cx.Client.Info.Name.Length > 0, Encoding.ASCII.GetBytes(cx.Client.Info.Name));

    private static void SetName(ref LocalContext cx)
    {
        if (!IsName(cx.Args[2]))
        {
            cx.Reply.Error(RespError.ClientName);
            return;
        }

        cx.Client.Info.Name = Encoding.ASCII.GetString(cx.Args[2]);
        cx.Reply.Ok();
    }

    private static void SetInfo(ref LocalContext cx)
    {
        var isName = Ascii.EqualsIgnoreCase(cx.Args[2], "LIB-NAME"u8);
        if (!isName && !Ascii.EqualsIgnoreCase(cx.Args[2], "LIB-VER"u8))
        {
            RespError.UnknownClientInfo(cx.Reply, cx.Args[2]);
            return;
        }

        if (!IsName(cx.Args[3]))
        {
            RespError.ClientInfoValue(cx.Reply, cx.Args[2]);
            return;
        }

        var value = Encoding.ASCII.GetString(cx.Args[3]);
        if (isName)
        {
            cx.Client.Info.LibraryName = value;
        }
        else
        {
            cx.Client.Info.LibraryVersion = value;
        }

        cx.Reply.Ok();
    }

    /// <summary>Reads ON or OFF.</summary>
    public static void Switch(ref LocalContext cx, Action<ClientInfo, bool> set)
    {
        var on = Ascii.EqualsIgnoreCase(cx.Args[2], "ON"u8);
        if (!on && !Ascii.EqualsIgnoreCase(cx.Args[2], "OFF"u8))
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        set(cx.Client.Info, on);
        cx.Reply.Ok();
    }

    private static void Info(ref LocalContext cx) => cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(cx.Client.Info.Describe() + "\n"));

    private static void List(ref LocalContext cx)
    {
        if (ClientFilter.ReadList(ref cx) is not { } filter)
        {
            return;
        }

        var text = new StringBuilder();
        foreach (var client in cx.Node.Clients)
        {
            if (filter.Includes(client))
            {
                _ = text.Append(client.Describe()).Append('\n');
            }
        }

        cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(text.ToString()));
    }
}
