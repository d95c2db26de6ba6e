using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;

namespace KvNode.Server.Admin;

/// <summary>The commands of <c>--sentinel-addr</c>, where a node passes for a Redis Sentinel.</summary>
/// <remarks>Its clients do not log in, so this table is all that guards the data: no row may read keys, change the node or wait for a leader.</remarks>
internal static class SentinelPort
{
    private const CommandFlags Anytime = CommandFlags.Loading | CommandFlags.Stale;

    public static CommandTable Table { get; } = new(Feature.Of(ConnectionCommands.OfSentinel(), ClientCommands.OfSentinel(), PubSubCommands.OfSentinel(), Own()));

    private static CommandSpec[] Own() =>
    [
        SentinelCommands.Container(mayChange: false),
        new LocalCommand("AUTH", -2, Anytime, "connection", "Accepts any login without looking at it, for clients that have one for their Sentinels.",
            static (ref cx) => cx.Reply.Ok())
        {
            Syntax = "[username] password",
            IsSecret = static (_, at) => at > 0,
        },
        new LocalCommand("ROLE", 1, Anytime, "server", "Returns the word sentinel, and the monitored names.", Role),
        new LocalCommand("INFO", -1, Anytime, "server", "Returns the facts of a Sentinel as text.", Info) { Syntax = "[section [section ...]]" },
    ];

    private static void Role(ref LocalContext cx)
    {
        var names = cx.Control.Sentinel.Listed.All;
        cx.Reply.ArrayHeader(2);
        cx.Reply.Bulk("sentinel"u8);
        cx.Reply.ArrayHeader(names.Length);
        foreach (var name in names)
        {
            cx.Reply.Bulk(Encoding.ASCII.GetBytes(name));
        }
    }

    private static void Info(ref LocalContext cx)
    {
        var (node, client) = (cx.Control, cx.Client.Info);
        InfoSection[] sections =
        [
            new("Server", (to, _) => NodeInfo.Process(to, node, "sentinel", $"{ClusterCommands.Split(client.LocalAddress).Port}")),
            new("Sentinel", (to, _) => Masters(to, node, client)),
        ];
        cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(InfoReport.Write(node, sections, InfoReport.WantedSections(cx.Args))));
    }

    private static void Masters(InfoFields to, INodeControl node, ClientInfo client)
    {
        var (status, leader) = (node.StatusForClients, node.Sentinel.LeaderAddress);
        var names = leader is null ? [] : node.Sentinel.Listed.All;
        to.Add("sentinel_masters", names.Length);
        to.AddConstants("sentinel_tilt:0 sentinel_tilt_since_seconds:-1 sentinel_running_scripts:0 sentinel_scripts_queue_length:0 sentinel_simulate_failure_flags:0");
        var state = status.LeaderAddress is null ? "odown" : "ok";
        var replicas = status.Members.Count(member => member.Address != leader);
        var sentinels = SentinelCommands.SentinelsFor(client, node, status).Count + 1;
        for (var i = 0; i < names.Length; i++)
        {
            to.Add($"master{i}", $"name={InfoFields.InList(names[i])},status={state},address={InfoFields.InList(leader!)},slaves={replicas},sentinels={sentinels}");
        }
    }
}
