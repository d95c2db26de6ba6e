using KvNode.Protocol.Client;

namespace KvNode.Shards.Tool;

/// <summary>The command line of <c>kvnode shards check</c>, <c>create</c>, <c>add</c>, <c>rebalance</c> or <c>drain</c>.</summary>
/// <param name="Nodes">The addresses in the order of the line, with their logins. There is at least one, and <see cref="ShardsAction.Add"/> has two.</param>
internal sealed record ShardsOrder(ShardsAction Action, ServerAddress[] Nodes)
{
    /// <summary>A smaller shard survives no failure.</summary>
    public const int DefaultMembers = 3;

    public static TimeSpan DefaultPatience { get; } = TimeSpan.FromSeconds(60);

    public bool IsDryRun { get; init; }

    /// <summary>Of each new shard. Null: the action's default.</summary>
    public int? Members { get; init; }

    /// <summary><c>--no-rebalance</c></summary>
    public bool MovesNoSlots { get; init; }

    /// <summary><c>--keep</c>: drained shards stay in the cluster.</summary>
    public bool KeepsShards { get; init; }

    /// <summary><c>--except</c>: a member of each shard that neither gives nor gets slots.</summary>
    public string[] Excepted { get; init; } = [];

    /// <summary><c>--accept</c>: these obstacles do not stop the growth.</summary>
    public ObstacleName[] Accepted { get; init; } = [];

    /// <summary>The time for which a step is retried, or for which <c>check</c> waits for a reply. Zero is no limit.</summary>
    public TimeSpan Patience { get; init; } = DefaultPatience;
}

internal enum ShardsAction
{
    Check,
    Create,
    Add,
    Rebalance,
    Drain,
}

/// <summary>The ways in which a cluster can lose something by getting shards. In lower case, these are the words of <c>--accept</c>.</summary>
internal enum ObstacleName
{
    /// <summary>CLUSTER MEET refuses the cluster's data, so nobody can accept this one.</summary>
    Data,
    Requests,
    Feeds,
    Rules,
    Backup,
    Meet,

    /// <summary>This one only warns, because a node cannot know whether a client follows redirects.</summary>
    Clients,
    Unchecked,
}
