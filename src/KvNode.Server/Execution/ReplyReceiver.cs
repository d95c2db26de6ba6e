using KvNode.Commands.Clients;
using KvNode.Protocol.Resp;
using KvNode.Sockets;

namespace KvNode.Server.Execution;

/// <summary>Receives the replies to proposed operations: a connection.</summary>
/// <remarks>It is a class and no interface, because each write calls about a dozen of its members. The native program caches only the first type that an
/// interface call meets, which is mostly one of the node's own receivers. Each call for a client would then search a hash table.</remarks>
internal abstract class ReplyReceiver
{
    /// <summary>The RESP version its replies are written in. Does not change while operations are outstanding.</summary>
    public abstract int Protocol { get; }

    /// <summary>The database that the operations speak of which are added next.</summary>
    public virtual int Database { get; protected set; }

    /// <summary>The <see cref="ProposerLane"/> of its operations, whose order is kept only within a lane. It never changes.</summary>
    public virtual int Lane => 0;

    /// <summary>The loop that may deliver the replies to the next operations. Null: the applier does, before it applies another entry.</summary>
    public virtual SocketLoop? Loop => null;

    /// <summary>The client, for statistics.</summary>
    public virtual ClientInfo? Info => null;

    /// <summary>The name of the user whose operations are added next; empty for the node's own.</summary>
    public virtual string User => "";

    /// <summary>The login by which these operations were admitted; null: they need no rights.</summary>
    public virtual ClientLogin? Login { get; init; }

    /// <inheritdoc cref="ClientLogin.UsersRevision"/>
    public virtual long UsersRevision => Login?.UsersRevision ?? long.MaxValue;

    /// <summary>Of the write that is added next; null: it has come on no link of another shard's front.</summary>
    public virtual WriteOrigin? Origin { get; init; }

    /// <summary>Null: its writes are never paced.</summary>
    public virtual Backlog? Backlog => null;

    /// <summary>Null: all its replies must be in memory.</summary>
    public virtual IFileSink? Files => null;

    /// <summary>The client has left, or the node ends its connection. Any thread.</summary>
    public virtual bool IsEnding => false;

    /// <summary>The client that waits for the replies, also if its session takes them first.</summary>
    public virtual ClientInfo? Waiter => Info;

    /// <summary>Stopwatch's time when the operations arrived that are added next. 0: they are no client's, and their time does not count.</summary>
    public virtual long ArrivedAt { get; init; }

    /// <summary>Counts the errors among the replies; null: nobody does.</summary>
    public virtual IErrorCounter? Counter { get => field ?? Info; init; }

    /// <summary>Other replies have their place behind the operations so far: the next ones must not be delivered with those.</summary>
    public abstract bool HasKept { get; }

    /// <summary>Its next reads have found an expired key. They may run again later if nothing else is outstanding behind them. The caller holds
    /// its lane's lock.</summary>
    public virtual bool MayRepeat(int reads) => false;

    /// <summary>Agrees that its reads move to an independent batch, if they are all that it has outstanding: see <see cref="LateReads"/>. The caller
    /// holds its lane's lock.</summary>
    public virtual bool TryMoveReads(int reads, CommandBatch target) => false;

    /// <summary>The client waits for the true outcome of its write, and takes no <c>-UNKNOWN</c> while the log can still tell. Any thread.</summary>
    public virtual bool AwaitsOutcome => false;

    /// <summary>Its write may be in a log, and has had no outcome in time. Only if it <see cref="AwaitsOutcome"/>. Apply thread; must not block.</summary>
    public virtual void NoteDoubt()
    {
    }

    /// <summary>Completes when no CLIENT PAUSE holds its writes. Any thread.</summary>
    public virtual Task WhenUnpausedAsync() => Task.CompletedTask;

    /// <summary>Ends the connection at once: the client has gone past a limit. Any thread.</summary>
    public abstract void CutOff(string reason);

    /// <summary>The next reply is an error that sends the client to another node. With <c>--hang-up</c> the connection ends before it. Any thread.</summary>
    public virtual void HangUp()
    {
    }

    /// <summary>
    /// Counts replies to outstanding operations that are kept for it, until <see cref="Release"/>: what they answer is not
    /// published yet, and others may have to be delivered before. Apply thread; must not block.
    /// </summary>
    /// <returns>False when the connection is over, because it has gone or has more kept than it may: they need not be.</returns>
    public abstract bool Hold(int bytes);

    /// <summary>So many of the bytes that <see cref="Hold"/> has counted will not come.</summary>
    public virtual void Drop(int bytes)
    {
    }

    /// <summary>Replies that were kept, before the next <see cref="Deliver"/>. Apply thread or <see cref="Loop"/>; must not block.</summary>
    /// <param name="replies">Valid during the call.</param>
    public abstract void Release(ReadOnlySpan<byte> replies);

    /// <summary>The next <see cref="Deliver"/> is that of a committed batch. Its thread.</summary>
    public virtual void NoteCommitted(int operations)
    {
    }

    /// <summary>Replies to the next outstanding operations, in the order they were proposed. Apply thread or <see cref="Loop"/>; must not block.</summary>
    /// <param name="replies">Valid during the call.</param>
    /// <param name="isPart">The next call follows at once: they can be sent together.</param>
    public abstract void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart);
}
