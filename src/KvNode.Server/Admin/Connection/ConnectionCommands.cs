using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>Commands that concern one connection only.</summary>
internal static class ConnectionCommands
{
    private const CommandFlags Anytime = CommandFlags.Loading | CommandFlags.Stale | CommandFlags.Fast;

    /// <summary>Allowed before authentication and while the server is busy.</summary>
    private const CommandFlags Handshake =
        Anytime | CommandFlags.NoScript | CommandFlags.NoAuth | CommandFlags.AllowBusy;

    public static CommandSpec[] Table { get; } =
    [
        new LocalCommand("PING", -1, CommandFlags.Fast, "connection", "Answers PONG, or the message.", Ping)
        {
            Syntax = "[message]",
            Tips = ["request_policy:all_shards", "response_policy:all_succeeded"],
            Check = static (args, reply) => args.Count <= 2 || RespError.WrongArity(reply, "ping"u8),
            RunInScript = static (args, _, reply) => Pong(args, reply),
            IsIndependent = true,
            Routing = new() { IsForSubscribers = true },
        },
        new LocalCommand("ECHO", 2, Anytime, "connection", "Returns the message.", static (ref cx) => cx.Reply.Bulk(cx.Args[1]))
        {
            Syntax = "message",
            RunInScript = static (args, _, reply) => reply.Bulk(args[1]),
            IsIndependent = true,
        },
        new LocalCommand("QUIT", -1, Handshake, "connection",
            "Closes the connection after everything asked before has been answered.", Quit)
        {
            IsNeverQueued = true,
            Routing = new() { IsForSubscribers = true, Crossing = Crossing.Connection },
        },
        new LocalCommand("RESET", 1, Handshake, "connection", "Makes this connection as it was when it began.", Reset)
        {
            Since = "6.2.0",
            IsNeverQueued = true,
            Routing = new() { IsForSubscribers = true, Crossing = Crossing.Connection },
        },
        new LocalCommand("SELECT", 2, Anytime, "connection", "Selects the database that this connection speaks of.", Select)
        {
            Syntax = "index",
            Reach = new() { DatabasesAt = static _ => [1] },
            RunInScript = SelectInScript,
            IsIndependent = true,
            Routing = new() { Crossing = Crossing.Connection },
        },
        new LocalCommand("READONLY", 1, Anytime, "cluster",
            "Lets this connection read from this node's own state, which may be old. In cluster mode the leader ignores it.",
            (ref LocalContext cx) => SetReadOnly(ref cx, true))
        {
            Since = "3.0.0",
            Acl = AclCategories.Connection,
            Routing = new() { Crossing = Crossing.Connection },
        },
        new LocalCommand("READWRITE", 1, Anytime, "cluster",
            "Ends READONLY: this connection reads at the node's level again.",
            (ref LocalContext cx) => SetReadOnly(ref cx, false))
        {
            Since = "3.0.0",
            Acl = AclCategories.Connection,
            Routing = new() { Crossing = Crossing.Connection },
        },
        Hello(logsIn: true),
    ];

    /// <summary>The rows of the Sentinel port.</summary>
    public static CommandSpec[] OfSentinel() => [.. Table.Where(static row => row.Name is "PING" or "QUIT"), Hello(logsIn: false)];

    /// <param name="logsIn">False: the words behind AUTH count for nothing.</param>
    private static AsyncCommand Hello(bool logsIn) => new("HELLO", -1, KeySpec.None, Handshake, "connection",
        "Chooses the protocol version, names the connection, and tells who answers.", cx => HelloAsync(cx, logsIn))
    {
        Syntax = "[protover [AUTH username password] [SETNAME clientname]]",
        Since = "6.0.0",
        Routing = new() { CatchesUp = logsIn ? static args => args.HasWord(from: 2, "AUTH"u8) : null, Crossing = Crossing.Connection },
        IsSecret = static (args, at) => args.IsBehind(at, "AUTH"u8, within: 2),
    };

    private static void Ping(ref LocalContext cx)
    {
        if (cx.Reply.Protocol == 2 && cx.Client.IsSubscriber)
        {
            // It has the shape of a message.
            cx.Reply.ArrayHeader(2);
            cx.Reply.Bulk("pong"u8);
            cx.Reply.Bulk(cx.Args.Count == 1 ? default : cx.Args[1]);
        }
        else
        {
            Pong(cx.Args, cx.Reply);
        }
    }

    private static void Pong(CommandArgs args, RespWriter reply)
    {
        if (args.Count == 1)
        {
            reply.SimpleString("PONG"u8);
        }
        else
        {
            reply.Bulk(args[1]);
        }
    }

    private static void Quit(ref LocalContext cx)
    {
        cx.Reply.Ok();
        cx.Client.CloseAfterReply();
    }

