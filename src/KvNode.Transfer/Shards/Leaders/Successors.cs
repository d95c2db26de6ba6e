using KvNode.Raft;

namespace KvNode.Transfer.Shards.Leaders;

/// <summary>The members to which this node may give its lead for the sake of an even spread. One thread at a time.</summary>
internal sealed class Successors
{
    /// <summary>A member must have kept up for so long under this leader. So a new leader stays at least as long.</summary>
    public const int SteadyMilliseconds = 3_000;

    /// <summary>A leader that a client has chosen stays so long.</summary>
    public const int ChosenMilliseconds = 600_000;

    /// <summary>The least time between two transfers to one member.</summary>
    public const int PauseMillisecondsMin = 15_000;

    public const int PauseMillisecondsMax = 3_600_000;

    // A transfer that is needed again so soon after the pause has not lasted: the member's disk or network may be too slow.
    private const int RelapseMilliseconds = 60_000;
    private const int PauseGrowth = 4;

    private readonly Dictionary<ulong, (long UntilMs, long LengthMs)> _pauses = [];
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
        foreach (var gone in _pauses.Keys.Except(status.Members.Select(static member => member.Id)).ToList())
        {
            _ = _pauses.Remove(gone);
        }
    }

    public RaftMember[] At(NodeStatus status, long nowMs) => status.Term != _term || (_chosen.Term == status.Term && nowMs < _chosen.UntilMs) ? [] :
    [
        .. status.Members.Where(member => MayLead(member, status) && nowMs - _steadySinceMs.GetValueOrDefault(member.Id, nowMs) >= SteadyMilliseconds
            && !(_pauses.TryGetValue(member.Id, out var pause) && nowMs < pause.UntilMs)),
    ];

    /// <summary>A client has made this node the leader of this term.</summary>
    public void NoteChosen(ulong term, long nowMs) => _chosen = (term, nowMs + ChosenMilliseconds);

    public void NoteTransfer(ulong member, long nowMs)
    {
        var isRelapse = _pauses.TryGetValue(member, out var last) && nowMs < last.UntilMs + RelapseMilliseconds;
        var length = isRelapse ? Math.Min(last.LengthMs * PauseGrowth, PauseMillisecondsMax) : PauseMillisecondsMin;
        _pauses[member] = (nowMs + length, length);
    }

    private static bool MayLead(RaftMember member, NodeStatus status) =>
        status.Role == RaftRole.Leader && member is { Voter: true, Role: RaftRole.Follower } && member.Id != status.NodeId;
}
