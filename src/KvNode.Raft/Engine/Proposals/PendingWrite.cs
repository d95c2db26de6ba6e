namespace KvNode.Raft.Engine;

/// <summary>A write between being taken and being answered.</summary>
internal struct PendingWrite
{
    public required Proposal Proposal { get; init; }

    public required ReadOnlyMemory<byte> Payload { get; init; }

    /// <summary>Ascending, from 1: by it the write is executed once, however often it reaches the log.</summary>
    public required ulong Sequence { get; init; }

    /// <summary>Monotonic nanoseconds when it was taken.</summary>
    public required long Since { get; init; }

    /// <summary>Of the entry in which it went to this node's log last; 0 before. Only for <see cref="ProposalSteps"/>.</summary>
    public ulong Index { get; set; }

    /// <summary>A leader has it now.</summary>
    public bool IsGiven { get; private set; }

    /// <summary>A leader had it at some time: it may be in a log.</summary>
    public bool MayExist { get; private set; }

    /// <summary>A leader had it before the present one: a refusal says nothing about that time.</summary>
    public bool WasGivenTwice { get; private set; }

    /// <summary>The term of the last leader that had it. No entry of a later term can hold it, unless it is given again.</summary>
    public ulong GivenTerm { get; private set; }

    /// <summary>The write was given up, and this node may still apply it.</summary>
    public bool IsInDoubt { get; private set; }

    /// <summary>To be answered with <see cref="Outcome"/>.</summary>
    public bool IsFailed { get; private set; }

    public ProposalOutcome Outcome { get; private set; }

    /// <summary>It has to be brought to a leader.</summary>
    public readonly bool IsWaiting => !IsGiven && !IsFailed;

    public void Give(ulong term)
    {
        GivenTerm = term;
        IsGiven = true;
        WasGivenTwice = MayExist;
        MayExist = true;
    }

    /// <summary>The leader has changed, or the way to it.</summary>
    public void GiveAgain() => IsGiven = false;

    /// <summary>The leader has not taken it, so it is only in a log if an earlier one took it.</summary>
    public void Refuse() => MayExist = WasGivenTwice;

    /// <summary>This leader has taken it back out of its log.</summary>
    /// <param name="refusal">The answer, unless an earlier leader may have taken it.</param>
    public void Withdraw(ProposalOutcome refusal)
    {
        Refuse();
        GiveUp(refusal);
    }

    public void Fail(ProposalOutcome outcome)
    {
        IsFailed = true;
        IsInDoubt = false;
        Outcome = outcome;
    }

    /// <param name="refusal">The answer, unless the write may be in a log.</param>
    /// <param name="whyUnknown">The reason in that case. Null: the leader is lost to this node.</param>
    public void GiveUp(ProposalOutcome refusal, string? whyUnknown = null)
    {
        Fail(MayExist ? new ProposalOutcome(ProposalStatus.Unknown, Reason: whyUnknown) : refusal);
        IsInDoubt = MayExist;
    }

    /// <summary>Its answer when it will not be executed here any more.</summary>
    /// <param name="dropped">The outcome of what was certainly not executed.</param>
    public readonly Answer End(ProposalOutcome dropped) =>
        new(Proposal, IsFailed ? Outcome : MayExist ? new ProposalOutcome(ProposalStatus.Unknown) : dropped);
}
