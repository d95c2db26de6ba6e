using System.Runtime.InteropServices;
using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

// The way of this node's proposals and of those forwarded to it: taken, numbered, put into an entry here or brought to the
// leader, and given again whenever the leader or the way to it changes.
internal sealed partial class RaftDriver
{
    // Why a leader does not take a proposal. ON THE WIRE.
    private const byte RefusedNow = 1;
    private const byte RefusedForGood = 2;
    private const byte RefusedAsStranger = 3;

    private readonly List<EntryPart> _gathered = [];
    private readonly List<(EntryPart Part, FrameBuffer? Buffer)> _forwards = [];
    private long _gatheredBytes;
    private long _waitingBytes;
    private ulong _sequence;
    private bool _retryForwards;
    private bool _writesWaiting;
    private long _queuedSince;
    private long _lastWriteAt;

    private string? _excluded;

    /// <summary>The cluster has removed this node. It talks with no member any more, though it may still apply entries that name some, and its
    /// proposals are answered at once. Raft thread.</summary>
    public void Exclude(string reason)
    {
        _excluded = reason;
        _links.SetPeers(new Dictionary<ulong, string>());
        GiveUp(_now, new ProposalOutcome(ProposalStatus.NoLeader, Reason: reason));
    }

    private bool IsLeader => _core.Role == CoreRole.Leader;

    private bool HasRoomForWrite => _options.Writes.HasRoom(_core, _parts.Pending.Writes, _now - _lastWriteAt);

    /// <summary>Takes what this node's clients have gathered, if it can go somewhere.</summary>
    private void SealProposals()
    {
        if (_mailbox.ProposalCount == 0)
        {
            _queuedSince = 0;
            return;
        }

        if (_queuedSince == 0)
        {
            _queuedSince = _now;
        }

        while (_mailbox.ProposalCount > 0 && MaySeal() && _mailbox.TryTakeProposal(out var proposal))
        {
            Seal(proposal!, RefusalNow(proposal!.IsUrgent));
        }
    }

    /// <summary>The windows keep proposals open, so that many commands share each. They do not hold while the commit is late, because they
    /// might never have room again: only a sealed proposal can be given up, or be passed by the reads behind it.</summary>
    private bool MaySeal()
    {
        if (IsLeader)
        {
            // Followers that commit by offers can keep the window full all the time. So this node's clients get a follower's share.
            var hasRoom = _core.Log.Last.Index - _core.Commit < (ulong)_options.EntriesInFlightMax
                || (_core.IsFar && HasRoomForWrite);
            return (_parts.Pending.IsCommitLate || (hasRoom && _waitingBytes < _options.EntryBytesSoft)) && _core.TransferTarget == 0;
        }

        if (RefusesForFullDisk is not null)
        {
            return true;
        }

        if (_core.Leader == 0)
        {
            return _excluded is not null || _options.Follower == FollowerMode.Refuse
                || (_queuedSince != 0 && _now - Math.Max(_queuedSince, _noLeaderSince) > LeaderWaitNs);
        }

        return _options.Follower != FollowerMode.Forward || _excluded is not null || CatchUp.IsLoading(_now)
            || (CatchUp.IsDone && (_parts.Pending.IsCommitLate || (HasRoomForWrite && _parts.Pending.Bytes <= _options.ForwardBytesMax)));
    }

    /// <summary>Not the leader, and what the leader would make of a proposal could not be applied here. Not where the leader is
    /// named anyway: there the client can go on.</summary>
    private string? RefusesForFullDisk =>
        !IsLeader && (_core.Leader == 0 || _options.Follower == FollowerMode.Forward) ? _persist.Refusal : null;

    private long LeaderWaitNs => (long)_options.LeaderWait.TotalNanoseconds;

