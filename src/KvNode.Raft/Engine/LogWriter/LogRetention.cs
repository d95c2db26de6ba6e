using KvNode.Raft.Core;
using KvNode.Raft.Transport;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>
/// Decides how much old log stays, in memory and on disk. This node needs an entry only until its state machine has made it durable, but a
/// member that is behind and the archive may need it for longer. A follower that was down for a minute, for example, catches up from the log
/// if the entries are still there, and else needs a copy of the whole state. Without a bound, a member that never returns would fill the disk.
/// </summary>
/// <remarks>
/// <para>On a nearly full disk the log must also leave room for its own next entries, or the node would refuse even deletions. A member that loses
/// its place in the log then needs a snapshot, for which its disk may have no room either. So the leader first lets its writes wait for that member.</para>
/// <para>Within a turn.</para>
/// </remarks>
internal sealed class LogRetention(
    DriverOptions options,
    RaftCore core,
    OwnCluster cluster,
    TurnTime time,
    DriverView view,
    WriteAheadLog log,
    EntryArena arena,
    PersistStage persist,
    IReplicatedStateMachine machine,
    IPeerTransport links,
    ISnapshotTransfers snapshots)
{
    // A log of fewer segments would lose one that is not archived each time that it begins a new one.
    private const int ArchiveSegments = 8;

    // The disk is short of room when the log takes more than so many times its free space.
    private const int LogPerFreeMax = 2;

    // The leader's unapplied entries take at most one of so many parts of the free space.
    private const int UnappliedParts = 8;

    private ulong _activeSegment;
    private long _freeBytes = long.MaxValue;
    private bool _isShortOfRoom;

    // Since then the leader has needed room that a slow member or its own applier will free; null: it has not.
    private long? _crowdedSince;
    private bool _waitsForRoom;

    /// <summary>The leader makes no further entry for now.</summary>
    public bool HoldsWrites => _waitsForRoom || IsAheadOfState;

    /// <summary>The log has begun a segment since the last <see cref="Trim"/>. Large writes can fill a small disk between two ticks.</summary>
    public bool HasRolled => log.ActiveSegment != _activeSegment;

    /// <summary>A follower takes no further entries while it has more unapplied ones. They take memory, and log that it cannot give up.</summary>
    public long UnappliedBytesMax => Math.Min(8 * options.CacheBytesMax, _freeBytes / 2);

    /// <summary>An entry stays in the log of each member until its state has flushed it. A state whose room is in free pages leaves the log little of the disk,
    /// so eight large writes in flight could fill it. They wait instead, and the state sets the pace.</summary>
    private bool IsAheadOfState => !cluster.IsAlone && core.Log.ExceedsAfter(core.Applied, Math.Max(_freeBytes / UnappliedParts, options.EntryBytesSoft));

    private ulong ReleasedIndex => options.ReleasedIndex?.Invoke() ?? ulong.MaxValue;

    /// <summary>Lets go of what nobody needs: memory, and whole segments on disk.</summary>
    public void Trim()
    {
        var safe = Math.Min(core.Applied, core.Durable);
        var slowest = SlowestMatch();
        Evict(core.Log.BytesInMemory > options.CacheBytesMax ? safe : Math.Min(safe, slowest));
        if (log.HasDamage)
        {
            // Neither a member nor the archive holds this part back: OldLog has the reasons.
            log.DropDamaged(Math.Min(machine.Durable.Index, core.Log.Releasable));
            CompactCore();
        }

        if (!HasRolled && !_isShortOfRoom && persist.Refusal is null)
        {
            return;
        }

        _activeSegment = log.ActiveSegment;
        _freeBytes = log.Disk.FreeBytes;
        _isShortOfRoom = log.Bytes / LogPerFreeMax > _freeBytes;
        var durable = machine.Durable.Index;
        HoldWritesIfCrowded(durable);
        Retire(slowest, durable);
    }

    /// <summary>Gives up all log that the state machine has made durable, and that is archived.</summary>
    /// <param name="indexMax">Later entries stay.</param>
    /// <returns>The number of segments.</returns>
    public int RetireAll(ulong indexMax) => RetireThrough(Math.Min(indexMax, Math.Min(machine.Durable.Index, ReleasedIndex)));

    /// <summary>The wait ends after half of <see cref="DriverOptions.LeaderWait"/>, so that no write fails for a member that hangs.</summary>
    private void HoldWritesIfCrowded(ulong durable)
    {
        var isCrowded = _isShortOfRoom && core.IsLeader && !cluster.IsAlone && (SlowestServed() < durable || core.Applied < core.Commit);
        _crowdedSince = isCrowded ? _crowdedSince ?? time.Now : null;
        _waitsForRoom = time.Now - _crowdedSince < options.LeaderWaitNs / 2;
    }

    /// <summary>
    /// Gives up log that the state machine has made durable and, as a leader knows, all members have. A follower may lead next: it
    /// keeps as much for those that are behind, up to <see cref="DriverOptions.LogBytesMax"/> and the room that the disk has besides.
    /// Beyond that, log is kept for those who are on their way: by another <see cref="DriverOptions.LogBytesMax"/>, or as much as the
    /// state takes, for as long as what they need is there and the disk has room. Else one snapshot would follow the other while writes go on.
    /// </summary>
    private void Retire(ulong slowest, ulong durable)
    {
#if PLANTED_BUGS
        durable = Planted.Is(Bug.CompactsWhatIsNotDurable) ? Math.Min(core.Applied, core.Durable) : durable;
#endif
        var unneeded = Math.Min(durable, ReleasedIndex);
        if (core.IsLeader || cluster.IsAlone)
        {
            _ = RetireThrough(Math.Min(unneeded, slowest));
        }

        var kept = Affordable(options.LogBytesMax);
        if (log.Bytes - kept is > 0 and var beyond)
        {
            slowest = beyond <= Math.Max(options.LogBytesMax, machine.StateBytes) ? SlowestAwaited() : ulong.MaxValue;
            _ = RetireThrough(Math.Min(unneeded, slowest), kept);
            var keptForArchive = Affordable(ArchiveSegments * log.Options.SegmentBytes);
            _ = RetireThrough(Math.Min(durable, slowest), Math.Max(kept, keptForArchive));
        }
    }

    /// <summary>Old log may take as much of the disk as is free besides, and nothing of a full one.</summary>
    private long Affordable(long bytes) => persist.Refusal is null ? Math.Min(bytes, _freeBytes) : 0;

    private ulong SlowestMatch()
    {
        var slowest = ulong.MaxValue;
        foreach (var peer in view.Peers)
        {
            slowest = Math.Min(slowest, peer.Match);
        }

        return slowest;
    }

    private ulong SlowestAwaited()
    {
        if (!_isShortOfRoom)
        {
            return Math.Min(snapshots.KeepAfter, SlowestServed());
        }

        return _waitsForRoom ? SlowestServed() : ulong.MaxValue;
    }

    /// <summary>Of the members that are connected, and get their entries from the log.</summary>
    private ulong SlowestServed()
    {
        var slowest = ulong.MaxValue;
        foreach (var peer in view.Peers)
        {
            var isServed = peer.State != PeerState.Snapshot && peer.Match + 1 >= log.FirstIndex;
            if (isServed && links.IsConnected(peer.Id))
            {
                slowest = Math.Min(slowest, peer.Match);
            }
        }

        return slowest;
    }

    private int RetireThrough(ulong index, long keptBytes = 0)
    {
        // The machine may be ahead of what this thread has been told.
        var count = log.Retire(Math.Min(index, core.Log.Releasable), keptBytes);
        CompactCore();
        return count;
    }

    private void CompactCore()
    {
        var gone = log.FirstIndex - 1;
        Evict(gone);
        core.Log.Compact(gone);
    }

    private void Evict(ulong through)
    {
        if (through >= core.Log.FirstInMemory)
        {
            core.Log.Evict(through);
            arena.Release(core.Log.FirstInMemory);
        }
    }
}
