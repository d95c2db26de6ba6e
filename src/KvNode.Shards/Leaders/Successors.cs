using KvNode.Raft;

namespace KvNode.Shards.Leaders;

/// <summary>The members to which this node may give its lead for the sake of an even spread. One thread at a time.</summary>
internal sealed class Successors
{
    /// <summary>A member must have kept up for so long under this leader. So a new leader stays at least as long.</summary>
    public const int SteadyMilliseconds = 3_000;

    /// <summary>A leader that a client has chosen stays so long.</summary>
    public const int ChosenMilliseconds = 600_000;

    private readonly HandoverBackoff _backoff = new(relapseMs: 60_000);
    private Dictionary<ulong, long> _steadySinceMs = [];
    private ulong _term;
    private ulong _commitIndex;
    private (ulong Term, long UntilMs) _chosen;

    /// <summary>About once a second. A member keeps up if it has all that was committed at the last call.</summary>
    public void Observe(NodeStatus status, long nowMs)
    {
        var before = status.Term == _term ? _steadySinceMs : [];
        _steadySinceMs = status.Members.Where(member => MayLead(member, status) && member.Match >= _commitIndex)
            .ToDictionary(static member => member.Id, member => before.GetValueOrDefault(member.Id, nowMs));
        (_term, _commitIndex) = (status.Term, status.CommitIndex);
    }

    public RaftMember[] At(NodeStatus status, long nowMs) => status.Term != _term || (_chosen.Term == status.Term && nowMs < _chosen.UntilMs) ? [] :
    [
        .. status.Members.Where(member => MayLead(member, status) && nowMs - _steadySinceMs.GetValueOrDefault(member.Id, nowMs) >= SteadyMilliseconds
            && !_backoff.IsPaused(member.Id, nowMs)),
    ];

    /// <summary>A client has made this node the leader of this term.</summary>
    public void NoteChosen(ulong term, long nowMs) => _chosen = (term, nowMs + ChosenMilliseconds);

    public void NoteTransfer(ulong member, long nowMs) => _backoff.NoteTransfer(member, nowMs);

    private static bool MayLead(RaftMember member, NodeStatus status) =>
        status.Role == RaftRole.Leader && member is { Voter: true, Role: RaftRole.Follower, ShouldNotLead: false } && member.Id != status.NodeId;
}
