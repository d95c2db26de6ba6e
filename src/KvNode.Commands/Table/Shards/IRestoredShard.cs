namespace KvNode.Commands.Table.Shards;

/// <summary>A shard's place among the others, as its own log has it.</summary>
/// <param name="Members">The addresses of its members.</param>
/// <param name="SealEpoch">Its epoch when it sealed the slots that are sealed now.</param>
internal sealed record ShardStanding(ulong Id, ulong[] Others, ulong[] Forgotten, string[] Members, ulong SealEpoch);

/// <summary>The feature that knows the other shards, as the archive and <c>kvnode restore</c> need it.</summary>
internal interface IRestoredShard
{
    /// <summary>The words for <see cref="Features.NewCluster.SwitchedOff"/>.</summary>
    const string Suspension = "all slots of this shard, until the other shards have answered";

    /// <summary>Null: the cluster is no shard. Any thread.</summary>
    ShardStanding? Standing { get; }

    /// <summary>The commands that follow <see cref="Features.NewCluster"/> in a restored shard's first write.</summary>
    /// <param name="forgotten">Shards that are not restored.</param>
    /// <param name="yielded">Slots that another restored shard has.</param>
    /// <param name="detaches">The shard becomes a cluster of its own.</param>
    /// <param name="heldBy">For people: where the original runs. Null: it is not known to run.</param>
    IEnumerable<byte[]> FirstWrites(ulong[] forgotten, SlotSet yielded, bool detaches, string? heldBy);
}