    private static void Reset(ref LocalContext cx)
    {
        var client = cx.Client;
        if (client.IsSubscriber)
        {
            client.Subscriptions.Clear();
        }

        client.EndMonitor();
        client.Info.EndTracking();
        client.SetReplies(ReplyMode.On);
        client.Info.Name = "";
        client.Info.NoEvict = false;
        client.Info.NoTouch = false;
        client.SelectDatabase(0);
        client.SetReadOnly(false);
        client.SetProtocol(2);
        client.DiscardTransaction();
        client.Logout();
        cx.Reply.Protocol = 2;
        cx.Reply.SimpleString("RESET"u8);
    }

    private static void SetReadOnly(ref LocalContext cx, bool readOnly)
    {
        cx.Client.SetReadOnly(readOnly);
        cx.Reply.Ok();
    }

    private static void Select(ref LocalContext cx)
    {
        if (DatabaseNumber.TryRead(cx.Args[1], isClusterMode: !DatabaseNumber.MaySelect(cx.Node, cx.Client.Info), cx.Node.State.Databases, cx.Reply, out var database))
        {
            cx.Client.SelectDatabase(database);
            cx.Reply.Ok();
        }
    }

    /// <summary>For the rest of the script.</summary>
    private static void SelectInScript(CommandArgs args, KeyspaceView view, RespWriter reply)
    {
        if (DatabaseNumber.TryRead(args[1], isClusterMode: SlotTable.In(view) is { Rule.HasAnchor: false }, DatabaseNumber.CountIn(view), reply, out var database))
        {
            view.Database = database;
            reply.Ok();
        }
    }

    private static async ValueTask HelloAsync(AsyncContext cx, bool logsIn)
    {
        var version = 0L;
        if (cx.Args.Length > 1 && !CommandNumbers.TryParse(cx.Args[1], out version))
        {
            cx.Reply.Error(RespError.ProtocolNotInteger);
            return;
        }

        if (cx.Args.Length > 1 && version is not (2 or 3))
        {
            cx.Reply.Error(RespError.ProtocolUnsupported);
            return;
        }

        if (!TryHelloOptions(cx, out var userAt, out var nameAt)
            || (userAt > 0 && logsIn && !await LoginCommands.TryLoginAsync(cx, cx.Args[userAt], cx.Args[userAt + 1])))
        {
            return;
        }

        if (!cx.Connection.IsLoggedIn)
        {
            cx.Reply.Error(RespError.HelloNeedsAuth);
            return;
        }

        if (nameAt > 0)
        {
            cx.Connection.Info.Name = Encoding.ASCII.GetString(cx.Args[nameAt]);
        }

        if (version != 0)
        {
            cx.Connection.SetProtocol((int)version);
            cx.Reply.Protocol = (int)version;
        }

        Introduce(cx);
    }

    /// <summary>Reads the options and changes nothing; false after the error has been written.</summary>
    private static bool TryHelloOptions(AsyncContext cx, out int userAt, out int nameAt)
    {
        userAt = 0;
        nameAt = 0;
        for (var i = 2; i < cx.Args.Length; i++)
        {
            var more = cx.Args.Length - 1 - i;
            if (Ascii.EqualsIgnoreCase(cx.Args[i], "AUTH"u8) && more >= 2)
            {
                userAt = i + 1;
                i += 2;
            }
            else if (Ascii.EqualsIgnoreCase(cx.Args[i], "SETNAME"u8) && more >= 1)
            {
                nameAt = ++i;
                if (!ClientCommands.IsName(cx.Args[nameAt]))
                {
                    return cx.Reply.Refuse(RespError.ClientName);
                }
            }
            else
            {
                RespError.HelloOption(cx.Reply, cx.Args[i]);
                return false;
            }
        }

        return true;
    }

    private static void Introduce(AsyncContext cx)
    {
        var reply = cx.Reply;
        var isSentinel = cx.Client.IsAtSentinelPort;
        var zone = cx.Control.Zone;
        var fields = isSentinel ? 6 : 7;
        if (zone.Length > 0)
        {
            fields++;
        }

        reply.MapHeader(fields);
        reply.Pair("server"u8, "redis"u8);
        reply.Pair("version"u8, cx.Node.State.ReportedVersion.ToString());
        reply.Pair("proto"u8, cx.Connection.Info.Protocol);
        reply.Pair("id"u8, cx.Connection.Info.Id);
        var mode = cx.Node.IsClusterMode && !cx.Client.IsAtBalancerPort ? "cluster"u8 : "standalone"u8;
        reply.Pair("mode"u8, isSentinel ? "sentinel"u8 : mode);
        if (!isSentinel)
        {
            reply.Pair("role"u8, cx.Client.IsAtBalancerPort || cx.Control.Status.Role == RaftRole.Leader ? "master"u8 : "replica"u8);
        }

        reply.Bulk("modules"u8);
        reply.ArrayHeader(0);
        if (zone.Length > 0)
        {
            reply.Pair("availability_zone"u8, Encoding.UTF8.GetBytes(zone));
        }
    }
}
