namespace KvNode.Raft.Core;

/// <summary>Terms, votes and who leads.</summary>
internal sealed partial class RaftCore
{
    /// <summary>How many election timeouts of patience a slow disk can earn its node: see <see cref="TickElection"/>.</summary>
    private const int PatienceMax = 30;

    /// <summary>Answers to this node's campaign in this term, its own among them.</summary>
    private readonly List<(ulong Voter, bool Granted)> _votes = [];

    /// <summary>Answers to its question about the next term.</summary>
    private readonly List<(ulong Voter, bool Granted)> _preVotes = [];

    /// <summary>Since the leader was last heard (as leader: since a transfer began). Below 0:
    /// patience with slow disks.</summary>
    private int _electionElapsed;
    private int _electionTimeout;
    private int _heartbeatElapsed;

    /// <summary>As <see cref="_electionElapsed"/>, but not reset by campaigns: what leases rely on. Stops at the base.</summary>
    private int _ticksSinceLeader;

    /// <summary>Ticks for which this node does not campaign, after <see cref="Resign"/>.</summary>
    private int _abstention;

    /// <summary>Persist that makes this candidate's vote for itself durable; ulong.MaxValue while not handed out.</summary>
    private ulong _ownVoteSequence;

    private VoteFloor _floor;

    /// <summary>False: this process may run on a copy of the member's directory, or has lost promises. So it does not campaign.</summary>
    public bool IsSeated { get; private set; } = true;

    /// <summary>A leader was heard of within the base timeout: no vote for others. Only who follows one; a candidate has
    /// given it up. With leases nobody gives up a leader that he heard so recently.</summary>
    private bool HearsLeader => (Leader != 0 && _electionElapsed < _options.ElectionTicks) || MustHonorLease;

    /// <summary>A leader may count on this node to make no other one for a while.</summary>
    private bool MustHonorLease =>
        LeasesAreOn
        && !_isLeaseWaived
        && _ticksSinceLeader < _options.ElectionTicks
        && !Membership.IsOnlyVoter(NodeId);

    /// <summary>May become leader: a voter, and not in the middle of taking over a snapshot.</summary>
    private bool IsPromotable => Membership.IsVoter(NodeId) && !IsRestoring;

    /// <summary>Starts an election now, as if the timeout had passed.</summary>
    public void Campaign()
    {
        if (MayCampaign() && !MustHonorLease)
        {
            BecomePreCandidate();
        }
    }

    /// <summary>Says whether this process may act as its member, and which promises another process may have made as that member.</summary>
    public void SetSeated(bool isSeated, VoteFloor floor)
    {
        if (floor != _floor)
        {
            // A leader may hold a lease by the other process's answers.
            _ticksSinceLeader = 0;
        }

        IsSeated = isSeated;
        _floor = floor;
        if (floor.Term > Term || (!isSeated && Role != CoreRole.Follower))
        {
            BecomeFollower(Math.Max(Term, floor.Term), 0);
        }
    }

    public void LeaveSeat() => SetSeated(false, _floor);

    /// <summary>Steps down without a successor, for a leader that cannot write. Does not campaign for two election timeouts.</summary>
    public void Resign()
    {
        _abstention = 2 * _options.ElectionTicks;
        if (Role != CoreRole.Follower)
        {
            BecomeFollower(Term, 0);
        }
    }

    /// <summary>A follower acts as if it did not know the leader, until it hears of it again. Nothing with leases, which
    /// rest on its memory.</summary>
    public void ForgetLeader()
    {
        if (Role == CoreRole.Follower && !LeasesAreOn)
        {
            SetLeader(0);
        }
    }

    /// <summary>Terms and votes are synced before they are told, and an election must end on slow disks, too. So a node does not
    /// campaign while its own term or vote is on the way to the disk. It then waits twice as long again, for the others have to
    /// write as much, perhaps behind a write under way.</summary>
    private void TickElection()
    {
        if (Leader == 0 && !IsHardStateDurable)
        {
            _electionElapsed = Math.Max(_electionElapsed - 2, -PatienceMax * _options.ElectionTicks);
            return;
        }

        _electionElapsed = Math.Min(_electionElapsed + 1, _electionTimeout);
        TickSuccession();
        if (_electionElapsed < _electionTimeout || TryDefer())
        {
            return;
        }

        if (IsPromotable)
        {
            _electionElapsed = 0;
            Campaign();
        }

        if (Role == CoreRole.Follower)
        {
            // A node that may not campaign cannot start an election. It still clears the leader, so that waiting
            // requests fail and other candidates get its vote.
            SetLeader(0);
        }
    }

