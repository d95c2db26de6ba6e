using System.Globalization;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>As much of Redis Sentinel as its clients need to find the leader. Every node answers, at its ordinary port and at its
/// <see cref="SentinelPort"/>: the nodes watch each other anyway. Commands that would tune a Sentinel refuse, and say how KvNode does it.</summary>
internal static class SentinelCommands
{
    private const CommandFlags Admin = CommandFlags.Admin | CommandFlags.Stale;
    private const string NoSettings = "KvNode has no Sentinels to set up: the nodes of the cluster watch each other.";

    public static CommandSpec[] Table { get; } = [Container(mayChange: true)];

    /// <param name="mayChange">False: FAILOVER, MONITOR and REMOVE refuse too.</param>
    public static ContainerCommand Container(bool mayChange) => new("SENTINEL", "sentinel", "The cluster as Redis Sentinel's clients see one.")
    {
        Since = "2.8.4",
        Subcommands =
        [
            .. OfLeader("MASTER", "MASTERS", "2.8.4", ClusterLevel.First),
            .. OfOthers(),
            Change("FAILOVER", 3, "master-name", "Transfers leadership to another member.", mayChange ? FailOverAsync : null),
            Change("MONITOR", 6, "name ip port quorum", "Adds a name to SENTINEL MASTERS on all nodes. The address is that of any member.",
                mayChange ? SentinelNames.MonitorAsync : null),
            Change("REMOVE", 3, "master-name", "Removes a name that SENTINEL MONITOR has added.", mayChange ? SentinelNames.RemoveAsync : null),
            Refuse("SET", -5, "master-name option value [option value ...]", NoSettings),
            .. OfLeader("PRIMARY", "PRIMARIES", "8.0.0", Since.LeaderControl),
            .. ForTools(),
            CommandHelp.Row("SENTINEL", "sentinel", "6.2.0"),
        ],
    };

    /// <summary>The subcommands that Valkey spells otherwise.</summary>
    private static CommandSpec[] OfLeader(string one, string all, string since, int level) =>
    [
        Named($"GET-{one}-ADDR-BY-NAME", "Returns host and port of the leader, whatever name the client gives the cluster.", Address, since, level),
        new LocalCommand($"SENTINEL|{all}", 2, CommandFlags.Stale, "sentinel", "Describes the leader, under mymaster and each monitored name.", Masters)
        {
            Since = since,
            Level = level,
        },
        Named(one, "Describes the leader.", static (ref cx) => DescribeMaster(ref cx, Encoding.ASCII.GetString(cx.Args[2])), since, level),
        new LocalCommand($"SENTINEL|IS-{one}-DOWN-BY-ADDR", 6, CommandFlags.Stale, "sentinel",
            "Tells whether the last leader has this address, and none is known now. It gives no vote.", IsDown)
        {
            Syntax = "ip port current-epoch runid",
            Since = since,
            Level = Since.LeaderControl,
        },
    ];

    private static CommandSpec[] OfOthers() =>
    [
        Named("REPLICAS", "Describes the other nodes as replicas.", Replicas),
        Named("SLAVES", "Describes the other nodes as replicas.", Replicas),
        Named("SENTINELS", "Describes the other nodes as Sentinels.", Sentinels),
        Named("CKQUORUM", "Tells whether enough nodes can be reached to elect a leader.", CheckQuorum),
        new LocalCommand("SENTINEL|MYID", 2, CommandFlags.Stale, "sentinel", "Returns this node's id.",
            static (ref LocalContext cx) => cx.Reply.Bulk(Encoding.ASCII.GetBytes(ClusterCommands.IdOf(cx.Control.Status.NodeId))))
        {
            Since = "6.2.0",
        },
        new LocalCommand("SENTINEL|RESET", 3, CommandFlags.Stale, "sentinel", "Does nothing, and returns 1: nodes forget by themselves.",
            static (ref LocalContext cx) => cx.Reply.Integer(1))
        {
            Syntax = "pattern",
        },
        new LocalCommand("SENTINEL|FLUSHCONFIG", 2, CommandFlags.Stale, "sentinel", "Does nothing: the members are on disk already.",
            static (ref LocalContext cx) => cx.Reply.Ok()),
    ];

    private static CommandSpec[] ForTools() =>
    [
        new LocalCommand("SENTINEL|CONFIG", -4, Admin, "sentinel", "GET returns the settings of a Sentinel that have a meaning here. SET refuses.", Config)
        {
            Syntax = "action parameter [parameter ...]",
            Since = "6.2.0",
            Level = Since.LeaderControl,
        },
        new LocalCommand("SENTINEL|PENDING-SCRIPTS", 2, CommandFlags.Stale, "sentinel", "Returns an empty list: a failover runs no scripts.",
            static (ref LocalContext cx) => cx.Reply.ArrayHeader(0))
        {
            Since = "2.8.4",
            Level = Since.LeaderControl,
        },
    ];

