namespace KvNode.Commands.Table.Shards;

/// <summary>An empty cluster that serves no keys yet, because it may be meant to become a shard. Any thread.</summary>
internal interface INewShard
{
    /// <summary>Says why it serves no keys; null: it does.</summary>
    string? Waiting { get; }

    /// <summary>It meets nobody by itself, so it is ready as it is.</summary>
    bool IsFirst { get; }
}

/// <summary>The archive of <c>--backup-to</c>, as a part of the node.</summary>
/// <param name="FindShardAsync">Names the history of a shard in it; null: it has none. It throws an <see cref="IOException"/> if it cannot tell.</param>
internal sealed record SharedArchive(Func<Task<string?>> FindShardAsync);
