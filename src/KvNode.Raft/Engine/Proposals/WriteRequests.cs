using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// Brings this node's writes into the log: into an entry if the node leads, and else to the leader. A write may be lost on its way, and its
/// node cannot tell whether it was. When the leader dies with a forwarded INCR, for example, the next leader may have that entry or not. So each
/// write gets a number, and all writes without an answer are given again, in order, whenever the leader or the way to it changes. The
/// number lets every node skip a second copy, which would count twice.
/// </summary>
/// <remarks>Within a turn. The writes themselves stand in <see cref="PendingProposals"/>.</remarks>
internal sealed class WriteRequests(
    DriverOptions options,
    NodeStart start,
    RaftCore core,
    TurnTime time,
    PendingProposals pending,
    CommitWatch commits,
    EntryBuilder entry,
    IPeerTransport links,
    ApplyScheduler applier)
{
    private ulong _lastSequence;
    private long _lastAddedAt;

    // Some write may have to be given to a leader.
    private bool _isAnyWaiting;
    private bool _isRetryDue;

    /// <summary>The payload of the writes that were added since all had been given to a leader.</summary>
    public long WaitingBytes { get; private set; }

    /// <summary>The window of this node's writes in flight takes another one.</summary>
    public bool HasRoom => options.Writes.HasRoom(core, pending.Writes, time.Now - _lastAddedAt);

    /// <summary>Leader: proposals are left for another entry.</summary>
    public bool HasMore => entry.HasForwards || _isAnyWaiting;

    /// <param name="refusal">Why this node takes no proposal now; null if it does.</param>
    public void Add(Proposal proposal, ReadOnlyMemory<byte> payload, ProposalOutcome? refusal)
    {
        var write = new PendingWrite { Proposal = proposal, Payload = payload, Sequence = ++_lastSequence, Since = time.Now };
        refusal ??= RefusalOf(payload.Length);
        if (refusal is { } outcome)
        {
            write.Fail(outcome);
        }
        else
        {
            WaitingBytes += payload.Length;
        }

        pending.Add(write);
        _lastAddedAt = time.Now;
        _isAnyWaiting = true;
        if (write.IsFailed)
        {
            applier.AnswerSoon();
        }
    }

    /// <summary>Leader: fills the next entry with what waits. Unless the result is false, <see cref="TryPropose"/> must follow.</summary>
    public bool TryGather()
    {
        if (_isAnyWaiting)
        {
            _isAnyWaiting = false;
            pending.VisitWrites(this, static (self, ref write) => self.Gather(ref write));
        }

        entry.AddForwards();
        if (entry.IsEmpty)
        {
            // Nothing is left to propose: the waiting proposals were answered in another way.
            WaitingBytes = 0;
            return false;
        }

        return true;
    }

    /// <summary>Leader: gives the gathered entry to the core.</summary>
    /// <returns>False: too much is uncommitted, or leadership is being handed over. A later turn tries again.</returns>
    public bool TryPropose(in EntryStamp stamp)
    {
        if (core.MayPropose(EntryKind.Normal) != ProposeResult.Accepted)
        {
            _isAnyWaiting = true;
            entry.Discard();
            return false;
        }

        var payload = entry.Encode(stamp);
        Invariant.Check(core.Propose(EntryKind.Normal, payload, out _) == ProposeResult.Accepted);
        if (!_isAnyWaiting)
        {
            WaitingBytes = 0;
        }

        if (entry.LastSequenceOf(start.NodeId) is not 0 and var last)
        {
            NoteGiving();
            GiveThrough(last);
        }

        entry.OnProposed();
        return true;
    }

    /// <summary>Follower: sends the waiting writes to the leader.</summary>
    public void Forward()
    {
        if (core.Leader == 0 || !(_isAnyWaiting || _isRetryDue) || options.Follower != FollowerMode.Forward)
        {
            return;
        }

        _isRetryDue = false;
        _isAnyWaiting = false;
        WaitingBytes = 0;
        pending.VisitWrites(this, static (self, ref write) => self.Forward(ref write));
    }

    /// <summary>At each tick: the next <see cref="Forward()"/> also sends the writes that the leader has refused for now.</summary>
    public void Retry() => _isRetryDue = true;

    /// <summary>The leader did not take a proposal. One that only this leader was given is answered; one that may be in a log
    /// from another time is offered again at the next tick, unless it would be refused for ever or has waited long enough.</summary>
    public void OnRefused(ulong sequence, ForwardRefusal kind, string reason)
    {
        var outcome = new ProposalOutcome(kind == ForwardRefusal.AsStranger ? ProposalStatus.NoLeader : ProposalStatus.Dropped, Reason: reason);
        var expired = kind == ForwardRefusal.ForGood ? time.Now : time.Now - options.LeaderWaitNs;
        pending.VisitWrites((sequence, expired, outcome), static (context, ref write) =>
        {
            if (write.Sequence != context.sequence || write.IsFailed || !write.IsGiven)
            {
                return write.Sequence < context.sequence;
            }

            write.Refuse();
            if (!write.MayExist || write.Since <= context.expired)
            {
                write.GiveUp(context.outcome);
            }
            else
            {
                write.GiveAgain();
            }

            return false;
        });
        applier.AnswerSoon();
    }

    /// <summary>Another leader, another term or another way: every write without an answer is given again, in order.</summary>
    public void GiveAllAgain() => pending.VisitWrites(this, static (self, ref write) =>
    {
        write.GiveAgain();
        self._isAnyWaiting = true;
        return true;
    });

    /// <summary>The sequence of this node's first write in these entries; <see cref="ulong.MaxValue"/> for none.</summary>
    public ulong FirstSequenceIn(ReadOnlySpan<LogEntry> entries)
    {
        var lowest = ulong.MaxValue;
        foreach (ref readonly var logged in entries)
        {
            if (logged.Kind != EntryKind.Normal)
            {
                continue;
            }

            var payload = logged.Payload;
            _ = EntryStamp.Read(ref payload);
            while (EntryPart.TryRead(ref payload, out var part))
            {
                lowest = part.Origin == start.NodeId ? Math.Min(lowest, part.Sequence) : lowest;
            }
        }

        return lowest;
    }

    /// <summary>Refuses the writes from a sequence on, whose entries were taken back out of the log.</summary>
    public void Withdraw(ulong first, string refusal)
    {
        var outcome = new ProposalOutcome(ProposalStatus.Dropped, Reason: refusal);
        pending.VisitWrites((first, outcome), static (context, ref write) =>
        {
            if (write.Sequence >= context.first && write.IsGiven && !write.IsFailed)
            {
                write.Withdraw(context.outcome);
            }

            return true;
        });
        applier.AnswerSoon();
    }

    /// <summary>The reasons beside <see cref="ProposalIntake.RefusalNow"/> that do not hold for reads.</summary>
    private ProposalOutcome? RefusalOf(int bytes)
    {
        if (bytes > EntryBuilder.ProposalBytesMax)
        {
            return new ProposalOutcome(ProposalStatus.Dropped, Reason: EntryBuilder.TooLarge(bytes));
        }

        return commits.Stall is { } stall ? new ProposalOutcome(ProposalStatus.NoLeader, Reason: stall) : null;
    }

    private bool Gather(ref PendingWrite write)
    {
        if (!write.IsWaiting)
        {
            return true;
        }

        // The applier may answer this write from an earlier leader's entry before the new one is encoded, and its proposer then reuses the bytes.
        var mayChange = write.MayExist && !LargePayload.TryGet(write.Payload, out _);
        if (!entry.TryAdd(new EntryPart(start.NodeId, start.Incarnation, write.Sequence, mayChange ? write.Payload.ToArray() : write.Payload)))
        {
            _isAnyWaiting = true;
            return false;
        }

        return true;
    }

    private void NoteGiving() => pending.FirstGivenTerm = Math.Min(pending.FirstGivenTerm, core.Term);

    private void GiveThrough(ulong last) => pending.VisitWrites((last, term: core.Term), static (at, ref write) =>
    {
        if (write.IsWaiting && write.Sequence <= at.last)
        {
            write.Give(at.term);
        }

        return write.Sequence < at.last;
    });

    private bool Forward(ref PendingWrite write)
    {
        if (!write.IsWaiting)
        {
            return true;
        }

        NoteGiving();
        if (!links.SendForward(core.Leader, core.Term, start.Incarnation, write.Sequence, write.Payload))
        {
            // In order or not at all: the rest waits too.
            _isAnyWaiting = true;
            return false;
        }

        write.Give(core.Term);
        return true;
    }
}
