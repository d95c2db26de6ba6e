using KvNode.Commands.Clients;
using KvNode.Server.Execution;
using KvNode.Sockets;

namespace KvNode.Server.Sessions;

/// <summary>Takes the replies to a client's outstanding operations from the apply thread to the client.</summary>
/// <param name="loop">Null: the node has a single loop, or the connection has none.</param>
internal sealed class ReplySink(ClientConnection connection, Reader reader, SocketLoop? loop) : ReplyReceiver, IFileSink
{
    private readonly ReplyQueue _replies = connection.Replies;
    private readonly RequestTimer _timer = connection.Timer;
    private readonly SharedBarrier _barrier = reader.Shared;

    public override ClientInfo Info { get; } = connection.Info;

    public override int Lane { get; } = connection.Socket?.Loop.Index ?? 0;

    // A client that caches hears of each own write right after its reply, so a later one must not be applied before.
    public override SocketLoop? Loop => Info.Tracking is null ? loop : null;

    public override int Protocol => Info.Protocol;

    public override int Database => Info.Database;

    public override string User => Info.User;

    public override ClientLogin Login => connection.Login;

    public override long ArrivedAt => _timer.ArrivedAt;

    public override bool HasKept => _replies.KeptBytes > 0;

    public override long UsersRevision => connection.Login.UsersRevision;

    public override WriteOrigin? Origin => connection.Channel?.OriginOf(connection, OriginKind.Answered);

    public override Backlog Backlog => field ??= new Backlog(this);

    public override bool IsEnding => connection.IsEnding;

    public override IFileSink Files => this;

    public long UnsentBytes => connection.Output.KeptBytes;

    /// <summary>About what the writes add to the size of the data, since nothing was outstanding. The session's thread.</summary>
    public long WrittenBytes { get; set; }

    /// <summary>About what the writes since then return of stored values. The session's thread.</summary>
    public long PoppedBytes { get; set; }

    public bool HasHadLongReply { get; set; }

    /// <summary>The batch of the last outstanding operation, if that is a read. While reads are outstanding, the lane's lock guards it.</summary>
    public CommandBatch? LastReads { get; set; }

    public override bool MayRepeat(int reads) => _replies.Outstanding == reads && !reader.HasOwnClock;

    public override bool TryMoveReads(int reads, CommandBatch target)
    {
        if (_replies.Outstanding != reads)
        {
            return false;
        }

        // The client's next commands wait for that batch, because the lane's open one may be ahead of it.
        LastReads = target;
        return true;
    }

    public override Task WhenUnpausedAsync() => connection.WhenUnpausedAsync(connection.Gone);

    public override void CutOff(string reason) => connection.CutOff(reason);

    public override void HangUp() => connection.HangUp();

    public override bool Hold(int bytes) => connection.Output.Hold(bytes);

    public override void Drop(int bytes) => connection.Output.Release(bytes);

    public override void Release(ReadOnlySpan<byte> replies)
    {
        HasHadLongReply |= replies.Length >= Limits.ReservedReplyBytesMin;
        connection.Output.Release(replies.Length);
        _replies.Stream(replies);
    }

    public void Release(FilePart part)
    {
        HasHadLongReply |= part.Length >= Limits.ReservedReplyBytesMin;
        _replies.Stream(part);
    }

    public override void NoteCommitted(int operations) => _barrier.NoteCommitted(operations);

    public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart)
    {
        HasHadLongReply |= replies.Length >= Limits.ReservedReplyBytesMin;
        _replies.Deliver(replies, operations, isPart);
        if (Info.Tracking is { HasOwn: true } tracking)
        {
            tracking.SendOwn();
        }
    }
}

/// <summary>Takes the reply to a command that the session gives in its client's place. The client does not get it.</summary>
internal class InnerReply(SessionServices services, ClientConnection connection, Reader reader) : OwnReplies
{
    private readonly TaskCompletionSource<byte[]> _reply = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _heldBytes;

    public override int Protocol => connection.Info.Protocol;

    public override int Database => connection.Info.Database;

    public override string User => connection.Info.User;

    public OriginKind Kind { get; init; } = OriginKind.Step;

    public override WriteOrigin? Origin => connection.Channel?.OriginOf(connection, Kind);

    /// <summary>False for a client that waits, which keeps its place among the others.</summary>
    public bool MayBePaced { get; init; }

    public override Backlog? Backlog => MayBePaced ? field ??= new Backlog(this) : null;

    public override ClientInfo Waiter => connection.Info;

    /// <exception cref="OperationCanceledException">The client is gone.</exception>
    public Task<byte[]> WaitAsync() => _reply.Task.WaitAsync(connection.Gone);

    public override void CutOff(string reason) => connection.CutOff(reason);

    public override void HangUp() => connection.HangUp();

    public override bool MayRepeat(int reads) => !reader.HasOwnClock;

    public override bool TryMoveReads(int reads, CommandBatch target) => true;

    public override bool Hold(int bytes)
    {
        _heldBytes += bytes;
        if (_heldBytes > services.Options.OutputBufferBytesMax)
        {
            CutOff("output buffer limit reached");
        }

        return !connection.Output.Closed;
    }

    /// <summary>The replies that <see cref="Hold"/> has counted are delivered.</summary>
    protected void EndHolding() => _heldBytes = 0;

    protected override void Take(ReadOnlySpan<byte> replies, int operations) => _reply.SetResult(replies.ToArray());
}
