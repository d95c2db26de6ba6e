using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>Redis's name for RAFT TRANSFER. It answers when the transfer is over, so nothing is left to abort, force or time out.</summary>
internal static class FailoverCommand
{
    public static AsyncCommand Row { get; } = new("FAILOVER", -1, KeySpec.None, CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.Stale, "server",
        "At the leader, transfers leadership to another member, and answers when it leads. FORCE and TIMEOUT change nothing.", RunAsync)
    {
        Syntax = "[TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]",
        Since = "6.2.0",
        Level = Since.LeaderControl,
    };

    private static async ValueTask RunAsync(AsyncContext cx)
    {
        if (cx.Node.IsClusterMode)
        {
            cx.Reply.Error("ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead."u8);
            return;
        }

        var members = cx.Control.StatusForClients.Members;
        var problem = ReadOptions(cx.Args, out var address)
            ?? (!cx.Node.IsLeader ? "FAILOVER is not valid when server is a replica." : members.Count < 2 ? "FAILOVER requires connected replicas." : null);
        var target = members.Concat(cx.Control.Status.Members)
            .Where(member => member.Id != cx.Control.Status.NodeId && ClusterCommands.Split(member.Address) == address)
            .Select(static member => MemberCommands.IdOf(member.Id)).FirstOrDefault();
        if (problem is not null || (address is not null && target is null))
        {
            RespError.Because(cx.Reply, problem ?? "FAILOVER target HOST and PORT is not a replica.");
            return;
        }

        MemberCommands.Answer(cx.Reply, await cx.Control.TransferLeadershipAsync(target));
    }

    /// <returns>The error, or null.</returns>
    private static string? ReadOptions(byte[][] args, out (string Host, long Port)? address)
    {
        (address, var timeoutMs, var isForced) = (null, 0L, false);
        for (var at = 1; at < args.Length; at++)
        {
            switch (Encoding.Latin1.GetString(args[at]).ToUpperInvariant())
            {
                case "ABORT" when args.Length == 2:
                    return "No failover in progress.";
                case "FORCE" when !isForced:
                    isForced = true;
                    break;
                case "TO" when address is null && at + 2 < args.Length && CommandNumbers.TryParse(args[at + 2], out var port):
                    (address, at) = ((Encoding.UTF8.GetString(args[at + 1]), port), at + 2);
                    break;
                case "TIMEOUT" when timeoutMs == 0 && at + 1 < args.Length && CommandNumbers.TryParse(args[++at], out timeoutMs):
                    if (timeoutMs <= 0)
                    {
                        return "FAILOVER timeout must be greater than 0";
                    }

                    break;
                default:
                    return "syntax error";
            }
        }

        return isForced && (address is null || timeoutMs == 0) ? "FAILOVER with force option requires both a timeout and target HOST and IP." : null;
    }
}
