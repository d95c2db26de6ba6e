using KvNode.Raft;
using KvNode.Server.Admin;

namespace KvNode.Server.Health;

/// <summary>Records a member that stops answering as an event, and ends that event when the member answers again.</summary>
/// <remarks>The leader records it, so that a cluster has one event for one loss. But the loss of a majority leaves no leader, and that loss matters most.
/// So a node that has been without a leader for a while records the members that it has lost. That node may be the one that is cut off, so its
/// events name it as the observer. One thread at a time.</remarks>
/// <param name="answers">Whether a member has answered its last probe. Null: its first one is under way.</param>
internal sealed class LossWatch(ClusterEvents events, Func<ulong, bool?> answers)
{
    private readonly Dictionary<ulong, Contact> _contacts = [];
    private int _pollsWithoutLeader;

    /// <summary>Once a second.</summary>
    public void Poll(NodeStatus status, long nowMs)
    {
        _pollsWithoutLeader = status.LeaderId == 0 ? _pollsWithoutLeader + 1 : 0;
        foreach (var gone in _contacts.Keys.Except(status.Members.Select(static member => member.Id)).ToList())
        {
            _ = _contacts.Remove(gone);
        }

        foreach (var member in status.Members.Where(member => member.Id != status.NodeId && !status.IsRemoved))
        {
            var answer = answers(member.Id);
            if (answer == true)
            {
                _contacts[member.Id] = new Contact { HasAnswered = true };
                EndLosses(status, member.Id, nowMs);
            }
            else if (answer == false)
            {
                CountSilence(status, member, nowMs);
            }
        }
    }

    private void CountSilence(NodeStatus status, RaftMember member, long nowMs)
    {
        var contact = _contacts.GetValueOrDefault(member.Id);
        if (contact.SilentPolls++ == 0)
        {
            contact.SilentSinceMs = nowMs;
        }

        // When a whole cluster starts, the first node finds all others silent.
        var isLeader = status.Role == RaftRole.Leader;
        var isInCharge = isLeader || (_pollsWithoutLeader >= Limits.LostMemberSeconds && contact.HasAnswered);
        if (isInCharge && contact is { SilentPolls: >= Limits.LostMemberSeconds, IsRecorded: false })
        {
            contact.IsRecorded = true;
            if (!OpenLosses(member.Id).Any())
            {
                events.Add(new ClusterEvent(ClusterEventKind.Loss, contact.SilentSinceMs, member.Id, member.Address) { Observer = isLeader ? 0 : status.NodeId });
            }
        }

        _contacts[member.Id] = contact;
    }

    private void EndLosses(NodeStatus status, ulong member, long nowMs)
    {
        foreach (var loss in OpenLosses(member).Where(loss => status.Role == RaftRole.Leader || loss.Observer == status.NodeId))
        {
            events.Add(loss with { IsDone = true, SilentMs = Math.Max(0, nowMs - loss.UnixMs) });
        }
    }

    private IEnumerable<ClusterEvent> OpenLosses(ulong member) =>
        events.NewestFirst.Where(each => each is { Kind: ClusterEventKind.Loss, IsDone: false } && each.Member == member);

    /// <param name="HasAnswered">At any time since this node started.</param>
    /// <param name="IsRecorded">The present silence has its event. Newer events may have pushed that one out of the list.</param>
    private record struct Contact(bool HasAnswered, int SilentPolls, long SilentSinceMs, bool IsRecorded);
}
