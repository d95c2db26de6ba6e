namespace KvNode.Raft.Engine;

// Proposals that cannot be answered in time: there is no leader, no majority stores its entries, or what the others agree on cannot be
// applied here. This node's disk takes nothing then, or it waits for the whole state.
internal sealed partial class RaftDriver
{
    // The end of the log, and when it was first seen there.
    private (ulong Last, long At) _grown;

    // When it was first seen that the disk takes nothing; zero while it does.
    private long _fullSince;

    /// <summary>At each tick: lets reads pass the writes that wait for a late commit, and answers a change of the members that is stalled.</summary>
    private void WatchCommits()
    {
        Commits.Tick(_core, View.Peers, Lag.HeardCommit, _alone, RunningNs);
        if (_parts.Pending.IsCommitLate && _parts.Pending.Writes > 0)
        {
            _apply.RequestFreeReads();
            AnswerSoon();
        }

        if (_changes.Count > 0 && Commits.Stall is { } stall)
        {
            FailChanges($"{stall}; the change may still take effect");
        }
    }

    /// <summary>At each tick: an answer, and an honest one.</summary>
    private void FailExpired()
    {
        _fullSince = _persist.Refusal is null ? 0 : _fullSince == 0 ? _now : _fullSince;
        if (_parts.Pending.Count == 0)
        {
            return;
        }

        var before = _now - LeaderWaitNs;
        if (_core.Leader == 0 && _noLeaderSince <= before)
        {
            GiveUp(before, new ProposalOutcome(ProposalStatus.NoLeader));
        }

        if (_core.Leader == 0)
        {
            FailOptionalReads();
        }

        if (!IsLeader && _persist.Refusal is { } refusal)
        {
            FailWhileFull(new ProposalOutcome(ProposalStatus.Dropped, AddressOf(_core.Leader), refusal), before);
        }

        if (!IsLeader && _core.Leader != 0)
        {
            FailWhileBehind(before);
            FailUnbrought(before);
        }

        if (Commits.Stall is { } stall)
        {
            GiveUp(before, new ProposalOutcome(ProposalStatus.NoLeader, Reason: stall), whyUnknown: stall);
        }
    }

    /// <summary>Nobody waits for them without a leader, and they would hold up the refusals behind them.</summary>
    private void FailOptionalReads()
    {
        _parts.Pending.VisitReads(this, static (driver, ref read) =>
        {
            if (read is { Progress: not ReadProgress.Failed, Proposal: RaftEngine.Barrier { IsOptional: true } })
            {
                read.Fail(new ProposalOutcome(ProposalStatus.NoLeader));
                driver.AnswerSoon();
            }

            return true;
        });
    }

    /// <summary>A node that brings nothing to a leader may have led itself. Its last writes are in the new leader's log, or nowhere.</summary>
    private void FailUnbrought(long before)
    {
        if (_options.Follower == FollowerMode.Forward)
        {
            return;
        }

        _parts.Pending.VisitWrites(before, static (before, ref write) =>
        {
            if (write.IsWaiting && write.Since <= before)
            {
                write.GiveUp(new ProposalOutcome(ProposalStatus.NoLeader));
            }

            return true;
        });
        AnswerSoon();
    }

    /// <summary>The others have agreed on what a read must see, and it has not come here for so long. It may take minutes.</summary>
    private void FailWhileBehind(long before)
    {
        var last = _core.Log.Last.Index;
        _grown = last == _grown.Last ? _grown : (last, _now);
        if (_now - Math.Max(_grown.At, View.AwayAt) < _options.ElectionTimeout.TotalNanoseconds)
        {
            // It is on its way.
            return;
        }

        if (_parts.Pending.Count == _parts.Pending.Writes && _parts.Pending.OldestWriteSince <= before)
        {
            // Only a read tells how far the others are.
            _parts.Pending.Add(new PendingRead { Proposal = new RaftEngine.Barrier(), Since = before });
            _readsWaiting = true;
        }

        _marked = 0;
        _parts.Pending.VisitReads((driver: this, before, last), static (at, ref read) =>
        {
            if (read.Progress == ReadProgress.Confirmed && read.Index > at.last && read.Since <= at.before)
            {
                at.driver.Lag.OnMissed(read.Index);
                read.Fail(new ProposalOutcome(ProposalStatus.Behind));
                at.driver._marked++;
            }

            return true;
        });
        if (_marked > 0)
        {
            GiveUp(before, new ProposalOutcome(ProposalStatus.Behind));
        }
    }

    /// <summary>Answers the proposals that came up to a time.</summary>
    /// <param name="whyUnknown">See <see cref="PendingWrite.GiveUp"/>.</param>
    private void GiveUp(long before, ProposalOutcome outcome, string? whyUnknown = null)
    {
        _parts.Pending.VisitWrites((before, outcome, whyUnknown), static (at, ref write) =>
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
        _parts.Pending.VisitReads((before, outcome, commit: _core.Commit), static (at, ref read) =>
        {
            // A confirmed read needs the leader too, until this node knows that its index is committed.
            if (!read.IsReady(at.commit) && read.Since <= at.before)
            {
                read.Fail(at.outcome);
            }

            return true;
        });
        AnswerSoon();
    }

    /// <summary>A follower's entries stay behind its full disk, and so do the results of what it brought to the leader.
    /// Writes that no leader has received are refused; the others, and reads, wait as long as for a leader.</summary>
    private void FailWhileFull(ProposalOutcome refusal, long before)
    {
        var expired = _fullSince <= before ? before : long.MinValue;
        _parts.Pending.VisitWrites((refusal, expired), static (at, ref write) =>
        {
            if (!write.IsFailed && (!write.MayExist || write.Since <= at.expired))
            {
                write.GiveUp(at.refusal);
            }

            return true;
        });

        // A read that what is applied suffices for is served as soon as what stands before it is answered.
        _parts.Pending.VisitReads((refusal, expired, applied: _apply.AppliedIndex), static (at, ref read) =>
        {
            if (!read.IsReady(at.applied) && read.Since <= at.expired)
            {
                read.Fail(at.refusal);
            }

            return true;
        });
        AnswerSoon();
    }
}