    private bool MayCampaign() =>
        Role != CoreRole.Leader && IsPromotable && _abstention == 0 && !HasUnappliedChange() && !(_waitsForFirstVoters && Term == 1)
        && IsSeated && _floor.Allows(Term + 1, Log.Last);

    /// <summary>A committed change that is not applied yet decides who votes: campaigning by the old one could give two
    /// leaders.</summary>
    private bool HasUnappliedChange()
    {
        for (var index = Applied + 1; index <= Commit; index++)
        {
            if (Log.At(index).Kind == EntryKind.Configuration)
            {
                return true;
            }
        }

        return false;
    }

    private void StepVoteRequest(in Message message)
    {
        var isPreVote = message.Type == MessageType.PreVote;
        // This node may have come to the candidate's term by another way, right after it answered the leader of an older one.
        var isFree = (message.Force || !MustHonorLease)
            && (Vote == message.From || (Vote == 0 && Leader == 0) || (isPreVote && message.Term > Term));
        var isUpToDate = VoteFloor.IsAtLeast(message.Entry, Log.Last);
        var granted = isFree && isUpToDate && _floor.Allows(message.Term, message.Entry) && !(isPreVote && WinsTie(message));
#if PLANTED_BUGS
        granted |= isFree && Planted.Is(Bug.VotesForOldLogs);
#endif
        if (granted && isPreVote)
        {
            YieldTurn();
        }
        else if (granted)
        {
            _electionElapsed = 0;
            _succession.End();
            SetHardState(Term, message.From);
        }

        if (!granted)
        {
            if (isPreVote && !isUpToDate && Role == CoreRole.Follower && !HearsLeader && Membership.VoterSpan.Length == 3)
            {
                // The leader is gone, and only this node has all of its log: why wait for the own timeout?
                _electionElapsed = _electionTimeout;
            }

            RefuseVote(message);
            return;
        }

        SendAfterPersist(new Message
        {
            Type = isPreVote ? MessageType.PreVoteResponse : MessageType.VoteResponse,
            To = message.From,
            Term = message.Term,
        });
    }

    /// <summary>
    /// A refusal tells what is committed. The asker may have all of that without knowing, a change of the configuration among
    /// it, and wait for ever for the vote of a member that left with a longer log.
    /// </summary>
    private void RefuseVote(in Message request)
    {
        Invariant.Check(Log.TryTerm(Commit, out var term));
        SendAfterPersist(new Message
        {
            Type = request.Type == MessageType.PreVote ? MessageType.PreVoteResponse : MessageType.VoteResponse,
            To = request.From,
            Reject = true,
            Entry = new EntryId(term, Commit),
        });
    }

    private void LearnCommit(EntryId committed)
    {
        if (committed.Index <= Commit || !Log.Matches(committed))
        {
            return;
        }

        Commit = committed.Index;
        if (Role != CoreRole.Follower && HasUnappliedChange())
        {
            BecomeFollower(Term, 0);
        }
    }

    private void StepVoteResponse(in Message message)
    {
        var isPreVote = message.Type == MessageType.PreVoteResponse;
        if (message.Reject && Role != CoreRole.Leader)
        {
            LearnCommit(message.Entry);
        }

        // A slow voter's answer counts for as long as the term is the same, also when this node already asks about the next one.
        if (!isPreVote && (Role == CoreRole.Candidate || (Role == CoreRole.PreCandidate && _votes.Count > 0)))
        {
            RecordVote(message.From, !message.Reject);
        }

        // Not a grant of an earlier round of pre-votes, or one that was never asked for.
        if (isPreVote && Role == CoreRole.PreCandidate && (message.Reject || message.Term == Term + 1))
        {
            RecordPreVote(message.From, !message.Reject);
        }
    }

    private void StepTimeoutNow(in Message message)
    {
        if (Role != CoreRole.Follower || !MayCampaign())
        {
            return;
        }

        BecomeCandidate(force: true);
        if (message.Force)
        {
            _placement.Pin(Term);
        }
    }

    private void BecomeFollower(ulong term, ulong leader)
    {
        Reset(term, CoreRole.Follower);
        SetLeader(leader);
    }

    private void BecomePreCandidate()
    {
        Reset(Term, CoreRole.PreCandidate);
        RequestVotes(MessageType.PreVote, Term + 1, force: false);
        // Binds nobody, so it need not be durable.
        RecordPreVote(NodeId, granted: true);
    }

