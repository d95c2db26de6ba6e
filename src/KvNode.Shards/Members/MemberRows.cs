using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Shards.Records;

namespace KvNode.Shards.Members;

/// <summary>CLUSTER's subcommands that add and remove shards and their members.</summary>
internal static class MemberRows
{
    private const int HostBytesMax = 253;
    private const int IdBytesMax = 64;

    public static CommandSpec[] Table { get; } =
    [
        MembershipCommands.Row("MEET", -4, "ip port [cluster-bus-port]", "Joins this cluster and that node's. The empty one becomes a new shard.", Meet),
        MembershipCommands.Row("FORGET", 3, "node-id", "Removes a replica, or the whole shard of that node if it is lost or has no slots.",
            static args => [ShardWords.Of(MemberRemoval.Forget), IdIn(args)]),
        MembershipCommands.Row("ADDSLOTS", -3, "slot [slot ...]", "Lets this shard serve slots that have no owner. Before the first MEET it names the slots that it will get.",
            static args => AddSlots(args, words: 1)),
        MembershipCommands.Row("ADDSLOTSRANGE", -4, "start-slot end-slot [start-slot end-slot ...]", "Does the same as ADDSLOTS for ranges of slots.",
            static args => AddSlots(args, words: 2), since: "7.0.0"),
        AtThisNode("REPLICATE", 3, MembershipCommands.Admin, "node-id", "Makes this node, which has no slots and no keys, a member of that node's shard.",
            static cx => ShardChange.ReplicateAsync(cx, Encoding.UTF8.GetString(IdIn(cx.Args)))),
        AtThisNode("RESET", -2, CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.Stale, "[HARD | SOFT]",
            "Answers OK at a node that knows no other one, or was removed. Refuses elsewhere, and with HARD.", ShardChange.ResetAsync),
    ];

    private static AsyncCommand AtThisNode(string name, int arity, CommandFlags flags, string syntax, string summary, Func<AsyncContext, Task> run) =>
        new($"CLUSTER|{name}", arity, KeySpec.None, flags, "cluster", summary, cx => MembershipCommands.InClusterModeAsync(cx, run)) { Syntax = syntax, Since = "3.0.0" };

    private static byte[] IdIn(byte[][] args) => args[2][..Math.Min(args[2].Length, IdBytesMax)];

    /// <summary>There is no bus, so its port means nothing.</summary>
    private static byte[][] Meet(byte[][] args)
    {
        var (host, port) = (Encoding.UTF8.GetString(args[2]), Encoding.UTF8.GetString(args[3]));
        if (args.Length > 5)
        {
            throw new IOException("wrong number of arguments for 'cluster|meet' command");
        }

        if (!CommandNumbers.TryParse(args[3], out var number))
        {
            throw new IOException($"Invalid base port specified: {port}");
        }

        return number is > 0 and <= ushort.MaxValue && args[2].Length <= HostBytesMax && Uri.CheckHostName(host) != UriHostNameType.Unknown
            ? [ShardWords.Of(SlotPlan.Meet), ShardWords.Of(host.Contains(':', StringComparison.Ordinal) && host[0] != '[' ? $"[{host}]:{port}" : $"{host}:{port}")]
            : throw new IOException($"Invalid node address specified: {host}:{port}");
    }

    /// <param name="words">The arguments for each range.</param>
    private static byte[][] AddSlots(byte[][] args, int words)
    {
        if (args.Length % words != 0)
        {
            throw new IOException("wrong number of arguments for 'cluster|addslotsrange' command");
        }

        if (args is [_, _, var only] && Ascii.EqualsIgnoreCase(only, "ANCHOR"u8))
        {
            return [ShardWords.Of("ADDSLOTS"), ShardWords.Of(SlotSet.Anchor.ToString())];
        }

        var isNamed = new bool[ClusterSlots.Count];
        foreach (var range in args.Skip(2).Select(MembershipCommands.SlotOf).Chunk(words))
        {
            var (first, last) = range[0] <= range[^1] ? (range[0], range[^1])
                : throw new IOException($"start slot number {range[0]} is greater than end slot number {range[^1]}");
            var slots = isNamed.AsSpan(first..(last + 1));
            slots.Fill(slots.IndexOf(value: true) is >= 0 and var twice ? throw new IOException($"Slot {first + twice} specified multiple times") : true);
        }

        return [ShardWords.Of(SlotPlan.Add), ShardWords.Of(SlotSet.Where(slot => isNamed[slot]).ToString())];
    }
}