    /// <summary>Why a proposal cannot be executed now, certainly; null when it can be tried.</summary>
    private ProposalOutcome? RefusalNow(bool isUrgent = false)
    {
        if (IsLeader && _excluded is null)
        {
            return ((_alone ? _persist.Refusal : null) ?? (isUrgent ? null : _parts.Machine.WriteRefusal)) is { } refusal
                ? new ProposalOutcome(ProposalStatus.Dropped, Reason: refusal)
                : null;
        }

        if (_excluded is { } reason)
        {
            return new ProposalOutcome(ProposalStatus.NoLeader, Reason: reason);
        }

        if (RefusesForFullDisk is { } full)
        {
            return new ProposalOutcome(ProposalStatus.Dropped, AddressOf(_core.Leader), full);
        }

        if (_core.Leader == 0 && _options.Follower != FollowerMode.Refuse)
        {
            return new ProposalOutcome(ProposalStatus.NoLeader);
        }

        return _options.Follower != FollowerMode.Forward ? new ProposalOutcome(ProposalStatus.NotLeader, AddressOf(_core.Leader))
            : CatchUp.IsLoading(_now) ? new ProposalOutcome(ProposalStatus.Behind)
            : null;
    }

    private string? AddressOf(ulong node) => _parts.AddressOf(node, _membership);

    private void Seal(Proposal proposal, ProposalOutcome? refusal) => Add(proposal, proposal.Seal(), refusal);

    /// <summary>Gives a proposal its place among this node's: from here on they stay in order.</summary>
    private void Add(Proposal proposal, ReadOnlyMemory<byte> payload, ProposalOutcome? refusal)
    {
        if (payload.IsEmpty)
        {
            AddRead(proposal, refusal);
            return;
        }

        var write = new PendingWrite { Proposal = proposal, Payload = payload, Sequence = ++_sequence, Since = _now };
        refusal ??= RefusalOfWrite(payload.Length);
        if (refusal is { } outcome)
        {
            write.Fail(outcome);
        }
        else
        {
            _waitingBytes += payload.Length;
        }

        _parts.Pending.Add(write);
        _lastWriteAt = _now;
        _writesWaiting = true;
        if (write.IsFailed)
        {
            AnswerSoon();
        }
    }

    /// <summary>The reasons beside <see cref="RefusalNow"/> that do not hold for reads.</summary>
    private ProposalOutcome? RefusalOfWrite(int bytes)
    {
        if (bytes > EntryBytesMax)
        {
            return new ProposalOutcome(ProposalStatus.Dropped, Reason: TooLarge(bytes));
        }

        return Commits.Stall is { } stall ? new ProposalOutcome(ProposalStatus.NoLeader, Reason: stall) : null;
    }

    private static string TooLarge(int bytes) => $"{bytes} bytes are more than {EntryBytesMax}";

    private static int EntryBytesMax => Wal.WalFormat.EntryBytesMax - EntryStamp.Bytes - EntryPart.HeaderBytes;

    /// <summary>Brings waiting writes on: into an entry of this leader's, or to the leader.</summary>
    private void DispatchWrites()
    {
        if (IsLeader)
        {
            ProposeClockStep();
            while (!_clock.HoldsWrites && TryProposeEntry())
            {
            }
        }
        else if (_core.Leader != 0 && (_writesWaiting || _retryForwards) && _options.Follower == FollowerMode.Forward)
        {
            _retryForwards = false;
            _writesWaiting = false;
            _waitingBytes = 0;
            _parts.Pending.VisitWrites(this, static (driver, ref write) => driver.Forward(ref write));
        }
    }

    private bool Forward(ref PendingWrite write)
    {
        if (!write.IsWaiting)
        {
            return true;
        }

        if (!_links.SendForward(_core.Leader, _core.Term, _parts.Start.Incarnation, write.Sequence, write.Payload))
        {
            // In order or not at all: the rest waits too.
            _writesWaiting = true;
            return false;
        }

        write.Give();
        return true;
    }

