using KvNode.Protocol.Client;

namespace KvNode.Commands.Table.Features;

/// <summary>The command line of <c>kvnode shards create</c>, <c>add</c>, <c>rebalance</c> or <c>drain</c>.</summary>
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

    /// <summary>The time for which a step is retried. Zero is no limit.</summary>
    public TimeSpan Patience { get; init; } = DefaultPatience;
}

internal enum ShardsAction
{
    Create,
    Add,
    Rebalance,
    Drain,
}
