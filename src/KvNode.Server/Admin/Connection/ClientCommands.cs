using System.Globalization;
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

    /// <summary>A connection as CLIENT LIST shows it.</summary>
    public static string Describe(ClientInfo client)
    {
        var text = new StringBuilder();
        Describe(text, client);
        return text.ToString().TrimEnd('\n');
    }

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

    private static void Info(ref LocalContext cx) => cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(Describe(cx.Client.Info) + "\n"));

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
                Describe(text, client);
            }
        }

        cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(text.ToString()));
    }

    /// <summary>One line of CLIENT LIST, as Redis 7.0 writes it, with 7.2's library fields at its end.</summary>
    private static void Describe(StringBuilder text, ClientInfo client)
    {
        var now = Environment.TickCount64;
        var subscriptions = client.Subscriptions;
        var flags = FlagsOf(client);
        var events = client.OutputBufferBytes > 0 ? "rw" : "r";
        var age = Math.Max(0, now - client.ConnectedAtMs) / 1000;
        var idle = Math.Max(0, now - client.LastActiveMs) / 1000;
        text.Append(CultureInfo.InvariantCulture, $"id={client.Id} addr={client.RemoteAddress} ");
        text.Append(CultureInfo.InvariantCulture, $"laddr={client.LocalAddress} fd={client.FileDescriptor} ");
        text.Append(CultureInfo.InvariantCulture, $"name={client.Name} age={age} idle={idle} flags={flags} ");
        text.Append(CultureInfo.InvariantCulture, $"db={client.Database} sub={subscriptions?.Count(TopicKind.Channel) ?? 0} ");
        text.Append(CultureInfo.InvariantCulture, $"psub={subscriptions?.Count(TopicKind.Pattern) ?? 0} ");
        text.Append(CultureInfo.InvariantCulture, $"ssub={subscriptions?.Count(TopicKind.ShardChannel) ?? 0} multi={client.QueuedCommands} ");
        text.Append(CultureInfo.InvariantCulture, $"qbuf={client.QueryBufferBytes} qbuf-free=0 ");
        text.Append(CultureInfo.InvariantCulture, $"argv-mem=0 multi-mem={client.QueuedBytes} ");
        text.Append(CultureInfo.InvariantCulture, $"rbs=0 rbp=0 obl={client.OutputBufferBytes} oll=0 omem=0 ");
        text.Append(CultureInfo.InvariantCulture, $"tot-mem={client.QueryBufferBytes + client.OutputBufferBytes} ");
        text.Append(CultureInfo.InvariantCulture, $"events={events} cmd={client.LastCommand} user={client.User} redir={TrackingCommands.RedirectOf(client)} ");
        text.Append(CultureInfo.InvariantCulture, $"resp={client.Protocol} lib-name={client.LibraryName} ");
        text.Append(CultureInfo.InvariantCulture, $"lib-ver={client.LibraryVersion}\n");
    }

    private static string FlagsOf(ClientInfo client)
    {
        var flags = (client.IsMonitor ? "O" : "")
            + (client.Replica is { IsReplica: true } ? "S" : "")
            + (client.Wait is not null ? "b" : "")
            + (client.QueuedCommands >= 0 ? "x" : "")
            + (client.Subscriptions is { Total: > 0 } ? "P" : "")
            + (client.Tracking is { IsOn: true } ? "t" : "")
            + (client.Tracking is { IsOn: true, IsRedirectBroken: true } ? "R" : "")
            + (client.Tracking?.Options is { } options && options.Has(TrackingModes.Broadcast) ? "B" : "")
            + (client.RemoteAddress.StartsWith('/') ? "U" : "")
            + (client.NoEvict ? "e" : "")
            + (client.NoTouch ? "T" : "");
        return flags.Length > 0 ? flags : "N";
    }
}
