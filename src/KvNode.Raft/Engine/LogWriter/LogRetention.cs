using KvNode.Raft.Core;
using KvNode.Raft.Transport;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>
/// Decides how much old log stays, in memory and on disk. This node needs an entry only until its state machine has made it durable, but a
/// member that is behind and the archive may need it for longer. A follower that was down for a minute, for example, catches up from the log
/// if the entries are still there, and else needs a copy of the whole state. Without a bound, a member that never returns would fill the disk.
/// </summary>
/// <remarks>Within a turn.</remarks>
internal sealed class LogRetention(
    DriverOptions options,
    RaftCore core,
    OwnCluster cluster,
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

    private ulong _activeSegment;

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

        if (log.ActiveSegment == _activeSegment && persist.Refusal is null)
        {
            return;
        }

        _activeSegment = log.ActiveSegment;
        Retire(slowest);
    }

    /// <summary>Gives up all log that the state machine has made durable, and that is archived.</summary>
    /// <param name="indexMax">Later entries stay.</param>
    /// <returns>The number of segments.</returns>
    public int RetireAll(ulong indexMax) => RetireThrough(Math.Min(indexMax, Math.Min(machine.Durable.Index, ReleasedIndex)));

    /// <summary>
    /// Gives up log that the state machine has made durable and, as a leader knows, all members have. A follower may lead next: it
    /// keeps as much for those that are behind, up to <see cref="DriverOptions.LogBytesMax"/> and the room that the disk has besides.
    /// Beyond that, log is kept for those who are on their way: by another <see cref="DriverOptions.LogBytesMax"/>, or as much as the
    /// state takes, for as long as what they need is there. Else one snapshot would follow the other while writes go on.
    /// </summary>
    private void Retire(ulong slowest)
    {
        var durable = machine.Durable.Index;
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
            slowest = beyond <= Math.Max(options.LogBytesMax, machine.StateBytes) ? SlowestOnItsWay() : ulong.MaxValue;
            _ = RetireThrough(Math.Min(unneeded, slowest), kept);
            var keptForArchive = Affordable(ArchiveSegments * log.Options.SegmentBytes);
            _ = RetireThrough(Math.Min(durable, slowest), Math.Max(kept, keptForArchive));
        }
    }

    /// <summary>Old log may take as much of the disk as is free besides, and nothing of a full one.</summary>
    private long Affordable(long bytes) => persist.Refusal is null ? Math.Min(bytes, log.Disk.FreeBytes) : 0;

    private ulong SlowestMatch()
    {
        var slowest = ulong.MaxValue;
        foreach (var peer in view.Peers)
        {
            slowest = Math.Min(slowest, peer.Match);
        }

        return slowest;
    }

    private ulong SlowestOnItsWay()
    {
        var slowest = snapshots.KeepAfter;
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
