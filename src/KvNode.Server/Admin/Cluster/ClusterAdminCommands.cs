using System.Text;
using KvNode.Commands.Table;

namespace KvNode.Server.Admin;

/// <summary>CLUSTER's subcommands that change a Redis Cluster in ways that shards do not have. They refuse, and say how KvNode does it.</summary>
internal static class ClusterAdminCommands
{
    private const CommandFlags Admin = CommandFlags.Admin | CommandFlags.Stale | CommandFlags.NoAsyncLoading;

    private const string SlotsStay = "Slots move as a whole, with their keys: CLUSTER MIGRATESLOTS does that, and so does valkey-cli with --cluster-use-atomic-slot-migration.";
    private const string EpochIsTerm = "The epoch rises by itself: when a shard gets slots, or when a cluster that is no shard elects a leader.";

    /// <summary>Subcommands for the container CLUSTER.</summary>
    public static CommandSpec[] Subcommands { get; } =
    [
        Refuse("DELSLOTS", -3, "slot [slot ...]", SlotsStay),
        Refuse("DELSLOTSRANGE", -4, "start-slot end-slot [start-slot end-slot ...]", SlotsStay, since: "7.0.0"),
        Refuse("FLUSHSLOTS", 2, "", SlotsStay),
        Refuse("SETSLOT", -4, "slot <IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE>", SlotsStay),
        Refuse("BUMPEPOCH", 2, "", EpochIsTerm, tip: "nondeterministic_output"),
        Refuse("SET-CONFIG-EPOCH", 3, "config-epoch", EpochIsTerm),
        Refuse("FAILOVER", -2, "[FORCE | TAKEOVER]", "RAFT TRANSFER makes another node the leader. If the leader fails, the others elect one."),
        Refuse("REPLICATE", 3, "node-id", "All nodes follow the leader already."),
        new LocalCommand("CLUSTER|RESET", -2, CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.Stale, "cluster",
            "Does nothing in a shard that CLUSTER FORGET has removed. Refuses elsewhere, and with HARD.", ClusterCommands.InClusterMode(Reset))
        {
            Syntax = "[HARD | SOFT]",
            Since = "3.0.0",
        },
        new LocalCommand("CLUSTER|SAVECONFIG", 2, Admin, "cluster", "Does nothing: the members are on disk already.",
            ClusterCommands.InClusterMode((ref LocalContext cx) => cx.Reply.Ok())),
    ];

    /// <summary>A removed shard knows no other one and has no slot, so it is in the state that a soft reset asks for.</summary>
    private static void Reset(ref LocalContext cx)
    {
        var isSoft = cx.Args.Count == 2 || (cx.Args.Count == 3 && Ascii.EqualsIgnoreCase(cx.Args[2], "SOFT"u8));
        if (isSoft && SlotTable.Of(cx.Node.Store) is { Served.IsEmpty: true } && cx.Node.State.Features.OfType<IOtherShards>().All(static shards => shards.OwnShard is null))
        {
            cx.Reply.Ok();
        }
        else
        {
            cx.Reply.Error("ERR RAFT SERVER REMOVE removes a node. It can join again with a new directory."u8);
        }
    }

    private static LocalCommand Refuse(string name, int arity, string syntax, string advice, string since = "3.0.0", string? tip = null)
    {
        var error = Encoding.ASCII.GetBytes($"ERR {advice}");
        return new LocalCommand(
            $"CLUSTER|{name}", arity, Admin, "cluster", $"Refuses. {advice}",
            ClusterCommands.InClusterMode((ref LocalContext cx) => cx.Reply.Error(error)))
        {
            Syntax = syntax,
            Since = since,
            Tips = tip is null ? [] : [tip],
        };
    }
}
