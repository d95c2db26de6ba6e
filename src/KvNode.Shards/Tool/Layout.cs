using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Tool;

/// <summary>The shards of one Redis Cluster as the tool plans with them. A standalone cluster is one shard.</summary>
/// <param name="Shards">Each has the slots that it will have when the running migrations have succeeded.</param>
/// <param name="Running">The migrations that are not over.</param>
internal sealed record Layout(Shard[] Shards, Move[] Running)
{
    /// <summary>Null: no shard has a member at this address.</summary>
    public Shard? Find(string address) => Array.Find(Shards, shard => shard.Has(address));

    /// <exception cref="UnfinishedException">No shard has a member at this address.</exception>
    public Shard Require(string address) =>
        Find(address) ?? throw new UnfinishedException($"no shard has the member {address}. 'kvnode shards' lists the members");
}

/// <summary>A Raft cluster that is a shard, or will be one.</summary>
internal sealed record Shard(Member[] Members, SlotSet Slots)
{
    /// <summary>As CLUSTER OVERVIEW shows it; empty for a shard that is only planned.</summary>
    public string Id { get; init; } = "";

    /// <summary>Null for a shard that is only planned.</summary>
    public Member? Leader { get; init; }

    /// <summary>The shard has the keys that <c>spread-keys</c> does not name, so it cannot leave.</summary>
    public bool IsAnchor { get; init; }

    /// <summary>The least address of its members. The id would not do: a cluster gets a new one at its first MEET.</summary>
    public string Name => Members.Select(static member => member.Address).Min(StringComparer.Ordinal)!;

    public bool Has(string address) => Array.Exists(Members, member => member.Address == address);
}

/// <param name="Address">Its <c>--advertise</c>.</param>
/// <param name="Zone">Empty for none.</param>
internal sealed record Member(string Address, string Zone = "")
{
    /// <summary>As CLUSTER's subcommands take it.</summary>
    public string Id { get; init; } = "";

    public bool IsVoter { get; init; } = true;

    public string Host => Address[..Address.LastIndexOf(':')];
}

/// <summary>One migration. The names of both shards are addresses of their members.</summary>
internal sealed record Move(string Source, string Target, SlotSet Slots)
{
    public override string ToString() => $"{Slots.Count} slots from {Source} to {Target}";
}
