using System.Diagnostics;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>Redis's commands for a primary and its replicas: here the leader and the other members.</summary>
internal static class ReplicationCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new LocalCommand("ROLE", 1, CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale | CommandFlags.Fast, "server",
            "Tells whether this node leads, and how far the others are.", Role)
        {
            Since = "2.8.12",
            Acl = AclCategories.Admin | AclCategories.Dangerous,
        },
        new AsyncCommand("WAIT", 3, KeySpec.None, CommandFlags.None, "generic",
            "Waits until so many other nodes have on disk what was written before, and returns their number.", WaitAsync)
        {
            Syntax = "numreplicas timeout",
            Since = "3.0.0",
            RunInScript = WaitInScript,
            Acl = AclCategories.Connection,
            Tips = ["request_policy:all_shards", "response_policy:agg_min"],
        },
        new AsyncCommand("WAITAOF", 4, KeySpec.None, CommandFlags.None, "generic",
            "As WAIT; it also says whether the writes are on this node's disk.", WaitForDisksAsync)
        {
            Syntax = "numlocal numreplicas timeout",
            Since = "7.2.0",
            RunInScript = WaitForDisksInScript,
            Acl = AclCategories.Connection,
            Tips = ["request_policy:all_shards", "response_policy:agg_min"],
        },
    ];

    private static void Role(ref LocalContext cx)
    {
        var status = cx.Control.StatusForClients;
        var stream = cx.Node.State.Sink?.Status;
        var isOnlyMaster = cx.Client.Info.IsAtBalancerPort;
        if (status.Role != RaftRole.Leader && !isOnlyMaster)
        {
            var (host, port) = ClusterCommands.Split(status.LeaderAddress ?? "");
            cx.Reply.ArrayHeader(5);
            cx.Reply.Bulk("slave"u8);
            cx.Reply.Bulk(Encoding.UTF8.GetBytes(host));
            cx.Reply.Integer(port);
            cx.Reply.Bulk(status.LeaderAddress is null ? "connect"u8 : "connected"u8);
            cx.Reply.Integer(stream?.End ?? (long)status.AppliedIndex);
            return;
        }

        var reachable = status.Members.Where(member => !isOnlyMaster && member.Id != status.NodeId && member.Role is not null).ToArray();
        cx.Reply.ArrayHeader(3);
        cx.Reply.Bulk("master"u8);
        cx.Reply.Integer(stream?.End ?? (long)status.CommitIndex);
        var replicas = cx.Node.Replicas.All;
        cx.Reply.ArrayHeader(reachable.Length + replicas.Count);
        foreach (var member in reachable)
        {
            var (host, port) = ClusterCommands.Split(member.Address);
            Replica(cx.Reply, host, port, ReplicationInfo.OffsetOf(cx.Control, member));
        }

        foreach (var replica in replicas)
        {
            Replica(cx.Reply, ReplicationInfo.HostOf(replica), replica.Port, replica.Offset);
        }
    }

    private static void Replica(RespWriter reply, string host, int port, long offset)
    {
        reply.ArrayHeader(3);
        reply.Bulk(Encoding.UTF8.GetBytes(host));
        reply.Bulk(CommandNumbers.Text(port));
        reply.Bulk(CommandNumbers.Text(offset));
    }

    private static async ValueTask WaitAsync(AsyncContext cx)
    {
        if (TryReadWait(cx.Args, cx.Reply, out var wanted, out var timeout) && await WaitForReplicasAsync(cx, wanted, timeout) is { } replicas)
        {
            cx.Reply.Integer(replicas);
        }
    }

    private static async ValueTask WaitForDisksAsync(AsyncContext cx)
    {
        var written = cx.Control.Status.AppliedIndex;
        if (!TryReadDiskWait(cx.Args, cx.Reply, out var wanted, out var timeout))
        {
            return;
        }

        // At low durability no sync of the log is due, so a wait for it might never end.
        var waitsForSync = cx.Args[1] is [(byte)'1'] && !cx.Node.Settings.Any(static setting => setting is { Key: "appendfsync", Value: "no" });
        if (await WaitForReplicasAsync(cx, wanted, timeout, syncedIndex: waitsForSync ? written : 0) is { } replicas)
        {
            cx.Reply.ArrayHeader(2);
            cx.Reply.Integer(cx.Control.Status.DurableIndex >= written ? 1 : 0);
            cx.Reply.Integer(replicas);
        }
    }

    /// <summary>Every node must give a script the same answer, so it counts no node.</summary>
    private static void WaitInScript(CommandArgs args, KeyspaceView view, RespWriter reply)
    {
        if (TryReadWait(args.CopyFrom(0), reply, out _, out _))
        {
            reply.Integer(0);
        }
    }

    /// <inheritdoc cref="WaitInScript"/>
    private static void WaitForDisksInScript(CommandArgs args, KeyspaceView view, RespWriter reply)
    {
        if (TryReadDiskWait(args.CopyFrom(0), reply, out _, out _))
        {
            reply.ArrayHeader(2);
            reply.Integer(0);
            reply.Integer(0);
        }
    }

    private static bool TryReadWait(byte[][] args, RespWriter reply, out long wanted, out long timeout)
    {
        timeout = 0;
        return CommandNumbers.TryParse(args[1], out wanted) ? TryReadTimeout(args[2], reply, out timeout) : reply.Refuse(RespError.NotInteger);
    }

    private static bool TryReadDiskWait(byte[][] args, RespWriter reply, out long wanted, out long timeout)
    {
        (wanted, timeout) = (0, 0);
        return !CommandNumbers.TryParse(args[1], out var local) || local is < 0 or > 1 ? reply.Refuse("ERR value is out of range, must between 0 and 1"u8)
            : !CommandNumbers.TryParse(args[2], out wanted) || wanted < 0 ? reply.Refuse("ERR value is out of range, must be positive"u8)
            : TryReadTimeout(args[3], reply, out timeout);
    }

    private static bool TryReadTimeout(byte[] text, RespWriter reply, out long milliseconds)
    {
        if (!CommandNumbers.TryParse(text, out milliseconds))
        {
            return reply.Refuse(RespError.TimeoutNotInteger);
        }

        return milliseconds >= 0 || reply.Refuse(RespError.TimeoutNegative);
    }

    /// <param name="syncedIndex">The wait also lasts until this node has synced its log up to this entry.</param>
    /// <returns>The number of other nodes that have everything; null after CLIENT UNBLOCK has made an error of the reply.</returns>
    private static async ValueTask<int?> WaitForReplicasAsync(AsyncContext cx, long wanted, long timeout, ulong syncedIndex = 0)
    {
        // Everything that this client has written is applied here: it had its reply.
        var copies = new MemberCopies(cx.Control, cx.Control.Status.AppliedIndex);
        var offset = cx.Node.State.Sink?.Status?.End ?? long.MaxValue;
        var replicas = copies.Count() + cx.Node.Replicas.CountAt(offset);
        if (IsDone() || cx.IsWithinTransaction)
        {
            return replicas;
        }

        using var wait = cx.BeginWait();
        var began = Stopwatch.GetTimestamp();
        var patience = timeout == 0 ? TimeSpan.MaxValue : TimeSpan.FromMilliseconds(Math.Min(timeout, int.MaxValue));
        var backoff = new Backoff(minMs: 1, maxMs: 16);
        while (!IsDone() && Stopwatch.GetElapsedTime(began) < patience && !wait.Ended.IsCancellationRequested)
        {
            copies.AskLeader();
            await Task.Delay(backoff.Next(), wait.Ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            replicas = copies.Count() + cx.Node.Replicas.CountAt(offset);
        }

        if (wait.IsError)
        {
            cx.Reply.Error(RespError.Unblocked);
            return null;
        }

        if (cx.Client.Ended.IsCancellationRequested)
        {
            // Most such clients have gone, and others may have written since: what stands behind the command must not run.
            cx.Connection.CloseAfterReply();
        }

        return replicas;

        bool IsDone() => replicas >= wanted && (syncedIndex == 0 || cx.Control.Status.DurableIndex >= syncedIndex);
    }
}
