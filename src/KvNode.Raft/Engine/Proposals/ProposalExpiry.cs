using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Ends the proposals that cannot be answered within <see cref="DriverOptions.LeaderWait"/>. There may be no leader, or no majority stores its
/// entries. Or this node cannot apply what the others agree on, because its disk is full or it waits for the whole state. Without an end, a
/// client of a node that is cut off would hang until the network heals. The answer must be honest: a write that some leader has received may
/// still be executed, so it ends as unknown, and only the others are refused.
/// </summary>
/// <remarks>Within a turn.</remarks>
internal sealed class ProposalExpiry(
    DriverOptions options,
    RaftCore core,
    OwnCluster cluster,
    TurnTime time,
    PendingProposals pending,
    PersistStage persist,
    CommitWatch commits,
    LagWatch lag,
    ReadRequests reads,
    ApplyScheduler applier)
{
    // The end of the log, and when it was first seen there.
    private (ulong Last, long At) _grown;

    // When it was first seen that the disk takes nothing; zero while it does.
    private long _fullSince;

    // This tick has failed a read whose index the log does not reach.
    private bool _hasMissed;

    /// <summary>At each tick.</summary>
    public void FailExpired()
    {
        if (persist.Refusal is null)
        {
            _fullSince = 0;
        }
        else if (_fullSince == 0)
        {
            _fullSince = time.Now;
        }

        if (pending.Count == 0)
        {
            return;
        }

        var before = time.Now - options.LeaderWaitNs;
        if (core.Leader == 0 && time.NoLeaderSince <= before)
        {
            GiveUp(before, new ProposalOutcome(ProposalStatus.NoLeader));
        }

        if (core.Leader == 0)
        {
            FailOptionalReads();
        }

        if (!core.IsLeader && persist.Refusal is { } refusal)
        {
            FailWhileFull(new ProposalOutcome(ProposalStatus.Dropped, cluster.AddressOf(core.Leader), refusal), before);
        }

        if (!core.IsLeader && core.Leader != 0)
        {
            FailWhileBehind(before);
            FailUnbrought(before);
        }

        if (commits.Stall is { } stall)
        {
            GiveUp(before, new ProposalOutcome(ProposalStatus.NoLeader, Reason: stall), whyUnknown: stall);
        }
    }

    /// <summary>Nobody waits for optional reads without a leader, and they would hold up the refusals behind them.</summary>
    private void FailOptionalReads()
    {
        pending.VisitReads(applier, static (applier, ref read) =>
        {
            if (read is { Progress: not ReadProgress.Failed, Proposal: BarrierProposal { IsOptional: true } })
            {
                read.Fail(new ProposalOutcome(ProposalStatus.NoLeader));
                applier.AnswerSoon();
            }

            return true;
        });
    }

    /// <summary>A node that brings nothing to a leader may have led itself. Its last writes are in the new leader's log, or nowhere.</summary>
    private void FailUnbrought(long before)
    {
        if (options.Follower == FollowerMode.Forward)
        {
            return;
        }

        pending.VisitWrites(before, static (before, ref write) =>
        {
            if (write.IsWaiting && write.Since <= before)
            {
                write.GiveUp(new ProposalOutcome(ProposalStatus.NoLeader));
            }

            return true;
        });
        applier.AnswerSoon();
    }

    /// <summary>The others have agreed on what a read must see, and it has not come here for so long. It may take minutes.</summary>
    private void FailWhileBehind(long before)
    {
        var last = core.Log.Last.Index;
        _grown = last == _grown.Last ? _grown : (last, time.Now);
        if (time.Now - Math.Max(_grown.At, time.AwayAt) < options.ElectionTimeout.TotalNanoseconds)
        {
            // Entries are on their way.
            return;
        }

        if (pending.Count == pending.Writes && pending.OldestWriteSince <= before)
        {
            // Only a read tells how far the others are.
            reads.Add(new BarrierProposal(), since: before, refusal: null);
        }

        _hasMissed = false;
        pending.VisitReads((self: this, before, last), static (at, ref read) =>
        {
            if (read.Progress == ReadProgress.Confirmed && read.Index > at.last && read.Since <= at.before)
            {
                at.self.FailAsBehind(ref read);
            }

            return true;
        });
        if (_hasMissed)
        {
            GiveUp(before, new ProposalOutcome(ProposalStatus.Behind));
        }
    }

    private void FailAsBehind(ref PendingRead read)
    {
        lag.OnMissed(read.Index);
        read.Fail(new ProposalOutcome(ProposalStatus.Behind));
        _hasMissed = true;
    }

    /// <summary>Answers the proposals that came up to a time.</summary>
    /// <param name="whyUnknown">See <see cref="PendingWrite.GiveUp"/>.</param>
    public void GiveUp(long before, ProposalOutcome outcome, string? whyUnknown = null)
    {
        pending.VisitWrites((before, outcome, whyUnknown), static (at, ref write) =>
        {
            if (!write.IsFailed && write.Since <= at.before)
            {
                write.GiveUp(at.outcome, at.whyUnknown);
#if PLANTED_BUGS
                if (Planted.Is(Bug.DeniesTheUnknown))
                {
                    write.Fail(new ProposalOutcome(ProposalStatus.NoLeader));
                }
#endif
            }

            return true;
        });

        // A confirmed read needs the leader too, until this node knows that its index is committed.
        FailReads(core.Commit, before, outcome);
        applier.AnswerSoon();
    }

    /// <summary>A follower's entries stay behind its full disk, and so do the results of what it brought to the leader.
    /// Writes that no leader has received are refused; the others, and reads, wait as long as for a leader.</summary>
    private void FailWhileFull(ProposalOutcome refusal, long before)
    {
        var expired = _fullSince <= before ? before : long.MinValue;
        pending.VisitWrites((refusal, expired), static (at, ref write) =>
        {
            if (!write.IsFailed && (!write.MayExist || write.Since <= at.expired))
            {
                write.GiveUp(at.refusal);
            }

            return true;
        });

        // A read that what is applied suffices for is served as soon as what stands before it is answered.
        FailReads(applier.AppliedIndex, expired, refusal);
        applier.AnswerSoon();
    }

    /// <summary>Fails the reads that came up to a time and are not ready at an index.</summary>
    private void FailReads(ulong index, long before, ProposalOutcome outcome)
    {
        pending.VisitReads((index, before, outcome), static (at, ref read) =>
        {
            if (!read.IsReady(at.index) && read.Since <= at.before)
            {
                read.Fail(at.outcome);
            }

            return true;
        });
    }
}