    /// <param name="force">In a transfer: a live leader does not hold the voters back.</param>
    private void BecomeCandidate(bool force)
    {
        Reset(Term + 1, CoreRole.Candidate);
        SetHardState(Term, NodeId);
        _ownVoteSequence = ulong.MaxValue;
        RequestVotes(MessageType.Vote, Term, force);
    }

    private void BecomeLeader()
    {
        Invariant.Check(Role is CoreRole.Candidate or CoreRole.PreCandidate);
        Invariant.Check(Vote == NodeId);
        Reset(Term, CoreRole.Leader);
        SetLeader(NodeId);
        StartLeading();
    }

    /// <summary>Every change of role or term begins with this.</summary>
    private void Reset(ulong term, CoreRole role)
    {
        Invariant.Check(term >= Term);
        if (Role == CoreRole.Leader)
        {
            StopLeading();
        }

        if (term != Term)
        {
            SetHardState(term, 0);
            ForgetAcks();
            _succession.End();
        }

        Role = role;
        SetLeader(0);
        _preVotes.Clear();
        if (role != CoreRole.PreCandidate)
        {
            _votes.Clear();
        }

        _electionElapsed = 0;
        _heartbeatElapsed = 0;
        DrawTimeout();
    }

    private void SetHardState(ulong term, ulong vote)
    {
        Invariant.Check(term > Term || (term == Term && (Vote == 0 || Vote == vote)));
        _isHardStateNew |= term != Term || vote != Vote;
        Term = term;
        Vote = vote;
    }

    private void SetLeader(ulong leader)
    {
        if (Leader == leader)
        {
            return;
        }

        Leader = leader;
        FailForwardedReads();
    }

    private void DrawTimeout() => _electionTimeout = _options.ElectionTicks + _random.Next(_options.ElectionTicks);

    private void RequestVotes(MessageType type, ulong term, bool force)
    {
        foreach (var id in Membership.Voters)
        {
            RequestVote(type, term, id, force);
        }

        foreach (var id in Membership.Outgoing)
        {
            if (!Membership.VoterSpan.Contains(id))
            {
                RequestVote(type, term, id, force);
            }
        }
    }

    private void RequestVote(MessageType type, ulong term, ulong voter, bool force)
    {
        if (voter == NodeId)
        {
            return;
        }

        var request = new Message { Type = type, To = voter, Term = term, Entry = Log.Last, Force = force };
        if (type == MessageType.Vote)
        {
            SendAfterPersist(request);
        }
        else
        {
            Send(request);
        }
    }

    /// <summary>This candidate's vote for itself is on disk.</summary>
    private void CountOwnVote()
    {
        if (Role == CoreRole.Candidate && _completed >= _ownVoteSequence)
        {
            RecordVote(NodeId, granted: true);
        }
    }

    private void RecordVote(ulong voter, bool granted)
    {
        var result = Record(_votes, voter, granted);
        if (result == VoteResult.Won)
        {
            BecomeLeader();
        }
        else if (result == VoteResult.Lost && Role == CoreRole.Candidate)
        {
            BecomeFollower(Term, 0);
        }
    }

    private void RecordPreVote(ulong voter, bool granted)
    {
        var result = Record(_preVotes, voter, granted);
        if (result == VoteResult.Won)
        {
            BecomeCandidate(force: false);
        }
        else if (result == VoteResult.Lost)
        {
            BecomeFollower(Term, 0);
        }
    }

    /// <returns>The result of all answers so far; a second answer of the same voter does not count.</returns>
    private VoteResult Record(List<(ulong Voter, bool Granted)> answers, ulong voter, bool granted)
    {
        foreach (var (known, _) in answers)
        {
            if (known == voter)
            {
                return VoteResult.Pending;
            }
        }

        answers.Add((voter, granted));
        return Quorum.Both(Tally(answers, Membership.VoterSpan), Tally(answers, Membership.OutgoingSpan));
    }

    private static VoteResult Tally(List<(ulong Voter, bool Granted)> answers, ReadOnlySpan<ulong> voters)
    {
        var granted = 0;
        var refused = 0;
        foreach (var (voter, isGranted) in answers)
        {
            if (voters.Contains(voter))
            {
                granted += isGranted ? 1 : 0;
                refused += isGranted ? 0 : 1;
            }
        }

        return Quorum.Vote(voters.Length, granted, refused);
    }
}
