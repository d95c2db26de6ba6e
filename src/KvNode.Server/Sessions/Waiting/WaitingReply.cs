using System.Diagnostics;
using KvNode.Commands.Table;

namespace KvNode.Server.Sessions;

/// <summary>Gives the replies to the command of a <see cref="Sessions.Waiter"/> to the <see cref="WaitingClients"/>.</summary>
internal sealed class WaitingReply(SessionServices services, ClientConnection connection, Reader reader, Waiter waiter)
    : PopReply(services, connection, reader)
{
    private readonly WaitingClients _waiting = services.Waiting;

    /// <summary>The wait for its keys is no latency. The command counts from the moment at which it can run.</summary>
    public override long ArrivedAt => Stopwatch.GetTimestamp();

    public override bool AwaitsOutcome => waiter.Spec is WriteCommand;

    public override void NoteDoubt()
    {
        _waiting.NoteDoubt(waiter);
        base.NoteDoubt();
    }

    protected override void TakeOutcome(ReadOnlySpan<byte> replies)
    {
        if (replies.Length < Limits.ReservedReplyBytesMin)
        {
            // The client may wait on for any time.
            waiter.Connection?.ReleaseReplyRoom();
        }

        _waiting.Take(waiter, replies.ToArray());
    }
}
