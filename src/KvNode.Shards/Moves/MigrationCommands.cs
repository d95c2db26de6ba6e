using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Shards.Records;

namespace KvNode.Shards.Moves;

/// <summary>CLUSTER's subcommands that move slots, as Valkey 9 has them. They work at each member.</summary>
internal static class MigrationCommands
{
    private const int IdBytes = 40;

    public static CommandSpec[] Table { get; } =
    [
        MembershipCommands.Row(
            "MIGRATESLOTS", -4, "slotsrange argument [argument ...]",
            "Moves slots with their keys to other shards. It takes groups of the form SLOTSRANGE first last [first last ...] NODE node-id.", OrdersOf,
            since: "9.0.0", Since.Shards),
        MembershipCommands.Row(
            "CANCELSLOTMIGRATIONS", 2, "", "Ends this shard's moves, unless their target has taken the slots.", static _ => [ShardWords.Of(MoveWords.Cancel)],
            since: "9.0.0", Since.Shards),
        new AsyncCommand("CLUSTER|GETSLOTMIGRATIONS", 2, KeySpec.None, MembershipCommands.Admin, "cluster", "Lists this shard's moves, the newest first.", ListAsync)
        {
            Since = "9.0.0",
            Level = Since.Shards,
        },
    ];

    /// <summary>Reads <c>(SLOTSRANGE (first last)+ NODE id)+</c>.</summary>
    /// <returns>The words of <see cref="MoveWords.Add"/>.</returns>
    /// <exception cref="IOException">The arguments are wrong.</exception>
    public static byte[][] OrdersOf(byte[][] args)
    {
        var (words, isNamed) = (new List<byte[]> { ShardWords.Of(MoveWords.Add) }, new bool[ClusterSlots.Count]);
        for (var at = 2; at < args.Length; at += 2)
        {
            // valkey-cli 9.1.0 sends a zero byte behind the word.
            Require(Ascii.EqualsIgnoreCase(args[at++].AsSpan().TrimEnd((byte)0), "SLOTSRANGE"u8));
            var ranges = new List<SlotRange>();
            for (; at < args.Length && !Ascii.EqualsIgnoreCase(args[at], "NODE"u8); at += 2)
            {
                Require(at + 1 < args.Length);
                ranges.Add(RangeOf(args[at], args[at + 1], isNamed));
            }

            Require(ranges.Count > 0 && at + 1 < args.Length);
            var node = args[at + 1];
            if (node.Length != IdBytes || !Array.TrueForAll(node, static digit => char.IsAsciiHexDigit((char)digit)))
            {
                throw new IOException($"Invalid node name: {MoveWords.Text(node.AsSpan(0, Math.Min(node.Length, 2 * IdBytes))).ReplaceLineEndings(" ")}");
            }

            words.AddRange(node, ShardWords.Of(SlotSet.Of(ranges).ToString()));
        }

        return [.. words];
    }

    private static void Require(bool isSo)
    {
        if (!isSo)
        {
            throw new IOException("syntax error");
        }
    }

    /// <param name="isNamed">The slots of the earlier ranges. It gets those of this one.</param>
    private static SlotRange RangeOf(byte[] first, byte[] last, bool[] isNamed)
    {
        var range = new SlotRange(MembershipCommands.SlotOf(first), MembershipCommands.SlotOf(last));
        if (!range.IsValid)
        {
            throw new IOException($"Start slot number {range.First} is greater than end slot number {range.Last}.");
        }

        var slots = isNamed.AsSpan(range.First..(range.Last + 1));
        if (slots.IndexOf(value: true) is >= 0 and var twice)
        {
            throw new IOException($"Slot ranges in migrations overlap at slot {range.First + twice}");
        }

        slots.Fill(value: true);
        return range;
    }

    private static async ValueTask ListAsync(AsyncContext cx)
    {
        if (!cx.Node.IsClusterMode)
        {
            cx.Reply.Error(RespError.ClusterDisabled);
            return;
        }

        // A follower must show the job that it has just confirmed. Without a leader it shows what it has.
        _ = await cx.Node.ReadBarrierAsync();
        await Task.Yield();
        MoveReport.WriteMigrations(cx.Reply, cx.Node);
    }
}
