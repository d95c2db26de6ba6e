using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Members;

/// <summary>The slots that ADDSLOTS has named at an empty cluster.</summary>
/// <param name="Rank">The number of shards that have met before this one.</param>
internal sealed record SlotWish(SlotSet Slots, int Rank, string Host)
{
    /// <returns>The slots for each wish; null: the wishes are no whole plan.</returns>
    public static SlotSet[]? Settle(SlotWish[] wishes)
    {
        if (wishes.Sum(static wish => wish.Slots.Count) != ClusterSlots.Count)
        {
            return null;
        }

        return wishes.Aggregate(SlotSet.Empty, static (all, wish) => all.Union(wish.Slots)).Equals(SlotSet.All) ? Array.ConvertAll(wishes, static wish => wish.Slots)
            : Array.TrueForAll(wishes, static wish => wish.Slots.Equals(SlotSet.Of(0, wish.Slots.Count - 1))) ? OfTool(wishes)
            : null;
    }

    /// <summary><c>--cluster create</c> sees all slots at an empty node, and so sends the right number of them, but from 0. It lets the nodes meet in the order
    /// of its arguments. The ranges that it prints go to the first master of each host, then to the second of each, and so on.</summary>
    private static SlotSet[] OfTool(SlotWish[] wishes)
    {
        var order = wishes.Index().OrderBy(static one => one.Item.Rank).GroupBy(static one => one.Item.Host, StringComparer.Ordinal)
            .SelectMany(static host => host.Select(static (one, round) => (one.Index, Round: round))).OrderBy(static one => one.Round);
        var (plan, first) = (new SlotSet[wishes.Length], 0);
        foreach (var (at, _) in order)
        {
            plan[at] = SlotSet.Of(first, first + wishes[at].Slots.Count - 1);
            first += plan[at].Count;
        }

        return plan;
    }
}
