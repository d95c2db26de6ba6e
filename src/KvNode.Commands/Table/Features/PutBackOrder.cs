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

    /// <summary>The time is meant, although it leaves out writes before a later deletion.</summary>
    public bool AllowsEarlyTime { get; init; }

    /// <summary>The output has a line for each key.</summary>
    public bool ListsKeys { get; init; }
}

/// <summary>The earlier state from which a <see cref="PutBackOrder"/> takes its keys.</summary>
internal interface IPastState
{
    ReturnMark Mark { get; }

    /// <summary>Restores the state, which can take long.</summary>
    /// <param name="interrupted">Another thread calls it if a signal ends the process before this state is disposed.</param>
    void Build(Action interrupted);

    /// <summary>Opens the store of one shard after the other. Each key counts only in the store that has its slot.</summary>
    void Visit(Action<Store, SlotSet> read);

    /// <summary>Reads the archive's log after this state, and refuses a state that lacks writes which a later deletion has removed.</summary>
    /// <param name="mayBeLost">False if this state lacks the key in that database.</param>
    /// <param name="databases">The databases in which this state has chosen keys.</param>
    /// <param name="startMs">The tool began at this time. It must know each write that was acknowledged before.</param>
    /// <returns>Null: no later deletion of these keys is known. <see cref="ReadOn"/> adds to the result.</returns>
    LaterChanges? ReadLaterWrites(Func<ReadOnlySpan<byte>, bool> isChosen, Func<int, ReadOnlySpan<byte>, bool> mayBeLost, IReadOnlySet<int> databases, long startMs);

    /// <summary>Continues after <see cref="ReadLaterWrites"/>, up to each write that was acknowledged before a time.</summary>
    /// <returns>The keys that the tool has put back, and that may lack a client's write.</returns>
    /// <exception cref="IOException">The archive does not reach that time, or has too many keys.</exception>
    List<ReturnedKey> ReadOn(long untilMs);

    /// <returns>Takes the number of keys that are done.</returns>
    Action<long> BeginProgress(string step, long keys);
}

/// <summary>The keys are back, but some of them may lack a client's write or their old content.</summary>
internal sealed class StaleKeysException(string message) : Exception(message);
