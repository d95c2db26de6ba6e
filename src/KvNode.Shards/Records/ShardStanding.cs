namespace KvNode.Shards.Records;

/// <summary>A shard's place among the others, as its own log has it.</summary>
/// <param name="Members">The addresses of its members.</param>
/// <param name="SealEpoch">Its epoch when it sealed the slots that are sealed now.</param>
internal sealed record ShardStanding(ulong Id, ulong[] Others, ulong[] Forgotten, string[] Members, ulong SealEpoch);
