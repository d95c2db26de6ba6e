using KvNode.Commands.Settings;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary><c>kvnode restore --into</c>: some keys of an earlier state go to a running cluster.</summary>
/// <param name="Rules">Its prefixes, renames and databases choose and name the keys, as for <c>kvnode sync</c>.</param>
internal sealed record PutBackOrder(ServerAddress Target, SyncPair Rules)
{
    /// <summary>A key that the target has is overwritten. Otherwise it stays.</summary>
    public bool Replaces { get; init; }

    public bool IsDryRun { get; init; }
}

/// <summary>The earlier state from which a <see cref="PutBackOrder"/> takes its keys.</summary>
internal interface IPastState
{
    /// <summary>Restores the state, which can take long.</summary>
    void Build();

    /// <summary>Opens the store of one shard after the other. Each key counts only in the store that has its slot.</summary>
    void Visit(Action<Store, SlotSet> read);

    /// <returns>Takes the number of keys that are done.</returns>
    Action<long> BeginProgress(string step, long keys);
}

/// <summary>A command that deletes keys without naming them: PDEL, FLUSHDB or FLUSHALL.</summary>
/// <param name="Pattern">Null: all keys.</param>
/// <param name="WallMs">The time of its log entry.</param>
internal sealed record Wipe(string Command, int Database, byte[]? Pattern, long WallMs);
