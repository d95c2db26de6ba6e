namespace KvNode.Raft.Wal;

/// <summary>The entries that the state machine holds durably. A start need not read their segments. The default is none.</summary>
/// <param name="Installed">The index of the last snapshot that the machine took over. No snapshot marker has a higher one.</param>
/// <param name="Durable">The index of its last entry.</param>
internal readonly record struct StoredEntries(ulong Installed, ulong Durable)
{
    /// <summary>The inspection takes the log as if the segments before this one were retired. See <see cref="CoveredDamage"/>.</summary>
    public ulong FirstSegment { get; init; }

    public static StoredEntries Of(IReplicatedStateMachine machine) => new(machine.InstalledAt.Index, machine.Durable.Index);

    /// <summary>Whether the segment between these states has only stored entries, all of one term, and neither a truncation nor a snapshot marker.</summary>
    /// <remarks>A log that ends with an entry of the current term is a prefix of the leader's, so only a later term can cut it.
    /// A snapshot marker is not below the commit index.</remarks>
    public bool Cover(in LogState before, in LogState after)
    {
        var isOneTerm = before.Last.Term == after.Last.Term && before.Last.Term == after.HardState.Term;
        return isOneTerm && Installed < before.Commit && before.Last.Index < after.Last.Index && after.Last.Index < Durable;
    }
}
