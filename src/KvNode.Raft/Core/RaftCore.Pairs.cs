namespace KvNode.Raft.Core;

/// <summary>
/// Of three voters, the leader and one follower are a majority: a pair. So that follower's question for a read index needs no round. And it
/// commits an entry by itself once the leader has offered it, which says that the leader's disk has it.
/// </summary>
/// <remarks>The project's README has the argument. Change tests/model/pairs.pml together with these rules.</remarks>
internal sealed partial class RaftCore
{
    /// <summary>Follower: the highest offer of this term's leader.</summary>
    private ulong _offer;

    private PairCounts _pairCounts;

    public PairCounts PairCounts => _pairCounts;

    /// <summary>A commit may rest on this node's disk without the leader's count.</summary>
    private bool TakesOffers => !_options.MayLoseTail;

    /// <summary>Only the leader decides this: a follower may not have seen the last change of the members.</summary>
    private bool IsPair(ulong follower)
    {
        var hasThreeVoters = _incoming.Length == 3 && !Membership.IsJoint;
#if PLANTED_BUGS
        hasThreeVoters |= Planted.Is(Bug.PairsInAnyCluster);
#endif
        return hasThreeVoters && _isVoting && Membership.IsVoter(follower);
    }

    /// <summary>The asker was in this term after its read began, and this node still is. So a majority had elected no later leader.</summary>
    private bool IsConfirmedByAsker(ulong asker, ulong askerTerm)
    {
        var isPair = IsPair(asker);
        var hasCommitted = HasCommittedInTerm;
#if PLANTED_BUGS
        isPair |= Planted.Is(Bug.AnswersLearners) && !Membership.IsVoter(asker);
        hasCommitted |= Planted.Is(Bug.AnswersBeforeTermCommit);
#endif
        return isPair && hasCommitted && askerTerm == Term;
    }

    /// <summary>Leader: no node has committed more in this term. Both parts count, because two followers can commit without the leader's disk.</summary>
    private ulong CommitBound()
    {
        var offered = 0UL;
        foreach (var peer in _peers)
        {
            offered = Math.Max(offered, peer.Offered);
        }

#if PLANTED_BUGS
        if (offered > 0 && (Planted.Is(Bug.ReadsIgnoreOffers) || Planted.Is(Bug.ReadsOnlyOffers)))
        {
            return Planted.Is(Bug.ReadsOnlyOffers) ? offered : Commit;
        }
#endif
        return Math.Max(Commit, offered);
    }

    /// <summary>
    /// This leader has committed all that any node had when the read came. A follower cannot have committed more than its disk had after that.
    /// So reads go on while the followers' disks are stalled or full.
    /// </summary>
    private bool IsSettled(in OpenRead read)
    {
        if (read.Index <= Commit)
        {
            return true;
        }

        foreach (var peer in _peers)
        {
            var isBehind = peer.Disk.Round >= read.Round && peer.Disk.Index <= Commit;
#if PLANTED_BUGS
            if (isBehind && Planted.Is(Bug.ReadsTrustOneDisk))
            {
                return true;
            }
#endif
            if (peer.Offered > Commit && !isBehind)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>An offer gains the round trip to a majority, and only for the follower's clients.</summary>
    private void Offer(Progress peer)
    {
        var synced = Durable;
#if PLANTED_BUGS
        synced = Planted.Is(Bug.OffersUnsynced) ? Log.Last.Index : synced;
#endif
        if (!IsFar || !peer.IsServing || synced <= Math.Max(Commit, peer.Offered) || !MayOffer(peer))
        {
            return;
        }

        peer.Offered = synced;
        _pairCounts.Offers++;
        Send(new CommitOffer(synced, FlagsOfLeader()).Into(new Message { To = peer.Id }));

        // It replaces the Append that would tell the commit, and that one's ack. Heartbeats make up for a lost offer.
        peer.SentCommit(synced);
    }

    /// <summary>A read by lease goes by the leader's commit index alone, so such a leader makes no offers.</summary>
    private bool MayOffer(Progress peer)
    {
        var isPair = IsPair(peer.Id);
        var isSteady = HasCommittedInTerm && !IsChangePending && peer.TakesOffers && peer.State == PeerState.Replicate;
        var hasLease = ReadsByLease;
#if PLANTED_BUGS
        isPair |= Planted.Is(Bug.OffersToLearners) && IsPair(NodeId);
        isSteady |= Planted.Is(Bug.OffersOlderTerms) && !HasCommittedInTerm;
        hasLease &= !Planted.Is(Bug.OffersUnderLease);
#endif
        return TakesOffers && isPair && isSteady && !hasLease && peer.RecentlyActive && !HasVoterFarBehind();
    }

    /// <summary>
    /// A follower that dies with an open offer may have acknowledged the offered entries, so all reads wait until the third voter has stored them.
    /// If that voter lacks 20 MB on a link of 8 Mbit/s, this takes 20 seconds. Without the offer it would confirm the reads at once. The bytes
    /// in flight show such a backlog before it has lasted long. A silent voter does not count, because it confirms no read either.
    /// </summary>
    private bool HasVoterFarBehind()
    {
        foreach (var voter in _incoming)
        {
            if (voter.RecentlyActive && (voter.IsSlow || voter.Inflights.Bytes > _options.MessageBytesMax))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The leader's commit rule, at a follower: two of three disks have an entry of this term. The offer may come before its entries.</summary>
    private void CommitOffered()
    {
        var shared = Math.Min(_offer, Math.Min(_accepted, Durable));
        if (shared <= Commit || Role != CoreRole.Follower || !TakesOffers)
        {
            return;
        }

        var isOfThisTerm = Log.Matches(new EntryId(Term, shared));
#if PLANTED_BUGS
        isOfThisTerm |= Planted.Is(Bug.OffersOlderTerms);
#endif
        if (isOfThisTerm)
        {
            CommitTo(shared);
            _pairCounts.OfferedCommits++;
        }
    }
}
