using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Takes the replies to a client's blocking command, each time that it runs, and keeps the client while the outcome is in doubt.</summary>
/// <remarks>A pop may be in a log that has no quorum for a while. If the node closed the connection then, the pop could still run later, and its
/// element would reach nobody. So the client waits for the pop's outcome without a time limit, unless its connection ends for another reason.</remarks>
internal abstract class PopReply(SessionServices services, ClientConnection connection, Reader reader) : InnerReply(services, connection, reader)
{
    private readonly Proposer _proposer = services.Proposer;
    private Doubt _doubt;

    private enum Doubt
    {
        None,
        Open,

        /// <summary>The connection has ended first, so the outcome has no receiver.</summary>
        Dropped,
    }

    public override bool AwaitsOutcome => true;

    public override void NoteDoubt()
    {
        _doubt = Doubt.Open;
        _ = AwaitOutcomeAsync();
    }

    /// <summary>Gets the replies of one proposal, or a single <c>-UNKNOWN</c> in their place. Any thread; must not block.</summary>
    protected abstract void TakeOutcome(ReadOnlySpan<byte> replies);

    protected sealed override void Take(ReadOnlySpan<byte> replies, int operations)
    {
        EndHolding();
        if (Interlocked.CompareExchange(ref _doubt, Doubt.None, Doubt.Open) != Doubt.Dropped)
        {
            TakeOutcome(replies);
        }
    }

    private async Task AwaitOutcomeAsync()
    {
        var ended = Waiter.Ended;
        while (_doubt == Doubt.Open && !ended.IsCancellationRequested)
        {
            await Task.Delay(Limits.DoubtProbeMilliseconds, ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
            _proposer.Doubts.Probe();
        }

        if (ended.IsCancellationRequested && Interlocked.CompareExchange(ref _doubt, Doubt.Dropped, Doubt.Open) == Doubt.Open)
        {
            TakeOutcome([(byte)'-', .. OutcomeError.OutcomeUnknown, .. "\r\n"u8]);
        }
    }
}
