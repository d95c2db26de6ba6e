using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>CLIENT: connections as seen by people.</summary>
internal static class ClientCommands
{
    public const string OfAllConnections = "O(N) where N is the number of connections.";

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("CLIENT", "connection", "Connections.")
        {
            Since = "2.4.0",
            Subcommands = Subcommands(),
            Routing = new() { Crossing = Crossing.Connection },
        },
    ];

    /// <summary>The row of the Sentinel port, whose clients see only their own connection.</summary>
    public static CommandSpec[] OfSentinel() =>
    [
        new ContainerCommand("CLIENT", "connection", "This connection.")
        {
            Subcommands = [.. Subcommands().Where(static row => CommandNames.KeyOf(row) is "ID" or "GETNAME" or "SETNAME" or "SETINFO" or "CAPA" or "INFO")],
        },
    ];

    /// <summary>Whether CLIENT LIST can show it: printable ASCII without blanks. Empty means "no name".</summary>
    public static bool IsName(ReadOnlySpan<byte> text) => !text.ContainsAnyExceptInRange((byte)'!', (byte)'~');

    /// <summary>The row of a subcommand.</summary>
    /// <param name="flags">Beyond those of all.</param>
    public static LocalCommand Row(
        string name, int arity, string syntax, string since, string summary, LocalHandler run,
        CommandFlags flags = CommandFlags.None, string complexity = "O(1)", string[]? tips = null, AsyncHandler? atBalancerPort = null, bool endsWaits = false,
        MemberRelay? relay = null, KeyReach reach = default) =>
        new($"CLIENT|{name}", arity, CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale | flags, "connection", summary, run)
        {
            Syntax = syntax,
            Since = since,
            Complexity = complexity,
            HiddenFlags = flags & CommandFlags.NoMulti,
            Tips = tips ?? [],
            AtBalancerPort = atBalancerPort is null ? null : new(atBalancerPort),
            Relay = relay,
            Reach = reach,
            Routing = new() { EndsWaits = endsWaits },
        };

    private static CommandSpec[] Subcommands() =>
    [
        Row("ID", 2, "", "5.0.0", "Returns this connection's number.", static (ref cx) => cx.Reply.Integer(cx.Client.Info.Id)),
        Row("GETNAME", 2, "", "2.6.9", "Returns this connection's name.", GetName),
        Row("SETNAME", 3, "connection-name", "2.6.9", "Names this connection.", SetName),
        Row("SETINFO", 4, "<LIB-NAME libname | LIB-VER libver>", "7.2.0", "Notes the name or the version of this connection's client library.", SetInfo),
        Row("LIST", -2, ClientFilter.Syntax, "2.4.0", "Lists the connections that pass all filters. NOT- before one of ID to CAPA negates it.",
            ClientRequest.Run, CommandFlags.Admin, OfAllConnections, ["nondeterministic_output"], MemberClients.RunAsync),
        new LocalCommand("CLIENT|CAPA", -3, CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale | CommandFlags.AllowBusy, "connection",
            "Notes what this connection's client can do, for the filter CAPA. No reply depends on it.", NoteCapabilities)
        {
            Syntax = "capability [capability ...]",
            Since = "8.0.0",
            Level = Since.Redis8Commands,
        },
        Row("INFO", 2, "", "6.2.0", "Describes this connection.", Info, tips: ["nondeterministic_output"]),
        Row("NO-EVICT", 3, "<ON | OFF>", "7.0.0", "Notes that this connection should not be closed to save memory.",
            static (ref cx) => Switch(ref cx, static (client, isOn) => client.NoEvict = isOn), CommandFlags.Admin),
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

    /// <summary>As in Valkey, an unknown capability is no error.</summary>
    private static void NoteCapabilities(ref LocalContext cx)
    {
        cx.Client.Info.TakesRedirects |= cx.Args.HasWord(2, "REDIRECT"u8);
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
}
