using System.Diagnostics;
using KvNode.Commands.Table;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>The replies to the command of a client that waits, each time that it runs.</summary>
/// <remarks>A pop may be in a log that has no quorum for a while. If the node closed the connection then, the pop could still run later, and its
/// element would reach nobody. So the client waits for the pop's outcome without a time limit, unless its connection ends for another reason.</remarks>
internal sealed class WaitingReply(SessionServices services, ClientConnection connection, Reader reader, Waiter waiter)
    : InnerReply(services, connection, reader)
{
    private readonly WaitingClients _waiting = services.Waiting;
    private readonly Proposer _proposer = services.Proposer;
    private Doubt _doubt;

    private enum Doubt
    {
        None,
        Open,

        /// <summary>The connection has ended first, so the outcome has no receiver.</summary>
        Dropped,
    }

    /// <summary>The wait for its keys is no latency. The command counts from the moment at which it can run.</summary>
    public override long ArrivedAt => Stopwatch.GetTimestamp();

    public override bool AwaitsOutcome => waiter.Spec is WriteCommand;

    public override void NoteDoubt()
    {
        _doubt = Doubt.Open;
        _waiting.NoteDoubt(waiter);
        _ = AwaitOutcomeAsync();
    }

    protected override void Take(ReadOnlySpan<byte> replies, int operations)
    {
        if (Interlocked.CompareExchange(ref _doubt, Doubt.None, Doubt.Open) == Doubt.Dropped)
        {
            return;
        }

        if (replies.Length < Limits.ReservedReplyBytesMin)
        {
            // The client may wait on for any time.
            waiter.Connection?.ReleaseReplyRoom();
        }

        _waiting.Take(waiter, replies.ToArray());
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
            _waiting.Take(waiter, [(byte)'-', .. OutcomeError.OutcomeUnknown, .. "\r\n"u8]);
        }
    }
}
