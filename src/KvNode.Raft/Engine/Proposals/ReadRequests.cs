using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Gets a read index for this node's linearizable reads. A read must see every write that was acknowledged before it came, and only a leader
/// that a majority still follows can say how far those reach. Each question costs a round trip, so one round asks for all reads that wait: a
/// thousand GETs that arrive during one round share the next. Questions and answers get lost and leaders change, and without a retry these reads
/// would wait for ever.
/// </summary>
/// <remarks>Within a turn. The reads themselves stand in <see cref="PendingProposals"/>, in their order among the writes.</remarks>
internal sealed class ReadRequests(DriverOptions options, RaftCore core, TurnTime time, PendingProposals pending, CatchUp catchUp, ApplyScheduler applier)
{
    private ulong _lastRound;
    private long _lastRoundAt;
    private int _roundsInFlight;
    private bool _isRoundWanted;

    // No round begins until the next tick, or until something changes about the leader.
    private bool _isPaused;

    /// <param name="since">From then on the read counts as waiting.</param>
    /// <param name="refusal">Why this node takes no proposal now; null if it does.</param>
    public void Add(Proposal proposal, long since, ProposalOutcome? refusal)
    {
        var read = new PendingRead { Proposal = proposal, Since = since };

        // A full disk is no reason not to read.
        var isRedirected = refusal is { Status: ProposalStatus.NotLeader } && core.Leader != 0;
        if (refusal is { Status: not ProposalStatus.Dropped } outcome && !(isRedirected && proposal is BarrierProposal { IsOptional: true }))
        {
            read.Fail(outcome);
        }

        pending.Add(read);
        _isRoundWanted = true;
        if (read.Progress == ReadProgress.Failed)
        {
            applier.AnswerSoon();
        }
    }

    /// <summary>A node that catches up learns its next goal from a round, also when no read waits.</summary>
    public void AskForGoal() => _isRoundWanted |= catchUp.WantsGoal && _roundsInFlight == 0;

    /// <summary>In each turn: begins a round, if one is wanted and the window has room.</summary>
    public void StartRound()
    {
        if (!_isRoundWanted || _isPaused || core.Leader == 0 || !options.ReadRounds.HasRoom(core, _roundsInFlight, time.Now - _lastRoundAt))
        {
            return;
        }

        _isRoundWanted = false;
        var round = new Round { Number = ++_lastRound };
        pending.VisitReads(new Ref<Round>(ref round), static (context, ref read) =>
        {
            context.Value.Take(ref read);
            return true;
        });
        if (!round.HasReads && !catchUp.WantsGoal)
        {
            return;
        }

        _roundsInFlight++;
        _lastRoundAt = time.Now;
        if (!core.ReadIndex(round.Number, trustsLease: !round.NeedsQuorum))
        {
            OnAnswer(new ReadState(round.Number, 0, Ok: false));
        }
    }

    public void OnAnswer(in ReadState answer)
    {
        _roundsInFlight = Math.Max(0, _roundsInFlight - 1);
        // A node that does not lead any more refuses at once, and a learner goes on taking it for the leader for as long as an
        // election may take: asked again at once, the two would do nothing else.
        _isPaused |= !answer.Ok;
        _isRoundWanted |= !answer.Ok;
        pending.VisitReads(answer, static (answer, ref read) =>
        {
            if (read.IsAnsweredBy(answer.Context))
            {
                if (answer.Ok)
                {
                    read.Confirm(answer.Index);
                    read.Proposal.OnStep(ProposalStep.Confirmed);
                }
                else
                {
                    read.AskAgain();
                }
            }

            return true;
        });
        if (answer.Ok)
        {
            catchUp.Hear(answer.Index, time.Now);
            applier.AnswerSoon();
        }
    }

    /// <summary>At each tick: a question or its answer may have been lost on the way.</summary>
    public void Retry()
    {
        _isPaused = false;
        if (_roundsInFlight > 0 && time.Now - _lastRoundAt > options.ElectionTimeout.TotalNanoseconds / 2)
        {
            _roundsInFlight = 0;
            AskAllAgain();
        }
    }

    /// <summary>The leader has changed. Its read index may name an entry that is lost with it, and an idle cluster would never get that far.</summary>
    public void ForgetUncommittedIndexes() => pending.VisitReads(core.Commit, static (commit, ref read) =>
    {
        if (read.Progress == ReadProgress.Confirmed && read.Index > commit)
        {
            read.AskAgain();
        }

        return true;
    });

    public void AskAllAgain()
    {
        _isPaused = false;
        _isRoundWanted = true;
        pending.VisitReads(0, static (_, ref read) =>
        {
            if (read.Progress == ReadProgress.Asked)
            {
                read.AskAgain();
            }

            return true;
        });
    }

    private struct Round
    {
        public ulong Number;
        public bool HasReads;
        public bool NeedsQuorum;

        public void Take(ref PendingRead read)
        {
            if (read.Progress == ReadProgress.Waiting)
            {
                read.Ask(Number);
                HasReads = true;
            }

            // The answer also stands for the reads of earlier rounds.
            NeedsQuorum |= read is { Progress: ReadProgress.Asked, Proposal: BarrierProposal { NeedsQuorum: true } };
        }
    }
}
