using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Shards.Records;

/// <summary>The feature that moves slots, as the records need it.</summary>
internal interface IMoves
{
    /// <summary>The commands that other shards send for a move.</summary>
    ShardCommand[] ShardCommands { get; }

    /// <summary>The foreign slots that may still have keys here.</summary>
    SlotSet Hidden { get; }

    /// <inheritdoc cref="IOtherShards.LeavingSlots"/>
    SlotSet? Leaving { get; }

    /// <inheritdoc cref="ShardStanding.SealEpoch"/>
    ulong SealEpoch { get; }

    /// <summary>This shard has a job, an import, or leftover keys to delete.</summary>
    bool IsBusy(KeyspaceView view);

    /// <summary>Closes each attempt that this shard may have begun at the other one before it was recovered or restored.</summary>
    /// <exception cref="IOException">The other shard has not confirmed it.</exception>
    Task DropAllAsync(ShardConnection other, CancellationToken cancellation);

    /// <summary>The slots have become foreign without a move, and their keys must go. The apply thread's.</summary>
    void Trim(WriteView view, SlotSet slots);

    /// <summary>The shard has been suspended. Its moves end, and it claims its sealed slots again. The apply thread's.</summary>
    void Recover(WriteView view);

    /// <summary>The shard is about to leave the others. Its moves end, and a later import deletes the keys that it hides from now on. The apply thread's.</summary>
    void Leave(WriteView view);
}