    /// <summary>The other members as Sentinels: at their ordinary ports, or for a client of the Sentinel port at theirs.</summary>
    public static List<RaftMember> SentinelsFor(ClientInfo client, INodeControl node, NodeStatus status) =>
    [
        .. status.Members.Where(member => member.Id != status.NodeId)
            .Select(member => client.IsAtSentinelPort ? member with { Address = node.Addresses?.SentinelOf(member.Id) ?? "" } : member)
            .Where(static member => member.Address.Length > 0),
    ];

    /// <summary>A subcommand about the cluster, whose name may be any word. A node that finds no leader knows no cluster.</summary>
    private static LocalCommand Named(string name, string summary, LocalHandler run, string since = "2.8.4", int level = ClusterLevel.First) =>
        new($"SENTINEL|{name}", 3, CommandFlags.Stale, "sentinel", summary, (ref LocalContext cx) =>
        {
            if (cx.Control.Sentinel.KnowsMaster && cx.Control.Sentinel.TryAddName(cx.Args[2]))
            {
                run(ref cx);
            }
            else if (name.EndsWith("-ADDR-BY-NAME", StringComparison.Ordinal))
            {
                cx.Reply.NullArray();
            }
            else
            {
                cx.Reply.Error(SentinelNames.Unknown);
            }
        })
        {
            Syntax = "master-name",
            Since = since,
            Level = level,
        };

    /// <param name="run">Null at the Sentinel port.</param>
    private static CommandSpec Change(string name, int arity, string syntax, string summary, AsyncHandler? run) => run is null
        ? Refuse(name, arity, syntax, $"The Sentinel port changes nothing. Send SENTINEL {name} to the node's ordinary port.")
        : new AsyncCommand($"SENTINEL|{name}", arity, KeySpec.None, Admin, "sentinel", summary, run) { Syntax = syntax, Since = "2.8.4" };

    private static LocalCommand Refuse(string name, int arity, string syntax, string advice)
    {
        var error = Encoding.ASCII.GetBytes($"ERR {advice}");
        return new LocalCommand($"SENTINEL|{name}", arity, Admin, "sentinel", $"Refuses. {advice}", (ref LocalContext cx) => cx.Reply.Error(error))
        {
            Syntax = syntax,
            Since = "2.8.4",
        };
    }

    private static async ValueTask FailOverAsync(AsyncContext cx)
    {
        if (!cx.Control.Sentinel.Knows(Encoding.Latin1.GetString(cx.Args[2])))
        {
            cx.Reply.Error(SentinelNames.Unknown);
        }
        else if (cx.Control.Status.Members.Count(static member => member.Voter) < 2)
        {
            cx.Reply.Error("NOGOODSLAVE No suitable replica to promote"u8);
        }
        else
        {
            MemberCommands.Answer(cx.Reply, await cx.Control.TransferLeadershipAsync(target: null));
        }
    }

    private static void IsDown(ref LocalContext cx)
    {
        if (!CommandNumbers.TryParse(cx.Args[3], out var port) || !CommandNumbers.TryParse(cx.Args[4], out _))
        {
            cx.Reply.Error(RespError.NotInteger);
            return;
        }

        var last = ClusterCommands.Split(cx.Control.Sentinel.LeaderAddress ?? "");
        cx.Reply.ArrayHeader(3);
        cx.Reply.Integer(cx.Control.Status.LeaderAddress is null && last.Port == port && Ascii.Equals(cx.Args[2], last.Host) ? 1 : 0);
        cx.Reply.Bulk("*"u8);
        cx.Reply.Integer(0);
    }

    private static void Config(ref LocalContext cx)
    {
        if (!Ascii.EqualsIgnoreCase(cx.Args[2], "GET"u8))
        {
            cx.Reply.Error(Encoding.ASCII.GetBytes($"ERR Only SENTINEL CONFIG GET is supported. {NoSettings}"));
            return;
        }

        var (host, port) = ClusterCommands.Split(cx.Control.Addresses?.OwnSentinel ?? "");
        ConfigCommands.WriteMatching(
            ref cx, first: 3, [new("resolve-hostnames", "yes"), new("announce-hostnames", "yes"), new("announce-ip", ByteText.Encode(host)), new("announce-port", Text(port))]);
    }

    private static void Address(ref LocalContext cx)
    {
        var (host, port) = ClusterCommands.Split(cx.Control.Sentinel.LeaderAddress!);
        cx.Reply.ArrayHeader(2);
        cx.Reply.Bulk(Encoding.UTF8.GetBytes(host));
        cx.Reply.Bulk(Encoding.ASCII.GetBytes(port.ToString(CultureInfo.InvariantCulture)));
    }

    private static void Masters(ref LocalContext cx)
    {
        // RedisInsight takes every server that answers for a Sentinel, and then shows no keys. It names all its connections.
        if (!cx.Client.Info.IsAtSentinelPort && cx.Client.Info.Name.StartsWith("redisinsight", StringComparison.OrdinalIgnoreCase))
        {
            RespError.UnknownCommand(cx.Reply, cx.Args);
            return;
        }

        var names = cx.Control.Sentinel.LeaderAddress is null ? [] : cx.Control.Sentinel.Listed.All;
        cx.Reply.ArrayHeader(names.Length);
        foreach (var name in names)
        {
            DescribeMaster(ref cx, name);
        }
    }

