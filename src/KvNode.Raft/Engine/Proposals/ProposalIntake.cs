using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Decides when a proposal of this node's clients leaves the mailbox, and whether the node refuses it. A proposal is open while it waits there,
/// so its proposer can add further commands. The intake seals it as late as possible: when it can go somewhere, or must be refused. While a
/// leader has eight uncommitted entries, for example, all SETs that arrive share one proposal. If each were sealed at once, each would need a
/// number and a part of an entry, and a follower a message.
/// </summary>
/// <remarks>Within a turn. Other threads call <see cref="MaySeal"/> to learn whether a turn is needed, so it changes nothing.</remarks>
internal sealed class ProposalIntake(
    DriverOptions options,
    RaftCore core,
    OwnCluster cluster,
    TurnTime time,
    Mailbox mailbox,
    PendingProposals pending,
    PersistStage persist,
    IReplicatedStateMachine machine,
    EntryBuilder entry,
    CatchUp catchUp,
    ReadRequests reads,
    WriteRequests writes)
{
    // Since then the mailbox has had proposals in each turn; 0: it has none.
    private long _queuedSince;

    /// <summary>This node leads, and its state machine refuses most writes.</summary>
    public bool ExpectsRefusal => core.IsLeader && machine.WriteRefusal is not null;

    /// <summary>Not the leader, and what the leader would make of a proposal could not be applied here. Not where the leader is
    /// named anyway: there the client can go on.</summary>
    private string? RefusesForFullDisk => !core.IsLeader && (core.Leader == 0 || options.Follower == FollowerMode.Forward) ? persist.Refusal : null;

    /// <summary>In each turn: takes what this node's clients have gathered, if it can go somewhere.</summary>
    public void SealProposals()
    {
        if (mailbox.ProposalCount == 0)
        {
            _queuedSince = 0;
            return;
        }

        if (_queuedSince == 0)
        {
            _queuedSince = time.Now;
        }

        while (mailbox.ProposalCount > 0 && MaySeal() && mailbox.TryTakeProposal(out var proposal))
        {
            var payload = proposal!.Seal();
            Add(proposal, payload, RefusalNow());
        }
    }

    /// <summary>The windows keep proposals open, so that many commands share each. They do not hold while the commit is late, because they
    /// might never have room again: only a sealed proposal can be given up, or be passed by the reads behind it.</summary>
    public bool MaySeal()
    {
        if (core.IsLeader && cluster.IsBelowLevelMin)
        {
            // A proposal takes its form from the level at which it is sealed. Only a single node with a full disk cannot raise the level.
            return RefusalNow() is not null;
        }

        if (core.IsLeader)
        {
            // Followers that commit by offers can keep the window full all the time. So this node's clients get a follower's share.
            var hasRoom = core.Log.Last.Index - core.Commit < (ulong)options.EntriesInFlightMax || (core.IsFar && writes.HasRoom);
            return (pending.IsCommitLate || (hasRoom && writes.WaitingBytes < options.EntryBytesSoft)) && core.TransferTarget == 0;
        }

        if (RefusesForFullDisk is not null || cluster.Exclusion is not null)
        {
            return true;
        }

        if (core.Leader == 0)
        {
            return options.Follower == FollowerMode.Refuse || (_queuedSince != 0 && !MayWaitForLeader(_queuedSince));
        }

        if (options.Follower != FollowerMode.Forward || catchUp.IsLoading(time.Now))
        {
            return true;
        }

        if (cluster.IsBelowLevelMin)
        {
            // A leader of the last release does not raise the level for an absent member.
            return _queuedSince != 0 && time.Now - _queuedSince > options.LeaderWaitNs;
        }

        return catchUp.IsDone && (pending.IsCommitLate || (writes.HasRoom && pending.Bytes <= options.ForwardBytesMax));
    }

    /// <summary>No leader is known: whether a proposal that came at this time goes on waiting for one.</summary>
    public bool MayWaitForLeader(long since) =>
        options.Follower != FollowerMode.Refuse && time.Now - Math.Max(since, time.NoLeaderSince) <= options.LeaderWaitNs;

    /// <summary>Why a proposal cannot be executed now, certainly; null when it can be tried.</summary>
    public ProposalOutcome? RefusalNow()
    {
        if (cluster.Exclusion is { } reason)
        {
            return new ProposalOutcome(ProposalStatus.NoLeader, Reason: reason);
        }

        if (core.IsLeader)
        {
            var refusal = cluster.IsAlone ? persist.Refusal : null;
            return refusal is null ? null : new ProposalOutcome(ProposalStatus.Dropped, Reason: refusal);
        }

        if (RefusesForFullDisk is { } full)
        {
            return new ProposalOutcome(ProposalStatus.Dropped, cluster.AddressOf(core.Leader), full);
        }

        if (core.Leader == 0 && options.Follower != FollowerMode.Refuse)
        {
            return new ProposalOutcome(ProposalStatus.NoLeader);
        }

        if (options.Follower != FollowerMode.Forward)
        {
            return new ProposalOutcome(ProposalStatus.NotLeader, cluster.AddressOf(core.Leader));
        }

        return catchUp.IsLoading(time.Now) || cluster.IsBelowLevelMin ? new ProposalOutcome(ProposalStatus.Behind) : null;
    }

    /// <summary>Gives a sealed proposal its place among this node's: from here on they stay in order.</summary>
    public void Add(Proposal proposal, ReadOnlyMemory<byte> payload, ProposalOutcome? refusal)
    {
        if (refusal is null && core.IsLeader && !proposal.IsUrgent && entry.WriteRefusalOf(ref payload) is { } reason)
        {
            refusal = new ProposalOutcome(ProposalStatus.Dropped, Reason: reason);
        }

        if (payload.IsEmpty)
        {
            reads.Add(proposal, time.Now, refusal);
        }
        else
        {
            writes.Add(proposal, payload, refusal);
        }
    }
}
