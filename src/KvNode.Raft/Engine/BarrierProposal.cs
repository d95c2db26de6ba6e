using System.Diagnostics;

namespace KvNode.Raft.Engine;

/// <summary>A read of nothing: its place among the reads is all that is wanted. A follower that is about to serve a GET from its own state
/// proposes one, for example. It completes when the node has applied all that was acknowledged before it. Without that wait, the GET could miss a
/// write whose reply another client already has.</summary>
internal sealed class BarrierProposal : Proposal
{
    private readonly TaskCompletionSource<ProposalOutcome> _done = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _lastStepAt;

    /// <summary>Its caller answers without it too, and sends no client to the leader.</summary>
    public bool IsOptional { get; init; }

    /// <summary>No lease may answer it, whatever this node's other reads trust.</summary>
    public bool NeedsQuorum { get; init; }

    /// <summary>Gets the outcome on the engine's thread, for a caller that does not use <see cref="ProposeAsync"/>.</summary>
    public Action<ProposalOutcome>? Ended { get; init; }

    public override bool IsIndependent => true;

    public override ReadOnlyMemory<byte> Seal() => default;

    public override void OnStep(ProposalStep reached) => _lastStepAt = Stopwatch.GetTimestamp();

    public override void Complete(ProposalOutcome outcome)
    {
        _done.SetResult(outcome);
        Ended?.Invoke(outcome);
    }

    public async Task<ReadBarrier> ProposeAsync(RaftEngine engine)
    {
        engine.Propose(this);
        var outcome = await _done.Task;
        return new ReadBarrier(outcome, engine.AppliedIndex) { CommittedAt = outcome.Status == ProposalStatus.Committed ? _lastStepAt : 0 };
    }
}
