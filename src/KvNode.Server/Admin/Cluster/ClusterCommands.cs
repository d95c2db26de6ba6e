using System.Globalization;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>As much of Redis Cluster as its clients need to find the leader: one shard of all slots, the leader its master, the other members
/// its replicas. Before there was a leader there is no shard. Only a node with <c>--cluster-mode</c> or <c>--follower moved</c> answers: a client
/// that takes a plain node for a Redis Cluster refuses MGET over keys of several slots.</summary>
internal static class ClusterCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("CLUSTER", "cluster", "The cluster as Redis Cluster's clients see one; for nodes with --cluster-mode or --follower moved.")
        {
            Since = "3.0.0",
            Subcommands = Subcommands(),
        },
        new LocalCommand("ASKING", 1, CommandFlags.Fast, "cluster", "Does nothing: no slot ever moves between nodes.",
            InClusterMode((ref LocalContext cx) => cx.Reply.Ok()))
        {
            Since = "3.0.0",
            Acl = AclCategories.Connection,
        },
    ];

    private static CommandSpec[] Subcommands() =>
    [
        View("CLUSTER|INFO", "Returns the cluster's state as text.", ForClusterClients(Info)),
        View("CLUSTER|LINKS", "Lists this node's connections to the others.", InClusterMode(Links), since: "7.0.0"),
        View("CLUSTER|NODES", "Returns the members as text, one a line.", ForClusterClients(Nodes)),
        View("CLUSTER|SHARDS", "Returns the one shard and its nodes, or nothing before there was a leader.", ForClusterClients(Shards),
            since: "7.0.0"),
        View("CLUSTER|SLOTS", "Returns the one range of slots and its nodes, or nothing before there was a leader.", ForClusterClients(Slots)),
        Replicas("CLUSTER|REPLICAS", "5.0.0"),
        Replicas("CLUSTER|SLAVES", "3.0.0"),
        new LocalCommand("CLUSTER|COUNT-FAILURE-REPORTS", 3, CommandFlags.Admin | CommandFlags.Stale, "cluster",
            "Returns 0: the nodes elect a leader without such reports.", InClusterMode(CountReports))
        {
            Syntax = "node-id",
            Tips = ["nondeterministic_output"],
        },
        new LocalCommand("CLUSTER|KEYSLOT", 3, CommandFlags.Stale, "cluster", "Returns the hash slot of a key.",
            ForClusterClients((ref LocalContext cx) => cx.Reply.Integer(ClusterSlots.Of(cx.Args[2]))))
        {
            Syntax = "key",
            Complexity = "O(N) where N is the length of the key.",
        },
        new LocalCommand("CLUSTER|MYID", 2, CommandFlags.Stale, "cluster", "Returns this node's id.",
            ForClusterClients((ref LocalContext cx) => Bulk(cx.Reply, IdOf(cx.Control.Status.NodeId)))),
        .. SlotKeyCommands.Subcommands,
        .. ClusterAdminCommands.Subcommands,
        new LocalCommand("CLUSTER|HELP", 2, CommandFlags.Loading | CommandFlags.Stale, "cluster", "Prints this help.",
            ForClusterClients((ref LocalContext cx) => CommandHelp.Write(cx.Reply, "CLUSTER")))
        {
            Since = "5.0.0",
        },
    ];

    private static LocalCommand View(string name, string summary, LocalHandler run, string since = "3.0.0") =>
        new(name, 2, CommandFlags.Stale, "cluster", summary, run)
        {
            Since = since,
            Complexity = "O(N) where N is the number of members.",
            Tips = ["nondeterministic_output"],
        };

    private static LocalCommand Replicas(string name, string since) =>
        new(name, 3, CommandFlags.Admin | CommandFlags.Stale, "cluster", "Returns the other members as text, one a line.",
            InClusterMode(Replicas))
        {
            Syntax = "node-id",
            Since = since,
            Complexity = "O(N) where N is the number of members.",
            Tips = ["nondeterministic_output"],
        };

    /// <summary>Without <c>--cluster-mode</c> the command answers as a plain Redis.</summary>
    internal static LocalHandler InClusterMode(LocalHandler run) => (ref LocalContext cx) =>
    {
        if (cx.Node.IsClusterMode)
        {
            run(ref cx);
        }
        else
        {
            cx.Reply.Error(RespError.ClusterDisabled);
        }
    };

    /// <summary>A client that gets -MOVED asks these commands where the leader is, so they also answer with <c>--follower moved</c>.</summary>
    private static LocalHandler ForClusterClients(LocalHandler run)
    {
        var inClusterMode = InClusterMode(run);
        return (ref LocalContext cx) => (IsFollowerMoved(cx.Control) ? run : inClusterMode)(ref cx);
    }

    private static bool IsFollowerMoved(INodeControl node) => node.Settings.Contains(new("follower", "moved"));

    private static void Info(ref LocalContext cx)
    {
        var status = cx.Control.Status;
        var (state, slots) = status.LeaderId != 0 ? ("ok", ClusterSlots.Count) : ("fail", 0);
        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture, $"cluster_state:{state}\r\ncluster_slots_assigned:{slots}\r\n");
        text.Append(CultureInfo.InvariantCulture, $"cluster_slots_ok:{slots}\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:0\r\n");
        text.Append(CultureInfo.InvariantCulture, $"cluster_known_nodes:{status.Members.Count}\r\n");
        text.Append(CultureInfo.InvariantCulture, $"cluster_size:{(slots > 0 ? 1 : 0)}\r\n");
        text.Append(CultureInfo.InvariantCulture, $"cluster_current_epoch:{status.Term}\r\ncluster_my_epoch:{status.Term}\r\n");
        cx.Reply.VerbatimText(Encoding.ASCII.GetBytes(text.ToString()));
    }

    private static void Nodes(ref LocalContext cx)
    {
        var status = StatusOf(cx.Control);
        var text = new StringBuilder();
        foreach (var member in LeaderFirst(status))
        {
            text.Append(LineOf(member, status)).Append('\n');
        }

        cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(text.ToString()));
    }

    private static string LineOf(RaftMember member, NodeStatus status)
    {
        var leads = member.Id == status.LeaderId;
        var flags = (member.Id == status.NodeId ? "myself," : "") + (leads ? "master" : "slave") + (IsReachable(member, status) ? "" : ",fail");
        var master = leads || status.LeaderId == 0 ? "-" : IdOf(status.LeaderId);
        var link = IsReachable(member, status) ? "connected" : "disconnected";
        var slots = leads ? " 0-16383" : "";
        return string.Create(
            CultureInfo.InvariantCulture, $"{IdOf(member.Id)} {member.Address}@0 {flags} {master} 0 0 {status.Term} {link}{slots}");
    }

    private static void Replicas(ref LocalContext cx)
    {
        var status = StatusOf(cx.Control);
        if (!TryFindNode(ref cx, status, out var node))
        {
            return;
        }

        if (node.Id != status.LeaderId)
        {
            cx.Reply.Error("ERR The specified node is not a master"u8);
            return;
        }

        var replicas = LeaderFirst(status)[1..];
        cx.Reply.ArrayHeader(replicas.Count);
        foreach (var replica in replicas)
        {
            Bulk(cx.Reply, LineOf(replica, status));
        }
    }

    private static void CountReports(ref LocalContext cx)
    {
        if (TryFindNode(ref cx, cx.Control.Status, out _))
        {
            cx.Reply.Integer(0);
        }
    }

    /// <summary>The node that the command names; false after the error has been written.</summary>
    private static bool TryFindNode(ref LocalContext cx, NodeStatus status, out RaftMember node)
    {
        var id = Encoding.ASCII.GetString(cx.Args[2]);
        foreach (var member in status.Members)
        {
            if (id.Equals(IdOf(member.Id), StringComparison.OrdinalIgnoreCase))
            {
                node = member;
                return true;
            }
        }

        node = default;
        RespError.Quoting(cx.Reply, "ERR Unknown node "u8, cx.Args[2], isQuoted: false);
        return false;
    }

    private static void Links(ref LocalContext cx)
    {
        var status = StatusOf(cx.Control);
        var others = LeaderFirst(status).FindAll(member => member.Id != status.NodeId && IsReachable(member, status));
        cx.Reply.ArrayHeader(others.Count);
        foreach (var member in others)
        {
            cx.Reply.MapHeader(6);
            cx.Reply.Pair("direction"u8, "to");
            cx.Reply.Pair("node"u8, IdOf(member.Id));
            cx.Reply.Pair("create-time"u8, 0);
            cx.Reply.Pair("events"u8, "r");
            cx.Reply.Pair("send-buffer-allocated"u8, 0);
            cx.Reply.Pair("send-buffer-used"u8, 0);
        }
    }

    private static void Slots(ref LocalContext cx)
    {
        var status = StatusOf(cx.Control);
        var reply = cx.Reply;
        if (status.LeaderId == 0)
        {
            reply.ArrayHeader(0);
            return;
        }

        // Clients would try to connect to the others.
        var members = LeaderFirst(status).FindAll(member => member.Id == status.LeaderId || IsReachable(member, status));
        reply.ArrayHeader(1);
        reply.ArrayHeader(2 + members.Count);
        reply.Integer(0);
        reply.Integer(ClusterSlots.Count - 1);
        foreach (var member in members)
        {
            var (host, port) = Split(member.Address);
            reply.ArrayHeader(4);
            Bulk(reply, host);
            reply.Integer(port);
            Bulk(reply, IdOf(member.Id));
            reply.MapHeader(0);
        }
    }

    private static void Shards(ref LocalContext cx)
    {
        var status = StatusOf(cx.Control);
        var reply = cx.Reply;
        if (status.LeaderId == 0)
        {
            reply.ArrayHeader(0);
            return;
        }

        var members = LeaderFirst(status);
        reply.ArrayHeader(1);
        reply.MapHeader(2);
        reply.Bulk("slots"u8);
        reply.ArrayHeader(2);
        reply.Integer(0);
        reply.Integer(ClusterSlots.Count - 1);
        reply.Bulk("nodes"u8);
        reply.ArrayHeader(members.Count);
        foreach (var member in members)
        {
            var (host, port) = Split(member.Address);
            reply.MapHeader(7);
            reply.Pair("id"u8, IdOf(member.Id));
            reply.Pair("port"u8, port);
            reply.Pair("ip"u8, host);
            reply.Pair("endpoint"u8, host);
            reply.Pair("role"u8, member.Id == status.LeaderId ? "master" : "replica");
            reply.Pair("replication-offset"u8, (long)(member.Match ?? 0));
            reply.Pair("health"u8, IsReachable(member, status) ? "online" : "fail");
        }
    }

    /// <summary>While nobody leads, the last leader keeps the slots, as in Redis: a client tries it, and then asks again.</summary>
    private static NodeStatus StatusOf(INodeControl node)
    {
        var status = node.Status;
        return status.LeaderId == 0 && node.Sentinel.LeaderAddress is { } last
            ? status with { LeaderId = status.Members.FirstOrDefault(member => member.Address == last).Id }
            : status;
    }

    internal static bool IsReachable(RaftMember member, NodeStatus status) => member.Id == status.NodeId || member.Role is not null;

    private static List<RaftMember> LeaderFirst(NodeStatus status)
    {
        var members = new List<RaftMember>(status.Members);
        members.Sort((left, right) =>
            (left.Id == status.LeaderId, right.Id == status.LeaderId) switch
            {
                (true, false) => -1,
                (false, true) => 1,
                _ => string.CompareOrdinal(left.Address, right.Address),
            });
        return members;
    }

    // Redis's ids have forty digits, and clients rely on it.
    internal static string IdOf(ulong node) => node.ToString("x40", CultureInfo.InvariantCulture);

    internal static (string Host, int Port) Split(string address)
    {
        var colon = address.LastIndexOf(':');
        return colon > 0 && int.TryParse(address.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            ? (address[..colon].Trim('[', ']'), port)
            : (address, 0);
    }

    private static void Bulk(RespWriter reply, string text) => reply.Bulk(Encoding.UTF8.GetBytes(text));
}
