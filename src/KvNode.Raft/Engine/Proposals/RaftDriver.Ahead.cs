using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

// Large proposals. Their bytes go to the other members first, from the node whose client sent them. Only then does a proposal get its
// number and its place in the log, so nothing small waits behind bytes that are still on their way.
internal sealed partial class RaftDriver
{
    private readonly List<Ahead> _ahead = [];
    private ulong _payloadNumber;
    private int _aheadCount;

    /// <summary>A proposal whose bytes are on their way.</summary>
    private sealed class Ahead(Proposal proposal, LargePayload payload, long since)
    {
        public Proposal Proposal => proposal;

        public LargePayload Payload => payload;

        public long Since => since;

        /// <summary>This node has begun to send its bytes to the other members.</summary>
        public bool IsSent { get; set; }

        /// <summary>When the leader and a majority were first seen to have the bytes; 0 before.</summary>
        public long MajoritySince { get; set; }
    }

    /// <summary>Large proposals that have no place in the log yet. Any thread.</summary>
    public int AheadCount => Volatile.Read(ref _aheadCount);

    /// <summary>The node stops: answers the proposals that have no place in the log yet. Nobody else has the turn any more.</summary>
    public void DropAhead(ProposalOutcome outcome)
    {
        foreach (var ahead in _ahead)
        {
            ahead.Proposal.Complete(outcome);
        }

        _ahead.Clear();
    }

    private void AddAhead(Proposal proposal, ReadOnlyMemory<byte> bytes)
    {
        Invariant.Check(LargePayload.TryGet(bytes, out var payload));
        payload.Id = new PayloadId(_parts.Start.NodeId, _parts.Start.Incarnation, ++_payloadNumber);
        _ahead.Add(new Ahead(proposal, payload, _now));
    }

    /// <summary>Begins to bring a proposal's bytes to the others.</summary>
    private void SendAhead(Ahead ahead)
    {
        ahead.IsSent = true;
        var oldest = OldestPayload();
        foreach (var (member, _) in _membership.Addresses)
        {
            if (member != _core.NodeId)
            {
                _links.SendAhead(member, ahead.Payload, oldest);
            }
        }
    }

    /// <summary>Sends payloads again that were lost with a peer's connection.</summary>
    private void ResendAhead(ulong peer)
    {
        foreach (var ahead in _ahead)
        {
            if (ahead.IsSent)
            {
                _links.SendAhead(peer, ahead.Payload, OldestPayload());
            }
        }
    }

    /// <summary>Gives the proposals whose bytes have arrived their place. A proposal does not wait if this node is alone or would refuse it.</summary>
    private void OrderAhead()
    {
        for (var i = 0; i < _ahead.Count;)
        {
            var ahead = _ahead[i];
            var refusal = RefusalNow();
            if (IsWaiting(ahead, refusal is not null))
            {
                if (!ahead.IsSent && ahead.Payload.Body.Length <= EntryBytesMax)
                {
                    SendAhead(ahead);
                }

                i++;
                continue;
            }

            _ahead.RemoveAt(i);
            Add(ahead.Proposal, ahead.Payload.Body, refusal);
        }

        Volatile.Write(ref _aheadCount, _ahead.Count);
    }

    /// <summary>
    /// A proposal waits until every member that is heard has its bytes. Once the leader and a majority have them, slower members get as
    /// much time again: a member without them would keep its own clients waiting.
    /// </summary>
    private bool IsWaiting(Ahead ahead, bool isRefused)
    {
        if (_core.Leader == 0 && _excluded is null)
        {
            return _options.Follower != FollowerMode.Refuse && _now - Math.Max(ahead.Since, _noLeaderSince) <= LeaderWaitNs;
        }

        if (_alone || ahead.Payload.Body.Length > EntryBytesMax || isRefused)
        {
            return false;
        }

        if (!CatchUp.IsDone)
        {
            return true;
        }

        var isEverywhere = true;
        foreach (var (member, _) in _membership.Addresses)
        {
            isEverywhere &= Has(member, ahead.Payload) || (member != _core.Leader && !_links.IsHeard(member));
        }

        if (isEverywhere)
        {
            return false;
        }

        if (ahead.MajoritySince == 0 && Has(_core.Leader, ahead.Payload)
            && HasMajority(_membership.VoterSpan, ahead.Payload) && HasMajority(_membership.OutgoingSpan, ahead.Payload))
        {
            ahead.MajoritySince = _now;
        }

        // The time without a leader says nothing about the links.
        var took = Math.Max(0, ahead.MajoritySince - Math.Max(ahead.Since, View.AwayAt));
        return ahead.MajoritySince == 0 || _now - ahead.MajoritySince <= took + (long)_options.ElectionTimeout.TotalNanoseconds;
    }

    private bool HasMajority(ReadOnlySpan<ulong> voters, LargePayload payload)
    {
        var count = 0;
        foreach (var voter in voters)
        {
            count += Has(voter, payload) ? 1 : 0;
        }

        return Quorum.Vote(voters.Length, count, refused: 0) == VoteResult.Won;
    }

    private bool Has(ulong member, LargePayload payload) => member == _core.NodeId || _links.IsHeldBy(member, payload);

    private ulong OldestPayload()
    {
        var oldest = _payloadNumber;
        foreach (var ahead in _ahead)
        {
            oldest = Math.Min(oldest, ahead.Payload.Id.Number);
        }

        _parts.Pending.VisitWrites(new OldestNumber(ref oldest), static (context, ref write) =>
        {
            context.Note(write.Payload);
            return true;
        });
        return oldest;
    }

    private readonly ref struct OldestNumber(ref ulong oldest)
    {
        private readonly ref ulong _oldest = ref oldest;

        public void Note(ReadOnlyMemory<byte> payload)
        {
            if (LargePayload.TryGet(payload, out var large))
            {
                _oldest = Math.Min(_oldest, large.Id.Number);
            }
        }
    }
}
