using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Tool;

/// <summary>Finds the fewest slots that must move. All of it is pure.</summary>
/// <remarks>The shares depend only on the present slots, and no shard both gives and gets. So a run after an interruption moves no slot a second time.</remarks>
internal static class SlotShares
{
    /// <summary>Gives each shard an equal share of their slots. The fullest shards keep the remainder.</summary>
    public static Move[] Balance(Shard[] shards)
    {
        if (shards is [])
        {
            return [];
        }

        var (share, remainder) = Math.DivRem(shards.Sum(static shard => shard.Slots.Count), shards.Length);
        var shares = new int[shards.Length];
        foreach (var (rank, at) in Enumerable.Range(0, shards.Length).OrderByDescending(at => shards[at].Slots.Count).Index())
        {
            shares[at] = rank < remainder ? share + 1 : share;
        }

        return MovesTo(shards, shares);
    }

    /// <summary>Gives each slot of the leaving shards to the staying one that has the fewest.</summary>
    /// <param name="staying">At least one.</param>
    public static Move[] Drain(Shard[] leaving, Shard[] staying)
    {
        var shares = Array.ConvertAll(staying, static shard => shard.Slots.Count);
        for (var left = leaving.Sum(static shard => shard.Slots.Count); left > 0; left--)
        {
            shares[Array.IndexOf(shares, shares.Min())]++;
        }

        return MovesTo([.. staying, .. leaving], [.. shares, .. new int[leaving.Length]]);
    }

    /// <summary>A shard keeps its lowest slots, so new shards get whole ranges in their order.</summary>
    private static Move[] MovesTo(Shard[] shards, int[] shares)
    {
        var offered = new Queue<(string Source, int Slot)>();
        foreach (var (source, share) in shards.Zip(shares))
        {
            var name = source.Name;
            foreach (var slot in Enumerable.Range(0, ClusterSlots.Count).Where(source.Slots.Contains).Skip(share))
            {
                offered.Enqueue((name, slot));
            }
        }

        var moves = new List<Move>();
        foreach (var (target, share) in shards.Zip(shares))
        {
            var taken = Enumerable.Range(0, Math.Max(0, share - target.Slots.Count)).Select(_ => offered.Dequeue());
            moves.AddRange(taken.GroupBy(static one => one.Source, static one => new SlotRange(one.Slot, one.Slot), StringComparer.Ordinal)
                .Select(slots => new Move(slots.Key, target.Name, SlotSet.Of(slots))));
        }

        return [.. moves];
    }
}
