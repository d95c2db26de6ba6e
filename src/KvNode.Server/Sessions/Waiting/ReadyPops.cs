using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Sockets;

namespace KvNode.Server.Sessions;

/// <summary>The blocking pops that <see cref="PassPops"/> has proposed for one session, and their outcome. One proposal is in flight at a time.</summary>
/// <remarks>The session calls <see cref="Propose"/>, and waits. The thread that has the outcome sends the replies, and wakes the session.</remarks>
internal sealed class ReadyPops(Session session) : PopReply(session.Services, session.Connection, session.Reader)
{
    private readonly Readiness _ended = new();
    private CommandSpec? _command;
    private int _count;

    /// <summary>So many of the proposed commands have got a reply. The others have had no effect.</summary>
    public int Answered { get; private set; }

    /// <summary>False: the buffer of the replies has grown, and an idle connection should not keep it.</summary>
    public bool IsWorthKeeping { get; private set; } = true;

    public override int Lane => session.Sink.Lane;

    public override SocketLoop? Loop => session.Sink.Loop;

    public override long ArrivedAt => session.Sink.ArrivedAt;

    /// <summary>Gives so many copies of a command to the log. Nothing else of the client is outstanding.</summary>
    public void Propose(CommandSpec command, ReadOnlySpan<byte> raw, int count, in WriteCost cost)
    {
        _command = command;
        _count = count;
        session.Connection.HasReadyPops = true;
        session.Connection.Replies.Expect(count);
        session.Lane.BeginTurn();
        session.Lane.AddCopies(this, raw, count, cost);
        session.Lane.EndTurn();
    }

    public ValueTask WhenEndedAsync() => _ended.WaitAsync(CancellationToken.None);

    /// <summary>The commands are equal, so the replies that are no null belong to the first ones.</summary>
    protected override void TakeOutcome(ReadOnlySpan<byte> replies)
    {
        var connection = session.Connection;
        var hasFound = false;
        Answered = 0;
        IsWorthKeeping = replies.Length <= Limits.KeptPopReplyBytesMax;
        while (!replies.IsEmpty)
        {
            var reply = _count == 1 ? replies : replies[..ReplyReader.LengthOfFirst(replies)];
            replies = replies[reply.Length..];
            if (OutcomeError.IsUnavailable(reply))
            {
                // A worker looks for another node when its connection ends. Many workers would end by the error.
                connection.CloseAfterReply();
            }
            else if (!BlockedReplies.IsNothing(reply) && !OutcomeError.IsPostponed(reply))
            {
                Answered++;
                hasFound |= BlockedReplies.IsFound(reply);
                session.Blocked.Count(_command!, reply, hasRun: false);
                connection.Replies.Deliver(reply, count: 0, isPart: true);
            }
        }

        if (hasFound)
        {
            session.Sink.NoteCommitted(_count);
        }

        session.Services.Waiting.EndReadyPops();
        connection.HasReadyPops = false;
        connection.Replies.Deliver([], _count);
        Wake();
    }

    /// <summary>The session must not go on within the applier's call.</summary>
    private void Wake()
    {
        if (session.Connection.Socket?.Loop is { } loop)
        {
            loop.Post(new LoopWork(static ended => ((Readiness)ended!).Set(), _ended));
        }
        else
        {
            NodeWork.Queue(static ended => ended.Set(), _ended);
        }
    }
}
