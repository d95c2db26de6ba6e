using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// Sends the bytes of this node's large proposals ahead, and gives each its place in the log only when the members have them. The log is one
/// order, so every entry waits for the bytes of those before it. A value of 100 MB takes eight seconds on a link of 100 Mbit/s, for example, and
/// each small SET behind it would wait as long. Bytes that were sent ahead are only memory: after a change of leader or a crash, nothing has to
/// be undone.
/// </summary>
/// <remarks>Within a turn, except for <see cref="Count"/>. The client of a large write has nothing later on its way, so nothing of its own is overtaken.</remarks>
internal sealed class LargeWrites(
    DriverOptions options,
    NodeStart start,
    RaftCore core,
    OwnCluster cluster,
    TurnTime time,
    PendingProposals pending,
    IPeerTransport links,
    CatchUp catchUp,
    ProposalIntake intake)
{
    private readonly List<Ahead> _ahead = [];
    private ulong _lastNumber;
    private int _count;

    /// <summary>Large proposals that had no place in the log after the last <see cref="OrderArrived"/>.</summary>
    public int Count => Volatile.Read(ref _count);

    public void Add(Proposal proposal, ReadOnlyMemory<byte> bytes)
    {
        Invariant.Check(LargePayload.TryGet(bytes, out var payload));
        payload.Id = new PayloadId(start.NodeId, start.Incarnation, ++_lastNumber);
        _ahead.Add(new Ahead(proposal, payload, time.Now));
    }

    /// <summary>In each turn: gives the proposals whose bytes have arrived their place. A proposal does not wait if this node is alone or would refuse it.</summary>
    public void OrderArrived()
    {
        for (var i = 0; i < _ahead.Count;)
        {
            var ahead = _ahead[i];
            var refusal = intake.RefusalNow();
            if (IsWaiting(ahead, refusal is not null || intake.ExpectsRefusal))
            {
                if (!ahead.IsSent && ahead.FitsEntry)
                {
                    Send(ahead);
                }

                i++;
                continue;
            }

            _ahead.RemoveAt(i);
            intake.Add(ahead.Proposal, ahead.Payload.Body, refusal);
        }

        Volatile.Write(ref _count, _ahead.Count);
    }

    /// <summary>Sends payloads again that a peer lacks: its connection is new, or it has just become a member.</summary>
    public void Resend(ulong peer)
    {
        foreach (var ahead in _ahead)
        {
            if (ahead.IsSent)
            {
                links.SendAhead(peer, ahead.Payload, OldestNumber());
            }
        }
    }

    /// <summary>Answers all proposals that have no place in the log yet.</summary>
    public void Drop(ProposalOutcome outcome)
    {
        foreach (var ahead in _ahead)
        {
            ahead.Proposal.Complete(outcome);
        }

        _ahead.Clear();
    }

    private void Send(Ahead ahead)
    {
        ahead.IsSent = true;
        var oldest = OldestNumber();
        foreach (var (member, _) in cluster.Membership.Addresses)
        {
            if (member != core.NodeId)
            {
                links.SendAhead(member, ahead.Payload, oldest);
            }
        }
    }

    /// <summary>
    /// A proposal waits until every member that is heard has its bytes. Once the leader and a majority have them, slower members get as
    /// much time again: a member without them would keep its own clients waiting.
    /// </summary>
    private bool IsWaiting(Ahead ahead, bool isRefused)
    {
        if (core.Leader == 0 && cluster.Exclusion is null)
        {
            return intake.MayWaitForLeader(ahead.Since);
        }

        if (cluster.IsAlone || !ahead.FitsEntry || isRefused)
        {
            return false;
        }

        if (!catchUp.IsDone)
        {
            return true;
        }

        var members = cluster.Membership;
        var isEverywhere = true;
        foreach (var (member, _) in members.Addresses)
        {
            isEverywhere &= Has(member, ahead.Payload) || (member != core.Leader && !links.IsHeard(member));
        }

        if (isEverywhere)
        {
            return false;
        }

        if (ahead.MajoritySince == 0 && Has(core.Leader, ahead.Payload)
            && HasMajority(members.VoterSpan, ahead.Payload) && HasMajority(members.OutgoingSpan, ahead.Payload))
        {
            ahead.MajoritySince = time.Now;
        }

        // The time without a leader says nothing about the links.
        var took = Math.Max(0, ahead.MajoritySince - Math.Max(ahead.Since, time.AwayAt));
        return ahead.MajoritySince == 0 || time.Now - ahead.MajoritySince <= took + (long)options.ElectionTimeout.TotalNanoseconds;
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

    private bool Has(ulong member, LargePayload payload) => member == core.NodeId || links.IsHeldBy(member, payload);

    /// <summary>The oldest payload that has no answer yet. The members need not keep earlier ones.</summary>
    private ulong OldestNumber()
    {
        var oldest = _lastNumber;
        foreach (var ahead in _ahead)
        {
            oldest = Math.Min(oldest, ahead.Payload.Id.Number);
        }

        pending.VisitWrites(new Ref<ulong>(ref oldest), static (oldest, ref write) =>
        {
            if (LargePayload.TryGet(write.Payload, out var large))
            {
                oldest.Value = Math.Min(oldest.Value, large.Id.Number);
            }

            return true;
        });
        return oldest;
    }

    /// <summary>A proposal whose bytes are on their way.</summary>
    private sealed class Ahead(Proposal proposal, LargePayload payload, long since)
    {
        public Proposal Proposal => proposal;

        public LargePayload Payload => payload;

        public long Since => since;

        public bool FitsEntry => payload.BodyBytes <= EntryBuilder.ProposalBytesMax;

        /// <summary>This node has begun to send its bytes to the other members.</summary>
        public bool IsSent { get; set; }

        /// <summary>When the leader and a majority were first seen to have the bytes; 0 before.</summary>
        public long MajoritySince { get; set; }
    }
}
