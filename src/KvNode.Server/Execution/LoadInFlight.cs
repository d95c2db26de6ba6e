using KvNode.Commands;
using KvNode.Raft;

namespace KvNode.Server.Execution;

/// <summary>Gives batches to the engine in the order of their arrival, while the expected load of those in flight leaves room. Any thread.</summary>
internal sealed class LoadInFlight(IConsensusEngine engine)
{
    private readonly Lock _lock = new();
    private readonly Queue<CommandBatch> _waiting = new();
    private long _load;

    /// <param name="batch">Nothing is added to it any more.</param>
    public void Propose(CommandBatch batch)
    {
        using var locked = _lock.EnterScope();
        batch.CountedIn = this;
        _waiting.Enqueue(batch);
        ProposeWaiting(CommandLimits.BatchLoadMax);
    }

    public void End(CommandBatch batch, ProposalOutcome outcome)
    {
        using var locked = _lock.EnterScope();
        _load -= batch.ExpectedLoad;

        // One after the other, each batch would wait anew for a leader.
        ProposeWaiting(FailureReplies.SendsAway(outcome) ? long.MaxValue : CommandLimits.BatchLoadMax);
    }

    private void ProposeWaiting(long loadMax)
    {
        while (_waiting.TryPeek(out var next) && (_load == 0 || _load + next.ExpectedLoad <= loadMax))
        {
            _load += next.ExpectedLoad;
            engine.Propose(_waiting.Dequeue());
        }
    }
}
