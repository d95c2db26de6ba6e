using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Commands.Projections;

/// <summary>Replicated state that is derived from some keys of one database: a search index or a feed. <see cref="ProjectionSet"/> calls it. Apply thread.</summary>
/// <remarks>It keeps nothing in memory from one step to the next, so a node that starts from a snapshot does the same. A step is one write,
/// script or transaction.</remarks>
internal interface IProjection
{
    /// <summary>Unique among all projections: the key of the owner's record in the system database.</summary>
    byte[] Name { get; }

    int Database { get; }

    /// <summary>It hears only of keys that begin with one of these. They never change.</summary>
    byte[][] Prefixes { get; }

    /// <summary>It has something to do at the end of this command or step. It calls <see cref="ProjectionSet.Wake"/> when that begins.</summary>
    bool IsPending { get; }

    /// <summary>One of its keys is about to be written.</summary>
    void Changing(WriteView view, ReadOnlySpan<byte> key);

    /// <inheritdoc cref="IKeyWatcher.Removing"/>
    void Removing(WriteView view, ReadOnlySpan<byte> key) => Changing(view, key);

    /// <inheritdoc cref="IKeyWatcher.Amending"/>
    void Amending(WriteView view, ReadOnlySpan<byte> key) => Changing(view, key);

    /// <inheritdoc cref="IKeyWatcher.ChangingMember"/>
    void ChangingMember(in MemberChange change)
    {
    }

    /// <summary>All keys of its database are about to go. Others may come in their place.</summary>
    /// <param name="isFlush">The command is FLUSHDB or FLUSHALL.</param>
    void Clearing(WriteView view, bool isFlush);

    /// <summary>Its database is about to get the keys of another one.</summary>
    void Swapping(WriteView view);

    /// <summary>The step has changed the slot table.</summary>
    void FollowSlots(WriteView view, SlotTable? before, SlotTable? after)
    {
    }

    /// <summary>A command has run. Its budget may still hold.</summary>
    void EndCommand(WriteView view)
    {
    }

    /// <summary>Nothing can take the step back any more.</summary>
    void EndStep(WriteView view, bool isEviction);

    /// <summary>The leader must log a <see cref="Step"/>. Any thread, but one at a time.</summary>
    bool NeedsStep(KeyspaceView view, long nowMs);

    /// <summary>Takes some keys that have expired, and goes on with its walk.</summary>
    void Step(scoped in WriteContext cx);
}
