using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Finds members that have gone back in time, which no start can see for itself: a restored volume may have the very inode of the lost one. A member sends
/// a <see cref="Greeting"/> on each new connection, before each message of an election, and when it begins to lead. The receiver can learn two things.
/// If it has had entries that its log lacks, it has lost promises, and stops taking part until it has a <see cref="VoteFloor"/>. If the sender is of another
/// history, the receiver drops that member's messages, so that it can neither win a vote nor disturb a leader.
/// </summary>
/// <remarks>Raft thread. It has no clock and no I/O, so the simulation runs it too.</remarks>
internal sealed class HistoryCheck(RaftCore core, HeldEntries held, HistoryHost host)
{
    // The peers whose logs do not fit this node's, as of their last greetings.
    private readonly Dictionary<ulong, Mismatch> _mismatches = [];

    // Since when, and until when, such a peer has sent a leader's messages while this node had no leader.
    private (ulong Peer, long First, long Last) _otherLeader;

    private enum Mismatch
    {
        /// <summary>See <see cref="LogHistory.Contradicts"/>. The peer can follow a leader, and cannot be one.</summary>
        Tail,

        /// <summary>See <see cref="LogHistory.IsForkOf"/>.</summary>
        Fork,
    }

    /// <summary>The receiver must know the sender's log before it acts on this message.</summary>
    public static bool NeedsGreeting(in Message message) =>
        message.Type is MessageType.PreVote or MessageType.PreVoteResponse or MessageType.Vote or MessageType.VoteResponse;

    public Greeting GreetingFor(ulong peer) => new(held.Update(core).Of(peer), LogHistory.Of(core, host.AppliedNames()));

    public void OnGreeting(ulong peer, Greeting greeting)
    {
        var wasFork = _mismatches.Remove(peer, out var last) && last == Mismatch.Fork;
        var mismatch = Compare(greeting.History);
        if (mismatch is { } found)
        {
            _mismatches.Add(peer, found);
        }

        if (mismatch != Mismatch.Fork)
        {
            // The knowledge of another history says nothing about this one.
            CheckHeld(peer, greeting.Held);
        }
        else if (!wasFork)
        {
            host.Forked(peer);
        }
    }

    /// <param name="now">On the clock of <see cref="HistoryHost.Patience"/>.</param>
    /// <returns>False: the core must not see the message.</returns>
    /// <exception cref="LogCorruptException">A majority follows a leader of another history.</exception>
    public bool Accepts(in Message message, long now)
    {
        if (_mismatches.Count > 0 && _mismatches.TryGetValue(message.From, out var mismatch) && MustDrop(message, mismatch))
        {
            WatchLeader(message, now);
            return false;
        }

        // A heartbeat can tell of later entries than the leader's last greeting.
        if (message.Type == MessageType.Heartbeat && message.Term >= core.Term && !CommitOffer.IsIn(message))
        {
            CheckHeld(message.From, Heartbeat.Of(message).Commit);
        }

        return core.IsSeated;
    }

    private static bool IsOfLeader(in Message message) => message.Type is MessageType.Append or MessageType.Heartbeat;

    private Mismatch? Compare(LogHistory theirs)
    {
        var own = LogHistory.Of(core, host.AppliedNames());
        if (host.MayLoseTail)
        {
            // A power cut can take committed entries from a majority here. The core deals with that, and no term is used twice for it.
            return own.NamesDifferFrom(theirs) ? Mismatch.Fork : null;
        }

        if (own.IsForkOf(theirs))
        {
            return Mismatch.Fork;
        }

        return theirs.Contradicts(own) ? Mismatch.Tail : null;
    }

    /// <summary>A deposed leader must hear of the newer term, so its messages pass.</summary>
    private bool MustDrop(in Message message, Mismatch mismatch)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.VotesForForks) && !IsOfLeader(message))
        {
            return false;
        }
#endif
        return mismatch == Mismatch.Fork || message.Type is MessageType.PreVote or MessageType.Vote || (IsOfLeader(message) && message.Term >= core.Term);
    }

    /// <summary>An only voter has nobody who could give it a floor. Its learners find the fork, and end.</summary>
    private void CheckHeld(ulong peer, ulong index)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.TrustsOwnDirectory))
        {
            return;
        }
#endif
        if (index > core.PromisedIndex && core.IsSeated && !host.MayLoseTail && !core.Membership.IsOnlyVoter(core.NodeId))
        {
            core.LeaveSeat();
            host.RolledBack(peer, index);
        }
    }

    /// <summary>A leader steps down within an election timeout unless a majority answers it. So one that lasts has shown that this node is in the minority.
    /// A single message shows nothing, because a frozen leader of the lost history may wake up.</summary>
    private void WatchLeader(in Message message, long now)
    {
        if (!IsOfLeader(message))
        {
            return;
        }

        var goesOn = core.Leader == 0 && _otherLeader.Peer == message.From && now - _otherLeader.Last < host.Patience;
        _otherLeader = (message.From, goesOn ? _otherLeader.First : now, now);
        if (now - _otherLeader.First >= host.Patience)
        {
            throw host.Errors.Forked($"the leader {message.From:x16} has other entries than this node, whose log ends at entry {core.Log.Last.Index}");
        }
    }
}

/// <summary>The surroundings of a <see cref="HistoryCheck"/>. Raft thread; no call may block.</summary>
internal sealed record HistoryHost
{
    public Func<IReadOnlyList<TermName>> AppliedNames { get; init; } = static () => [];

    /// <inheritdoc cref="CoreOptions.MayLoseTail"/>
    public bool MayLoseTail { get; init; }

    public HistoryErrors Errors { get; init; } = new();

    /// <summary>Several election timeouts.</summary>
    public required long Patience { get; init; }

    /// <summary>The core has left its seat, because this member says that the node had the entry with this index.</summary>
    public required Action<ulong, ulong> RolledBack { get; init; }

    /// <summary>This member is of another history.</summary>
    public Action<ulong> Forked { get; init; } = static _ => { };
}