    private static void DescribeMaster(ref LocalContext cx, string name)
    {
        var address = cx.Control.Sentinel.LeaderAddress!;
        var status = cx.Control.StatusForClients;
        var others = OthersThan(address, status);
        var member = status.Members.FirstOrDefault(member => member.Address == address);
        Describe(
            cx.Reply,
            name,
            address,
            member.Id,
            status.LeaderAddress is null ? "s_down,o_down,master,disconnected" : "master",
            [
                ("info-refresh", "0"),
                ("role-reported", "master"),
                ("role-reported-time", "0"),
                ("config-epoch", Text(status.Term)),
                ("num-slaves", Text(others.Count)),
                ("num-other-sentinels", Text(SentinelsFor(cx.Client.Info, cx.Control, status).Count)),
                ("quorum", Text(MajorityOf(status))),
                ("failover-timeout", "0"),
                ("parallel-syncs", Text(others.Count)),
            ]);
    }

    private static void Replicas(ref LocalContext cx)
    {
        var status = cx.Control.StatusForClients;
        var leader = cx.Control.Sentinel.LeaderAddress!;
        var (host, port) = ClusterCommands.Split(leader);
        var replicas = OthersThan(leader, status);
        cx.Reply.ArrayHeader(replicas.Count);
        foreach (var replica in replicas)
        {
            Describe(
                cx.Reply,
                replica.Address,
                replica.Address,
                replica.Id,
                FlagsOf(replica, status, "slave"),
                [
                    ("info-refresh", "0"),
                    ("role-reported", "slave"),
                    ("role-reported-time", "0"),
                    ("master-link-down-time", "0"),
                    ("master-link-status", status.LeaderAddress is not null && status.IsReachable(replica) ? "ok" : "err"),
                    ("master-host", host),
                    ("master-port", Text(port)),
                    ("slave-priority", Text(cx.Control.PriorityOf(replica))),
                    ("slave-repl-offset", Text(replica.Match ?? 0)),
                    ("replica-announced", "1"),
                ]);
        }
    }

    private static void Sentinels(ref LocalContext cx)
    {
        var status = cx.Control.StatusForClients;
        var sentinels = SentinelsFor(cx.Client.Info, cx.Control, status);
        cx.Reply.ArrayHeader(sentinels.Count);
        foreach (var member in sentinels)
        {
            Describe(
                cx.Reply,
                ClusterCommands.IdOf(member.Id),
                member.Address,
                member.Id,
                FlagsOf(member, status, "sentinel"),
                [("last-hello-message", "0"), ("voted-leader", "?"), ("voted-leader-epoch", "0")]);
        }
    }

    private static void CheckQuorum(ref LocalContext cx)
    {
        var status = cx.Control.StatusForClients;
        var usable = status.Members.Count(member => member.Voter && status.IsReachable(member));
        if (usable >= MajorityOf(status))
        {
            cx.Reply.SimpleString(Encoding.ASCII.GetBytes($"OK {usable} usable Sentinels. Quorum and failover authorization can be reached"));
        }
        else
        {
            cx.Reply.Error(Encoding.ASCII.GetBytes(
                $"NOQUORUM {usable} usable Sentinels. Not enough available Sentinels to reach the majority and authorize a failover"));
        }
    }

    private static int MajorityOf(NodeStatus status) => (status.Members.Count(static member => member.Voter) / 2) + 1;

    private static List<RaftMember> OthersThan(string address, NodeStatus status) =>
        [.. status.Members.Where(member => member.Address != address).OrderBy(static member => member.Address, StringComparer.Ordinal)];

    private static string FlagsOf(RaftMember member, NodeStatus status, string kind) =>
        status.IsReachable(member) ? kind : $"s_down,{kind},disconnected";

    /// <summary>Names and values in Sentinel's order. All values are texts. The nodes do not measure the times, so these are 0.</summary>
    private static void Describe(
        RespWriter reply, string name, string address, ulong id, string flags, ReadOnlySpan<(string Name, string Value)> more)
    {
        var (host, port) = ClusterCommands.Split(address);
        ReadOnlySpan<(string Name, string Value)> pairs =
        [
            ("name", name),
            ("ip", host),
            ("port", Text(port)),
            ("runid", ClusterCommands.IdOf(id)),
            ("flags", flags),
            ("link-pending-commands", "0"),
            ("link-refcount", "1"),
            ("last-ping-sent", "0"),
            ("last-ok-ping-reply", "0"),
            ("last-ping-reply", "0"),
            ("down-after-milliseconds", "0"),
            .. more,
        ];
        reply.MapHeader(pairs.Length);
        foreach (var (field, value) in pairs)
        {
            reply.Pair(Encoding.ASCII.GetBytes(field), value);
        }
    }

    private static string Text(IFormattable number) => number.ToString(format: null, CultureInfo.InvariantCulture);
}
