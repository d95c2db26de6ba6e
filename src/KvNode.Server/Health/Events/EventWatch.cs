using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>Notes the events that this node sees itself: its own elections, compactions and repairs, and each change of the members.</summary>
/// <remarks>Any thread.</remarks>
/// <param name="asideFolders">The node's aside folders at its start. Each is an event until the operator deletes it.</param>
internal sealed class EventWatch(IConsensusEngine engine, ClusterEvents events, StoreHealth health, List<(long UnixMs, bool HasOnlyLog)> asideFolders)
{
    private readonly Lock _lock = new();
    private IReadOnlyList<RaftMember> _members = [];
    private bool _hasNotedRepair;
    private bool _hasCaughtUp;

    private static long NowMs => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    /// <summary>Once a second.</summary>
    public void Poll()
    {
        lock (_lock)
        {
            // A status from outside the lock could be older than the last one, and a new member would then seem to be removed.
            var status = engine.Status;
            NoteMembers(status);
            NoteRepair(status);
            NoteAsideFolders(status);
        }
    }

    /// <summary>Only the winner notes an election. A node that starts also hears of a leader, however long that one has led.</summary>
    public void OnLeaderChanged(LeaderChange change)
    {
        if (change.IsSelf)
        {
            events.Add(new ClusterEvent(ClusterEventKind.Election, NowMs, engine.Status.NodeId, change.LeaderAddress ?? "") { Term = change.Term });
        }

        // A member may join a new cluster before the first second is over.
        Poll();
    }

    public void OnCompactionChanged(CompactionStatus compaction)
    {
        if (compaction is { IsInProgress: false, LastOutcome: CompactionOutcome.Done })
        {
            events.Add(OwnEvent(ClusterEventKind.Compaction, NowMs, engine.Status) with { OldBytes = compaction.OldFileBytes, NewBytes = compaction.NewFileBytes });
        }
    }

    private static bool Has(IReadOnlyList<RaftMember> members, ulong id) => members.Any(member => member.Id == id);

    private static ClusterEvent OwnEvent(ClusterEventKind kind, long unixMs, NodeStatus status) =>
        new(kind, unixMs, status.NodeId, status.Members.FirstOrDefault(member => member.Id == status.NodeId).Address ?? "");

    private void NoteMembers(NodeStatus status)
    {
        var before = _members;
        _members = status.Members;

        // A node that starts or joins meets members that have been there for long.
        if (!Has(before, status.NodeId))
        {
            return;
        }

        foreach (var member in _members.Where(member => !Has(before, member.Id)))
        {
            events.Add(new ClusterEvent(ClusterEventKind.Join, NowMs, member.Id, member.Address));
        }

        foreach (var member in before.Where(member => !Has(_members, member.Id)))
        {
            events.Add(new ClusterEvent(ClusterEventKind.Removal, NowMs, member.Id, member.Address));
        }
    }

    /// <summary>Files are set aside only before a start. Their events are done when the node has caught up after it.</summary>
    private void NoteAsideFolders(NodeStatus status)
    {
        if (_hasCaughtUp || !Has(status.Members, status.NodeId))
        {
            return;
        }

        _hasCaughtUp = status is { LeaderId: not 0, Waiting: null, IsLagging: false };
        events.Add(asideFolders.Select(folder =>
            OwnEvent(folder.HasOnlyLog ? ClusterEventKind.Cut : ClusterEventKind.Aside, folder.UnixMs, status) with { IsDone = _hasCaughtUp }));
    }

    /// <summary>A repair begins and ends with a restart of the node, so one look after each start is enough.</summary>
    private void NoteRepair(NodeStatus status)
    {
        if (_hasNotedRepair || !Has(status.Members, status.NodeId))
        {
            return;
        }

        _hasNotedRepair = true;
        if (health.LastRepairMs > 0)
        {
            events.Add(OwnEvent(ClusterEventKind.Repair, health.LastRepairMs, status) with { IsDone = health.State != HealthState.Repairing });
        }
    }
}
