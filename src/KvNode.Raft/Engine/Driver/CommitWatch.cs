using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Notices a cluster that has a leader, and yet commits nothing. With one follower down and the disk of the other full, that one still answers
/// heartbeats. So the leader stays and can confirm reads, but its entries never reach a majority. Without this watch their writes would get
/// no answer, and neither would the reads behind them. A follower of such a leader is in the same position, so every node watches.
/// </summary>
/// <remarks>Raft thread, except for <see cref="Stall"/>.</remarks>
/// <param name="pending">Gets the first sign, <see cref="PendingProposals.IsCommitLate"/>.</param>
internal sealed class CommitWatch(DriverOptions options, PendingProposals pending)
{
    private readonly TimeSpan _lateAfter = options.ElectionTimeout / 4;

    // A short --leader-wait asks for quick errors during an election, and not for errors from a commit that takes its usual time.
    private readonly TimeSpan _stalledAfter = options.LeaderWait > options.ElectionTimeout ? options.LeaderWait : options.ElectionTimeout;

    private (ulong Term, ulong Commit) _seen;

    // The commit index has stood still since these times: while the log had later entries, and while some voter's disk had them.
    private long _loggedSince;
    private long _storedSince;
    private volatile string? _stall;

    /// <summary>Why the node takes no writes: a voter has stored entries, and no majority has followed for <c>--leader-wait</c>. Null: that is not so.</summary>
    /// <remarks>The time begins with the first disk. So writes still succeed where all disks are slow, or stall together.</remarks>
    public string? Stall => _stall;

    /// <param name="peers">Empty at a follower.</param>
    /// <param name="heardCommit">A follower that has heard of a later commit only lags: see <see cref="LagWatch"/>.</param>
    /// <param name="isAlone">A cluster of one waits for nobody.</param>
    public void Tick(RaftCore core, IReadOnlyList<PeerView> peers, ulong heardCommit, bool isAlone, long now)
    {
        var commit = Math.Max(core.Commit, heardCommit);
        var beginsAnew = _seen != (core.Term, commit) || core.Leader == 0 || isAlone;
        _seen = (core.Term, commit);
        if (beginsAnew || core.Log.Last.Index <= commit)
        {
            _loggedSince = now;
        }

        if (beginsAnew || MostStored(core, peers) <= commit)
        {
            _storedSince = now;
        }

        pending.IsCommitLate = now - _loggedSince >= _lateAfter.TotalNanoseconds;
        if (now - _storedSince < _stalledAfter.TotalNanoseconds)
        {
            _stall = null;
        }
        else
        {
            _stall ??= $"no quorum has stored the latest entries for {(long)_stalledAfter.TotalMilliseconds} ms (voters are down, full or far behind)";
        }
    }

    private static ulong MostStored(RaftCore core, IReadOnlyList<PeerView> peers)
    {
        var stored = core.Durable;
        for (var i = 0; i < peers.Count; i++)
        {
            if (core.Membership.IsVoter(peers[i].Id))
            {
                stored = Math.Max(stored, peers[i].Match);
            }
        }

        return stored;
    }
}
