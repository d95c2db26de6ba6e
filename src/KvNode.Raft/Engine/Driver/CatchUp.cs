namespace KvNode.Raft.Engine;

/// <summary>
/// Says whether a follower has caught up since its start. Until then it forwards no proposals: it could answer them only when it has applied
/// everything before them, and that may take minutes.
/// </summary>
/// <remarks>The leader goes on meanwhile. So the follower asks for its commit index as a read does, applies the log up to there, and asks again
/// until such a round is short. Raft thread, except for <see cref="IsLoading"/>.</remarks>
/// <param name="inform">Gets lines for the log.</param>
/// <param name="hasLostEntries">True: the log has told the operator of a damaged or restored directory, so it must also say when the node has recovered.</param>
internal sealed class CatchUp(DriverOptions options, Action<string> inform, Func<bool> hasLostEntries)
{
    // The pace of a round counts after so many entries, and after this part of the time that a proposal may wait.
    private const int PaceEntriesMin = 4;
    private const int PacesInWait = 10;

    private (ulong Index, long HeardAt)? _goal;

    // The first look of this round that found new entries applied. The time before it goes to the leader's probes, or to a snapshot.
    private (ulong Index, long At)? _paceFrom;
    private ulong? _lastApplied;
    private long _loadingFrom = long.MaxValue;
    private long _lastRoundNs = long.MaxValue;
    private bool _hasInformed;

    public bool IsDone { get; private set; }

    public bool WantsGoal => !IsDone && _goal is null;

    /// <summary>Catching up has taken longer than a proposal may wait, or its pace shows that it will. Any thread.</summary>
    public bool IsLoading(long now) => now >= Volatile.Read(ref _loadingFrom);

    public void Hear(ulong commit, long now) => _goal ??= (commit, now);

    /// <summary>After a power loss with weak durability, the next leader may have a shorter log.</summary>
    public void ForgetGoal() => (_goal, _paceFrom) = (null, null);

    /// <summary>In each turn with a leader, until it is done.</summary>
    public void Look(ulong applied, bool isLeader, long now)
    {
        IsDone = isLeader;
        if (_goal is { } goal && applied >= goal.Index)
        {
            ForgetGoal();
            IsDone |= IsShort(now - goal.HeardAt, now);
            _lastRoundNs = now - goal.HeardAt;
        }

        if (_goal is not null && applied > _lastApplied)
        {
            _paceFrom ??= (applied, now);
        }

        _lastApplied = applied;
        var patienceNs = IsHopeless(applied, now) ? 0 : (long)options.LeaderWait.TotalNanoseconds;
        Volatile.Write(ref _loadingFrom, IsDone ? long.MaxValue : Math.Min(_loadingFrom, now + patienceNs));
        if (IsLoading(now) && !_hasInformed)
        {
            _hasInformed = true;
            inform($"this node is at entry {applied}, behind its leader: clients get -LOADING while it catches up");
        }
        else if (IsDone && hasLostEntries())
        {
            inform($"this node has caught up at entry {applied}, and serves clients. It has recovered from its damaged or restored directory");
        }
        else if (IsDone && _hasInformed)
        {
            inform($"this node has caught up at entry {applied}, and serves clients");
        }
    }

    /// <summary>At its pace so far, the rest of the round takes more than twice as long as a proposal may wait. Clients are better off at another
    /// node at once. The margin is wide because entries differ in size.</summary>
    private bool IsHopeless(ulong applied, long now)
    {
        var waitNs = options.LeaderWait.TotalNanoseconds;
        if (_goal is not { } goal || _paceFrom is not { } from || applied < from.Index + PaceEntriesMin || now - from.At < waitNs / PacesInWait)
        {
            return false;
        }

        var entryNs = (double)(now - from.At) / (applied - from.Index);
        return (goal.Index - applied) * entryNs > 2 * waitNs;
    }

    /// <summary>A node that has sent its clients away takes them back when they need not wait, or when its lag does not shrink any more.</summary>
    private bool IsShort(long roundNs, long now)
    {
        var isBearable = roundNs < Math.Max(options.LeaderWait.TotalNanoseconds, options.ElectionTimeout.TotalNanoseconds);
        var isStillGaining = roundNs > options.ElectionTimeout.TotalNanoseconds / 2 && roundNs < _lastRoundNs;
        return isBearable && !(IsLoading(now) && isStillGaining);
    }
}
