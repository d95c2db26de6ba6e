using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Sockets;

namespace KvNode.Server.Admin;

/// <summary>The server as a whole.</summary>
internal static class ServerCommands
{
    private const CommandFlags Anytime = CommandFlags.Loading | CommandFlags.Stale;

    public static CommandSpec[] Table { get; } =
    [
        new LocalCommand("INFO", -1, Anytime | CommandFlags.Slow, "server", "Returns the server's facts and counters as text.", Info)
        {
            Syntax = "[section [section ...]]",
            Acl = AclCategories.Dangerous,
            Tips = ["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],
            RunInScript = ScriptInfo.Write,
            AtBalancerPort = new(InfoWithAllUsersAsync, static args => InfoReport.IsWanted(UserReport.Section, isInDefault: false, InfoReport.WantedSections(args))),
            Routing = new() { IsStatus = true, Crossing = Crossing.Report },
        },
        new ReadCommand("TIME", 1, KeySpec.None, Anytime | CommandFlags.Fast, "server",
            "Returns the cluster's time: seconds since 1970, and microseconds.", Time)
        {
            Since = "2.6.0",
            HiddenFlags = CommandFlags.ReadOnly,
            Tips = ["nondeterministic_output"],
        },
        new LocalCommand("SHUTDOWN", -1,
            Anytime | CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.NoMulti | CommandFlags.AllowBusy,
            "server", "Closes the stores cleanly and stops this node.", Shutdown)
        {
            Syntax = "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
            Complexity = "O(N) where N is the number of keys not yet flushed.",
        },
    ];

    private static void Time(ref ReadContext cx)
    {
        var (seconds, milliseconds) = Math.DivRem(cx.WallMs, 1000);
        cx.Reply.ArrayHeader(2);
        cx.Reply.Bulk(CommandNumbers.Text(seconds));
        cx.Reply.Bulk(CommandNumbers.Text(1000 * milliseconds));
    }

    private static void Info(ref LocalContext cx) =>
        SendInfo(cx.Control.SharedInfo.Get(cx.Node, cx.Client.Info, InfoReport.WantedSections(cx.Args)), cx.Control, cx.Client.Info, cx.Reply);

    private static async ValueTask InfoWithAllUsersAsync(AsyncContext cx)
    {
        var loads = await MemberLoads.OfOtherNodesAsync(cx.Control);
        var wanted = InfoReport.WantedSections(CommandReader.Parse(CommandArgs.Encode(cx.Args)));

        // The exact counts of keys may read from the disk, which no socket loop may do.
        await SocketLoop.LeaveAsync();
        var report = InfoReport.Write(cx.Node, wanted, isBalancerPort: true, loads);
        SendInfo(Encoding.UTF8.GetBytes(report), cx.Control, cx.Client, cx.Reply);
    }

    private static void SendInfo(ReadOnlySpan<byte> report, INodeControl node, ClientInfo client, RespWriter reply)
    {
        if (report.IndexOf("\nrole:"u8) is >= 0 and var roleAt)
        {
            // A leader that follows a Redis says "slave" too, and will say it again.
            client.WasToldFollower = report[roleAt..].StartsWith("\nrole:slave"u8) && node.Status.Role != RaftRole.Leader;
        }

        reply.VerbatimText(report);
    }

    private static void Shutdown(ref LocalContext cx)
    {
        bool save = false, noSave = false, abort = false, other = false;
        for (var i = 1; i < cx.Args.Count; i++)
        {
            var word = cx.Args[i];
            save |= Ascii.EqualsIgnoreCase(word, "SAVE"u8);
            noSave |= Ascii.EqualsIgnoreCase(word, "NOSAVE"u8);
            abort |= Ascii.EqualsIgnoreCase(word, "ABORT"u8);
            other |= !IsShutdownWord(word);
        }

        if (other || (save && noSave) || (abort && cx.Args.Count > 2))
        {
            cx.Reply.Error(RespError.Syntax);
        }
        else if (abort)
        {
            cx.Reply.Error("ERR No shutdown in progress."u8);
        }
        else
        {
            // Everything acknowledged is on disk already, so SAVE and NOSAVE only decide about an export, and NOW and FORCE
            // change nothing. As in Redis there is no reply: the client sees the connection close.
            cx.Control.Export?.PrepareShutdown(save || noSave ? save : null, cx.Client);
            cx.Control.RequestShutdown();
            cx.Client.CloseAfterReply();
        }
    }

    private static bool IsShutdownWord(ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(word, "SAVE"u8) || Ascii.EqualsIgnoreCase(word, "NOSAVE"u8)
        || Ascii.EqualsIgnoreCase(word, "NOW"u8) || Ascii.EqualsIgnoreCase(word, "FORCE"u8)
        || Ascii.EqualsIgnoreCase(word, "ABORT"u8);
}
