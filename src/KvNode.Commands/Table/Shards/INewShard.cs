namespace KvNode.Commands.Table.Shards;

/// <summary>A cluster that serves no keys yet, whatever its slot table says: an empty one that is meant to become a shard, or a replaced shard. Any thread.</summary>
internal interface INewShard
{
    /// <summary>Says why it serves no keys; null: it does.</summary>
    string? Waiting { get; }

    /// <summary>It meets nobody by itself, so it is ready as it is.</summary>
    bool IsFirst { get; }
}

/// <summary>The archive of <c>--backup-to</c>, as a part of the node.</summary>
/// <param name="FindShardAsync">Names the history of a shard in it; null: none is found.</param>
internal sealed record SharedArchive(Func<Task<string?>> FindShardAsync);