    /// <summary>The leader did not take a proposal. One that only this leader was given is answered; one that may be in a log
    /// from another time is offered again at the next tick, unless it would be refused for ever or has waited long enough.</summary>
    private void OnForwardRefused(ulong sequence, byte kind, string reason)
    {
        var outcome = new ProposalOutcome(kind == RefusedAsStranger ? ProposalStatus.NoLeader : ProposalStatus.Dropped, Reason: reason);
        var expired = kind == RefusedForGood ? _now : _now - LeaderWaitNs;
        _parts.Pending.VisitWrites((sequence, expired, outcome), static (context, ref write) =>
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
        AnswerSoon();
    }

    /// <summary>A peer's proposal. Taken only in the term it is meant for: in another one its node sends all that it has again,
    /// in order, and this one might come before an older one.</summary>
    private void AcceptForward(in Event item)
    {
        if (!IsLeader || item.Term != _core.Term)
        {
            item.Buffer?.Release();
            return;
        }

        // A node that has just been added may be ahead of what this leader has applied: it hears of it, and may ask again.
        // And what one node cannot apply none can: it must not get into the log.
        var flaw = item.Payload.Length > EntryBytesMax ? TooLarge(item.Payload.Length) : _parts.Machine.Check(item.Payload.Span);
        var (kind, refusal) = flaw is not null ? (RefusedForGood, flaw)
            : !_membership.Contains(item.Peer) ? (RefusedAsStranger, "the leader does not know this node as a member")
            : (RefusedNow, _parts.Machine.WriteRefusal);
        if (refusal is not null)
        {
            _links.SendForwardRefused(item.Peer, item.Incarnation, item.Sequence, kind, refusal);
            item.Buffer?.Release();
            return;
        }

        _forwards.Add((new EntryPart(item.Peer, item.Incarnation, item.Sequence, item.Payload), item.Buffer));
    }

    /// <summary>Makes one entry of what waits: this node's proposals in order, then the forwarded ones.</summary>
    private bool TryProposeEntry()
    {
        if (_writesWaiting && _gathered.Count == 0)
        {
            _writesWaiting = false;
            _parts.Pending.VisitWrites(this, static (driver, ref write) => driver.Gather(ref write));
        }

        var forwards = 0;
        while (forwards < _forwards.Count && _gatheredBytes < _options.EntryBytesSoft
            && MayJoin(_forwards[forwards].Part.Payload))
        {
            _gathered.Add(_forwards[forwards].Part);
            _gatheredBytes += _forwards[forwards++].Part.EncodedBytes;
        }

        if (_gathered.Count == 0)
        {
            // Nothing is left to propose: the waiting proposals were answered in another way.
            _waitingBytes = 0;
            return false;
        }

        var taken = Propose();
        if (taken)
        {
            // Before anything else happens: losing the lead, for one, lets go of all forwards.
            for (var i = 0; i < forwards; i++)
            {
                _forwards[i].Buffer?.Release();
            }

            _forwards.RemoveRange(0, forwards);
        }

        _gathered.Clear();
        _gatheredBytes = 0;
        Drain();
        return taken && IsLeader && (_forwards.Count > 0 || _writesWaiting);
    }

    private bool Gather(ref PendingWrite write)
    {
        if (!write.IsWaiting)
        {
            return true;
        }

        if (!MayJoin(write.Payload) || (_gatheredBytes > 0 && _gatheredBytes + write.Payload.Length > _options.EntryBytesSoft))
        {
            _writesWaiting = true;
            return false;
        }

        var part = new EntryPart(_parts.Start.NodeId, _parts.Start.Incarnation, write.Sequence, write.Payload);
        _gathered.Add(part);
        _gatheredBytes += part.EncodedBytes;
        return true;
    }

    /// <summary>A large payload is an entry by itself, so that the entry can be made of it and be sent as a reference.</summary>
    private bool MayJoin(ReadOnlyMemory<byte> payload) =>
        _gathered.Count == 0 || (!LargePayload.TryGet(payload, out _) && !LargePayload.TryGet(_gathered[0].Payload, out _));

    private bool Propose()
    {
        if (_core.MayPropose(EntryKind.Normal) != ProposeResult.Accepted)
        {
            // Too much is uncommitted, or leadership is being handed over: a later turn tries again.
            _writesWaiting = true;
            return false;
        }

        var payload = EncodeGathered();
        Invariant.Check(_core.Propose(EntryKind.Normal, payload, out _) == ProposeResult.Accepted);
        _waitingBytes = _writesWaiting ? _waitingBytes : 0;
        var last = LastOwn();
        if (last != 0)
        {
            _parts.Pending.VisitWrites(last, static (last, ref write) =>
            {
                if (write.IsWaiting && write.Sequence <= last)
                {
                    write.Give();
                }

                return write.Sequence < last;
            });
        }

        return true;
    }

    /// <summary>The entry: its stamp, then the proposals. A large proposal has room for what stands in front of it.</summary>
    private ReadOnlyMemory<byte> EncodeGathered()
    {
        var timeMs = _clock.Read(_now);
#if PLANTED_BUGS
        timeMs = Planted.Is(Bug.TrustsItsClock) ? _parts.ClockMs() : timeMs;
#endif
        var stamp = new EntryStamp(_membership.Level, timeMs, _memories.Least);
        if (LargePayload.TryGet(_gathered[0].Payload, out var large))
        {
            Span<byte> head = stackalloc byte[EntryStamp.Bytes + EntryPart.HeaderBytes];
            stamp.Encode(head);
            _gathered[0].EncodeHeader(head[EntryStamp.Bytes..]);
            return large.WithHead(head).Memory;
        }

        var payload = _arena.Rent(EntryStamp.Bytes + (int)_gatheredBytes, _core.Log.Last.Index + 1);
        stamp.Encode(payload.Span);
        var at = EntryStamp.Bytes;
        foreach (ref readonly var part in CollectionsMarshal.AsSpan(_gathered))
        {
            at += part.Encode(payload.Span[at..]);
        }

        return payload;
    }

    private ulong LastOwn()
    {
        var last = 0UL;
        foreach (ref readonly var part in CollectionsMarshal.AsSpan(_gathered))
        {
            last = part.Origin == _parts.Start.NodeId ? part.Sequence : last;
        }

        return last;
    }

    /// <summary>The disk was full, and nobody has seen these entries: they are taken back and their proposals refused.</summary>
    private void Withdraw(in PersistRequest request, string refusal)
    {
        var first = request.Entries.Span[0].Id.Index;
        var lowest = ulong.MaxValue;
        foreach (ref readonly var entry in request.Entries.Span)
        {
            if (entry.Kind != EntryKind.Normal)
            {
                continue;
            }

            var payload = entry.Payload;
            _ = EntryStamp.Read(ref payload);
            while (EntryPart.TryRead(ref payload, out var part))
            {
                lowest = part.Origin == _parts.Start.NodeId ? Math.Min(lowest, part.Sequence) : lowest;
            }
        }

        _core.Withdraw(first, request.Sequence);
        WithdrawClockStep(first);
        FailChanges(refusal);
        var outcome = new ProposalOutcome(ProposalStatus.Dropped, Reason: refusal);
        _parts.Pending.VisitWrites((lowest, outcome), static (context, ref write) =>
        {
            if (write.Sequence >= context.lowest && write.IsGiven && !write.IsFailed)
            {
                write.Withdraw(context.outcome);
            }

            return true;
        });
        AnswerSoon();
    }

    /// <summary>Another leader, another term or another way: every proposal without an answer is given again, in order.</summary>
    private void ResendAll()
    {
        foreach (var (_, buffer) in _forwards)
        {
            buffer?.Release();
        }

        _forwards.Clear();
        _parts.Pending.VisitWrites(this, static (driver, ref write) =>
        {
            write.GiveAgain();
            driver._writesWaiting = true;
            return true;
        });
        AskAllAgain();
    }
}
