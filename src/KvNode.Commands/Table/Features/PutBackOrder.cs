using System.Text;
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
    /// <summary>Restores the state, which can take long.</summary>
    /// <param name="interrupted">Another thread calls it if a signal ends the process before this state is disposed.</param>
    void Build(Action interrupted);

    /// <summary>Opens the store of one shard after the other. Each key counts only in the store that has its slot.</summary>
    void Visit(Action<Store, SlotSet> read);

    /// <summary>Reads the archive's log after this state, and refuses a state that lacks writes which a later deletion has removed.</summary>
    /// <param name="databases">The databases in which this state has chosen keys.</param>
    /// <param name="startMs">The tool began at this time. It must know each write that was acknowledged before.</param>
    /// <returns>Null: no later deletion of these keys is known.</returns>
    LaterChanges? ReadLaterWrites(Func<ReadOnlySpan<byte>, bool> isChosen, IReadOnlySet<int> databases, long startMs);

    /// <summary>Reads the log again after <see cref="ReadLaterWrites"/>, with each write that was acknowledged before a time.</summary>
    /// <returns>The keys that have returned although a client had deleted them.</returns>
    Dictionary<(int Database, string Key), LaterKey> FindRevived(Func<ReadOnlySpan<byte>, bool> isChosen, long untilMs);

    /// <returns>Takes the number of keys that are done.</returns>
    Action<long> BeginProgress(string step, long keys);
}

/// <summary>The keys that clients have written or deleted after a <see cref="Wipe"/>.</summary>
/// <param name="Deletion">The wipe, for people.</param>
/// <param name="Keys">A name has one character for each byte.</param>
/// <param name="Wipes">The later wipes of a part of these keys, such as the sessions of one user.</param>
internal sealed record LaterChanges(string Deletion, IReadOnlyDictionary<(int Database, string Key), LaterKey> Keys, WipeSet Wipes)
{
    /// <returns>Null: no client has touched the key.</returns>
    public LaterKey? Of(int database, ReadOnlySpan<byte> key) => Wipes.Deletes(database, key) ? new LaterKey(Lifetime.Deleted, HasOtherWrite: false)
        : Keys.Count > 0 && Keys.TryGetValue((database, Encoding.Latin1.GetString(key)), out var known) ? known : null;
}

/// <summary>The writes to one key after a wipe.</summary>
/// <param name="Lifetime">Null: they leave the old value's TTL as it was.</param>
/// <param name="HasOtherWrite">One of them, such as an HDEL, would have changed the old value, and a restore does not repeat it.</param>
internal readonly record struct LaterKey(Lifetime? Lifetime, bool HasOtherWrite)
{
    /// <summary>The wall time of the latest write in <see cref="Lifetime"/>.</summary>
    public long TimedAtMs { get; init; }

    /// <summary>How often a RESTORE or a rename has put the key back.</summary>
    public int Returns { get; init; }

    /// <summary>If it has returned although a client had deleted it: the revision of that return, or of a later change of only its TTL. Otherwise 0.</summary>
    public long RevivedRevision { get; init; }

    /// <summary>The wall time of its last return.</summary>
    public long ReturnedAtMs { get; init; }

    /// <summary>A client has written the key since its return.</summary>
    public bool IsUsedAgain { get; init; }
}
