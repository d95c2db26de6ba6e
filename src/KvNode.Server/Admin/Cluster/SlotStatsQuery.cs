using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>The arguments of CLUSTER SLOT-STATS, and its reply. Of Valkey's metrics there is the one that needs no setting.</summary>
/// <param name="Order">1: fewest keys first. -1: most keys first. 0: by slot.</param>
internal sealed record SlotStatsQuery(SlotSet Slots, int Order, int Limit)
{
    private static ReadOnlySpan<byte> Metric => "key-count"u8;

    /// <returns>Null after the error has been written.</returns>
    public static SlotStatsQuery? Read(byte[][] args, RespWriter reply)
    {
        var (query, problem) = Is(args[2], "ORDERBY"u8) ? ReadOrder(args)
            : Is(args[2], "SLOTSRANGE"u8) && args.Length == 5 ? ReadRange(args[3], args[4])
            : (null, $"unknown subcommand or wrong number of arguments for '{Encoding.Latin1.GetString(args[1])}'. Try CLUSTER HELP.");
        if (query is null)
        {
            RespError.Because(reply, problem);
        }

        return query;
    }

    /// <param name="served">Other slots are left out.</param>
    /// <param name="keys">By slot.</param>
    public void Write(RespWriter reply, SlotSet served, long[] keys)
    {
        var slots = Enumerable.Range(0, ClusterSlots.Count).Where(served.Contains).OrderBy(slot => Order * keys[slot]).Take(Limit).ToList();
        reply.ArrayHeader(slots.Count);
        foreach (var slot in slots)
        {
            reply.ArrayHeader(2);
            reply.Integer(slot);
            reply.MapHeader(1);
            reply.Pair(Metric, keys[slot]);
        }
    }

    private static (SlotStatsQuery?, string) ReadRange(byte[] start, byte[] end) =>
        !CommandNumbers.TryParse(start, out var first) || !CommandNumbers.TryParse(end, out var last) || Math.Min(first, last) < 0 || Math.Max(first, last) >= ClusterSlots.Count
            ? (null, "Invalid or out of range slot")
        : first > last ? (null, $"Start slot number {first} is greater than end slot number {last}")
        : (new SlotStatsQuery(SlotSet.Of((int)first, (int)last), Order: 0, ClusterSlots.Count), "");

    private static (SlotStatsQuery?, string) ReadOrder(byte[][] args)
    {
        if (!Is(args[3], Metric))
        {
            return (null, "Unrecognized sort metric for ORDERBY.");
        }

        var (order, limit, orders, limits) = (-1, (long)ClusterSlots.Count, 0, 0);
        for (var at = 4; at < args.Length; at++)
        {
            if (Is(args[at], "LIMIT"u8) && at + 1 < args.Length)
            {
                limits++;
                if (!CommandNumbers.TryParse(args[++at], out limit) || limit is < 1 or > ClusterSlots.Count)
                {
                    return (null, $"Limit has to lie in between 1 and {ClusterSlots.Count} (maximum number of slots).");
                }
            }
            else if (Is(args[at], "ASC"u8) || Is(args[at], "DESC"u8))
            {
                (order, orders) = (Is(args[at], "ASC"u8) ? 1 : -1, orders + 1);
            }
            else
            {
                return (null, "syntax error");
            }

            if (orders > 1 || limits > 1)
            {
                return (null, "Multiple filters of the same type are disallowed.");
            }
        }

        return (new SlotStatsQuery(SlotSet.All, order, (int)limit), "");
    }

    private static bool Is(byte[] word, ReadOnlySpan<byte> name) => Ascii.EqualsIgnoreCase(word, name);
}
