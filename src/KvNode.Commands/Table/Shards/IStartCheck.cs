namespace KvNode.Commands.Table.Shards;

/// <summary>A node that starts does not know whether its shard was replaced or forgotten while it was down. Any thread.</summary>
internal interface IStartCheck
{
    /// <summary>Says why the node serves no keys. Null: the state that it has applied so far is no serving shard's, or the check is over.</summary>
    string? Waiting { get; }

    /// <summary>Completes when the slot table alone decides.</summary>
    Task Passed { get; }
}
