using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Tool;

/// <summary>The steps from a layout to the one that the operator has asked for. A plan is a pure function of its arguments.</summary>
/// <remarks>The tool keeps no state. After an interruption the layout shows what is done, and the next plan has only the rest.</remarks>
/// <param name="Shards">The shards after the forming, with their slots before the moves.</param>
internal sealed record Plan(Layout Before, Shard[] Shards)
{
    /// <summary>The shards that have yet to meet the others, or lack members. The other members join the first one.</summary>
    public Shard[] Formed { get; private init; } = [];

    /// <summary>They begin when the running migrations are over.</summary>
    public Move[] Moves { get; private init; } = [];

    public Shard[] Removed { get; private init; } = [];

    public string[] Warnings { get; private init; } = [];

    /// <summary>An earlier run has made the first change: a named node has met the others, and waits for slots.</summary>
    public bool IsContinued { get; private init; }

    public bool IsEmpty => Formed is [] && Before.Running is [] && Moves is [] && Removed is [];

    /// <summary>The shards at the end.</summary>
    public IEnumerable<Shard> After => Shards.Except(Removed).Select(shard => shard with { Slots = SlotsAfterMoves(shard) });

    /// <summary>For <c>create</c> and <c>add</c>.</summary>
    /// <param name="clusters">The members of each named node's Raft cluster, with that node first.</param>
    /// <param name="members">Of each new shard.</param>
    /// <exception cref="UnfinishedException">There is no such plan.</exception>
    public static Plan ToGrow(Layout layout, Member[][] clusters, int members, ShardsOrder order)
    {
        // A node that is alone and has no slots can still become a replica, even if it has met the others.
        Member[][] begun =
        [
            .. clusters.Where(cluster => cluster.Length > 1 || layout.Find(cluster[0].Address) is { Slots.IsEmpty: false })
                .DistinctBy(static cluster => new Shard(cluster, SlotSet.Empty).Name, StringComparer.Ordinal),
        ];
        Member[] nodes = [.. clusters.Select(static cluster => cluster[0]).UnionBy(begun.SelectMany(static all => all), static node => node.Address, StringComparer.Ordinal)];
        var groups = Array.ConvertAll(Placement.Group(nodes, begun, members), group => new Shard(group, layout.Find(group[0].Address)?.Slots ?? SlotSet.Empty));
        Shard[] others = [.. layout.Shards.Where(shard => !Array.Exists(groups, group => group.Has(shard.Name)))];
        if (order.Action == ShardsAction.Create && others is [var other, ..])
        {
            throw new UnfinishedException($"these nodes have met shard {other.Name}. 'kvnode shards add' adds shards to a cluster");
        }

        if (others.Length + groups.Length < 2)
        {
            throw new UnfinishedException("these nodes are only one shard. Name more nodes, or lower --members. A single cluster needs only --join");
        }

        Shard[] shards = [.. others, .. groups];
        var sharing = Without(shards, order.Excepted);
        return new Plan(layout, shards)
        {
            Formed = Array.FindAll(groups, group => !IsFormed(group, layout)),
            IsContinued = layout.Shards.Length > 1 && Array.Exists(nodes, node => layout.Find(node.Address) is { Slots.IsEmpty: true }),
            Moves = order.MovesNoSlots ? [] : SlotShares.Balance(sharing),
            Warnings = [.. groups.SelectMany(Placement.RisksOf), .. FewMembers([.. sharing.Intersect(others)], shards)],
        };
    }

    /// <exception cref="UnfinishedException">There is no such plan.</exception>
    public static Plan ToRebalance(Layout layout, ShardsOrder order)
    {
        var sharing = Without(layout.Shards, order.Excepted);
        return new Plan(layout, layout.Shards) { Moves = SlotShares.Balance(sharing), Warnings = [.. FewMembers(sharing, layout.Shards)] };
    }

    /// <param name="named">A member of each shard to drain.</param>
    /// <exception cref="UnfinishedException">There is no such plan.</exception>
    public static Plan ToDrain(Layout layout, string[] named, ShardsOrder order)
    {
        Shard[] leaving = [.. named.Select(layout.Require).Distinct()];
        var sharing = Without(layout.Shards, order.Excepted);
        if (leaving.Except(sharing).FirstOrDefault() is { } excepted)
        {
            throw new UnfinishedException($"shard {excepted.Name} cannot be drained, because --except names it");
        }

        if (!order.KeepsShards && Array.Find(leaving, static shard => shard.IsAnchor) is { } anchor)
        {
            throw new UnfinishedException($"shard {anchor.Name} is the anchor shard: it has all keys that spread-keys does not name, so it cannot be removed. "
                + "Drain the other shards instead. With --keep it only gives its slots away");
        }

        Shard[] staying = [.. sharing.Except(leaving)];
        if (staying is [])
        {
            throw new UnfinishedException("no shard would be left to take the slots");
        }

        return new Plan(layout, layout.Shards)
        {
            Moves = SlotShares.Drain(leaving, staying),
            Removed = order.KeepsShards ? [] : leaving,
            Warnings = [.. FewMembers(staying, layout.Shards)],
        };
    }

    /// <summary>One line for each step, in their order.</summary>
    public IEnumerable<string> Describe() =>
    [
        .. Formed.Select(static shard => $"form shard {shard.Name} of {MembersOf(shard)}"),
        .. Before.Running.Select(static move => $"wait for the running move of {move}: {move.Slots}"),
        .. Moves.Select(static move => $"move {move}: {move.Slots}"),
        .. Removed.Select(static shard => $"remove shard {shard.Name} of {MembersOf(shard)}"),
    ];

    private static string MembersOf(Shard shard) =>
        string.Join(", ", shard.Members.Select(static member => member.Zone.Length == 0 ? member.Address : $"{member.Address} ({member.Zone})").Order(StringComparer.Ordinal));

    private static bool IsFormed(Shard group, Layout layout) =>
        layout.Find(group.Name) is { } shard && Array.TrueForAll(shard.Members, static member => member.IsVoter) && shard.Members.Length == group.Members.Length;

    private static Shard[] Without(Shard[] shards, string[] excepted) => [.. shards.Except(excepted.Select(new Layout(shards, []).Require))];

    /// <summary>An interrupted <c>add</c> leaves nodes that are shards by themselves, and were meant to be replicas.</summary>
    private static IEnumerable<string> FewMembers(Shard[] sharing, Shard[] all)
    {
        var most = all.Max(static shard => shard.Members.Length);
        return sharing.Where(shard => shard.Slots.IsEmpty && shard.Members.Length < most).Select(shard =>
            $"shard {shard.Name} has no slots, and only {shard.Members.Length} of {most} members. If a create or add was interrupted, run that again instead");
    }

    private SlotSet SlotsAfterMoves(Shard shard) =>
        Moves.Aggregate(shard.Slots, (slots, move) => shard.Has(move.Target) ? slots.Union(move.Slots) : slots.Except(move.Slots));
}
