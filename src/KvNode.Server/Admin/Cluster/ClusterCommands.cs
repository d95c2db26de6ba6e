using System.Globalization;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>The <see cref="ClusterLayout"/> as Redis Cluster's clients read it: the leader of a shard is its master, and the other members
/// are replicas. Before there was a leader there is no shard. Only a node with <c>--cluster-mode</c> or <c>--follower moved</c> answers: a client
/// that takes a plain node for a Redis Cluster refuses MGET over keys of several slots.</summary>
internal static class ClusterCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("CLUSTER", "cluster", "The cluster as Redis Cluster's clients see one; for nodes with --cluster-mode or --follower moved.")
        {
            Since = "3.0.0",
            Subcommands = Subcommands(),
            Routing = new() { Crossing = Crossing.Cluster },
        },
        new LocalCommand("ASKING", 1, CommandFlags.Fast, "cluster", "Does nothing: a slot moves as a whole, so no reply is `-ASK`.",
            InClusterMode((ref LocalContext cx) => cx.Reply.Ok()))
        {
            Since = "3.0.0",
            Acl = AclCategories.Connection,
            Routing = new() { Crossing = Crossing.Cluster },
        },
    ];

    private static CommandSpec[] Subcommands() =>
    [
        View("CLUSTER|INFO", "Returns the cluster's state as text.", ForClusterClients(Info)),
        View("CLUSTER|LINKS", "Lists this node's connections to the others.", InClusterMode(Links), since: "7.0.0"),
        View("CLUSTER|NODES", "Returns the members of all shards as text, one a line.", ForClusterClients(Nodes)),
        View("CLUSTER|SHARDS", "Returns the shards with their slots and nodes.", ForClusterClients(Shards),
            since: "7.0.0"),
        View("CLUSTER|SLOTS", "Returns the ranges of slots and their nodes.", ForClusterClients(Slots)),
        Replicas("CLUSTER|REPLICAS", "5.0.0"),
        Replicas("CLUSTER|SLAVES", "3.0.0"),
        new LocalCommand("CLUSTER|COUNT-FAILURE-REPORTS", 3, CommandFlags.Admin | CommandFlags.Stale, "cluster",
            "Returns 0: the nodes elect a leader without such reports.", InClusterMode(CountReports))
        {
            Syntax = "node-id",
            Tips = ["nondeterministic_output"],
        },
        new LocalCommand("CLUSTER|KEYSLOT", 3, CommandFlags.Stale, "cluster", "Returns the hash slot of a key.",
            ForClusterClients((ref LocalContext cx) => cx.Reply.Integer(SpreadRule.Of(cx.Node.Store).SlotOf(cx.Client.Info.Database, cx.Args[2]))))
        {
            Syntax = "key",
            Complexity = "O(N) where N is the length of the key.",
        },
        new LocalCommand("CLUSTER|MYID", 2, CommandFlags.Stale, "cluster", "Returns this node's id.",
            ForClusterClients((ref LocalContext cx) => Bulk(cx.Reply, ShardMember.TextOf(cx.Control.Status.NodeId, SlotTable.Of(cx.Node.Store) is not null)))),
        new LocalCommand("CLUSTER|MYSHARDID", 2, CommandFlags.Stale, "cluster", "Returns the id of this node's shard.", InClusterMode(ShardId))
        {
            Since = "7.2.0",
            Level = Since.Shards,
            Tips = ["nondeterministic_output"],
        },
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
        new(name, 3, CommandFlags.Admin | CommandFlags.Stale, "cluster", "Returns the other members of a shard as text, one a line.",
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

    private static void ShardId(ref LocalContext cx) =>
        Bulk(cx.Reply, ShardMember.TextOf(cx.Node.State.Features.OfType<IOtherShards>().SingleOrDefault()?.OwnShard ?? cx.Node.ClusterId, isShard: true));

    private static void Info(ref LocalContext cx)
    {
        var layout = new ClusterLayout(cx.Control);
        var ranges = layout.Ranges;
        var slots = ranges.Sum(static range => range.Slots.Last - range.Slots.First + 1);
        var failed = ranges.Where(static range => range.Shard.IsFailed).Sum(static range => range.Slots.Last - range.Slots.First + 1);
        var text = new StringBuilder();
        var to = new InfoFields(text);
        var lacksSlots = slots == 0 || (cx.Node.State.AwaitsSlots() && cx.Node.State.NewShard?.Waiting is not null);
        to.Add("cluster_state", !layout.Own.IsFailed && !lacksSlots && cx.Node.State.StartCheck?.Waiting is null ? "ok" : "fail");
        to.Add("cluster_slots_assigned", slots);
        to.Add("cluster_slots_ok", slots - failed);
        to.Add("cluster_slots_pfail", 0);
        to.Add("cluster_slots_fail", failed);
        to.Add("cluster_known_nodes", layout.Shards.Sum(static shard => shard.Members.Length));
        to.Add("cluster_size", ranges.DistinctBy(static range => range.Shard.Id).Count());
        to.Add("cluster_current_epoch", layout.Shards.Max(static shard => shard.Epoch));
        to.Add("cluster_my_epoch", layout.Own.Epoch);
        cx.Reply.VerbatimText(Encoding.ASCII.GetBytes(text.ToString()));
    }

    private static void Nodes(ref LocalContext cx)
    {
        var layout = new ClusterLayout(cx.Control);
        var ranges = layout.RangesByShard();
        var text = new StringBuilder();
        foreach (var shard in layout.Shards)
        {
            foreach (var member in shard.Members)
            {
                var slots = member.Id == shard.Leader ? ranges[shard.Id] : [];
                text.Append(LineOf(member, shard, layout)).AppendJoin("", slots.Select(static range => range.First == range.Last ? $" {range.First}" : $" {range}")).Append('\n');
            }
        }

        cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(text.ToString()));
    }

    /// <summary>A line of CLUSTER NODES without its slots.</summary>
    private static string LineOf(ShardMember member, KnownShard shard, ClusterLayout layout)
    {
        var (leads, isReachable) = (member.Id == shard.Leader, layout.IsReachable(member, shard));
        var flags = (member.Id == layout.NodeId && ReferenceEquals(shard, layout.Own) ? "myself," : "") + (leads ? "master" : "slave") + (isReachable ? "" : ",fail");
        var master = leads || shard.Leader == 0 ? "-" : layout.IdOf(shard.Leader);
        var link = isReachable ? "connected" : "disconnected";
        return string.Create(CultureInfo.InvariantCulture, $"{layout.IdOf(member.Id)} {layout.AddressOf(member)}@0 {flags} {master} 0 0 {shard.Epoch} {link}");
    }

    private static void Replicas(ref LocalContext cx)
    {
        var layout = new ClusterLayout(cx.Control);
        if (FindShard(ref cx, layout, out var node) is not { } shard)
        {
            return;
        }

        if (node != shard.Leader)
        {
            cx.Reply.Error("ERR The specified node is not a master"u8);
            return;
        }

        cx.Reply.Bulks(shard.Members.Skip(1).Select(replica => LineOf(replica, shard, layout)), Encoding.UTF8);
    }

    private static void CountReports(ref LocalContext cx)
    {
        if (FindShard(ref cx, new ClusterLayout(cx.Control), out _) is not null)
        {
            cx.Reply.Integer(0);
        }
    }

    /// <summary>The shard of the node that the command names; null after the error has been written.</summary>
    private static KnownShard? FindShard(ref LocalContext cx, ClusterLayout layout, out ulong node)
    {
        var id = node = ShardMember.IdOf(Encoding.ASCII.GetString(cx.Args[2]));
        var found = Array.Find(layout.Shards, shard => Array.Exists(shard.Members, member => member.Id == id));
        if (found is null)
        {
            RespError.Quoting(cx.Reply, "ERR Unknown node "u8, cx.Args[2], isQuoted: false);
        }

        return found;
    }

    /// <summary>A leader also has a link to the leader of each other shard.</summary>
    private static void Links(ref LocalContext cx)
    {
        var layout = new ClusterLayout(cx.Control);
        ulong[] others =
        [
            .. layout.Own.Members.Where(member => member.Id != layout.NodeId && member.IsReachable).Select(static member => member.Id),
            .. cx.Node.IsLeader ? layout.Shards.Skip(1).Where(static shard => !shard.IsFailed).Select(static shard => shard.Leader) : [],
        ];
        cx.Reply.ArrayHeader(others.Length);
        foreach (var node in others)
        {
            cx.Reply.MapHeader(6);
            cx.Reply.Pair("direction"u8, "to");
            cx.Reply.Pair("node"u8, layout.IdOf(node));
            cx.Reply.Pair("create-time"u8, 0);
            cx.Reply.Pair("events"u8, "r");
            cx.Reply.Pair("send-buffer-allocated"u8, 0);
            cx.Reply.Pair("send-buffer-used"u8, 0);
        }
    }

    private static void Slots(ref LocalContext cx)
    {
        var (layout, reply) = (new ClusterLayout(cx.Control), cx.Reply);
        reply.ArrayHeader(layout.Ranges.Count);
        foreach (var (slots, shard) in layout.Ranges)
        {
            // Clients would try to connect to the others.
            var members = Array.FindAll(shard.Members, member => member.Id == shard.Leader || layout.IsReachable(member, shard));
            reply.ArrayHeader(2 + members.Length);
            reply.Integer(slots.First);
            reply.Integer(slots.Last);
            foreach (var member in members)
            {
                var (host, port) = Split(member.ForClients);
                reply.ArrayHeader(4);
                Bulk(reply, host);
                reply.Integer(port);
                Bulk(reply, layout.IdOf(member.Id));
                reply.MapHeader(0);
            }
        }
    }

    private static void Shards(ref LocalContext cx)
    {
        var (layout, reply) = (new ClusterLayout(cx.Control), cx.Reply);
        var (shards, ranges) = (Array.FindAll(layout.Shards, static shard => shard.Leader != 0), layout.RangesByShard());
        reply.ArrayHeader(shards.Length);
        foreach (var shard in shards)
        {
            reply.MapHeader(2);
            reply.Bulk("slots"u8);
            reply.ArrayHeader(2 * ranges[shard.Id].Count());
            foreach (var (first, last) in ranges[shard.Id])
            {
                reply.Integer(first);
                reply.Integer(last);
            }

            reply.Bulk("nodes"u8);
            reply.ArrayHeader(shard.Members.Length);
            foreach (var member in shard.Members)
            {
                var (host, port) = Split(member.ForClients);
                reply.MapHeader(7);
                reply.Pair("id"u8, layout.IdOf(member.Id));
                reply.Pair("port"u8, port);
                reply.Pair("ip"u8, host);
                reply.Pair("endpoint"u8, host);
                reply.Pair("role"u8, member.Id == shard.Leader ? "master" : "replica");
                reply.Pair("replication-offset"u8, (long)member.Offset);
                reply.Pair("health"u8, layout.IsReachable(member, shard) ? "online" : "fail");
            }
        }
    }

    /// <summary>A node's id for Sentinel's clients.</summary>
    internal static string IdOf(ulong node) => ShardMember.TextOf(node, isShard: false);

    internal static (string Host, int Port) Split(string address)
    {
        var colon = address.LastIndexOf(':');
        return colon > 0 && int.TryParse(address.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            ? (address[..colon].Trim('[', ']'), port)
            : (address, 0);
    }

    private static void Bulk(RespWriter reply, string text) => reply.Bulk(Encoding.UTF8.GetBytes(text));
}
