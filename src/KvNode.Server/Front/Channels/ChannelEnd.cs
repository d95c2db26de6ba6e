using System.IO.Pipelines;

namespace KvNode.Server.Front;

/// <summary>A message of a front that passes the commands in its channel. ON THE WIRE.</summary>
internal enum ChannelSignal
{
    /// <summary>The client sends nothing more.</summary>
    Ended = 1,

    /// <summary>The blocked command answers as if its time had run out.</summary>
    TimeOut = 2,

    /// <summary>It answers UNBLOCKED.</summary>
    Unblock = 3,
}

/// <summary>The called end of a <see cref="Link"/> reports this at its start, and with each beat.</summary>
/// <param name="Id">The link's name in the shard's log.</param>
/// <param name="Index">Of an entry that the shard has committed.</param>
internal readonly record struct LinkPosition(ulong Id, ulong Index);

/// <summary>The front or the session at one end of a channel. Any thread.</summary>
internal interface IChannelUser
{
    /// <summary>Bytes have come.</summary>
    /// <param name="mayRunHere">The caller holds no lock, so the user may go on within this call.</param>
    void OnInput(bool mayRunHere);

    void OnSignal(ChannelSignal signal);

    /// <summary>The other end or the link has closed the channel. The caller may hold a lock.</summary>
    void OnClosed();
}

/// <summary>One end of a channel: a pair of byte streams between a front and a session, in memory or on a <see cref="Link"/>. Any thread.</summary>
internal abstract class ChannelEnd : IDuplexPipe
{
    private int _isClosed;
    private long _seenByOther = long.MaxValue;

    protected ChannelEnd()
    {
        Inbox = new ChannelInbox(Grant);
        Outbox = new ChannelOutbox(this);
    }

    public ChannelInbox Inbox { get; }

    public ChannelOutbox Outbox { get; }

    /// <summary>It is set before the first bytes are sent.</summary>
    public IChannelUser? User { get; set; }

    public bool IsClosed => Volatile.Read(ref _isClosed) != 0;

    /// <summary>The closed channel's other end has never seen a byte beyond so many. Commands there have not run, and never will.</summary>
    public long SeenByOther => Volatile.Read(ref _seenByOther);

    public long HeldBytes => Inbox.HeldBytes + Outbox.HeldBytes;

    /// <summary>Its link should get no further commands.</summary>
    public virtual bool IsRetired => false;

    /// <summary>Its number on its link.</summary>
    public virtual uint Id => 0;

    /// <summary>The other end's shard has committed this entry, so a write that is sent now gets a later one.</summary>
    public virtual ulong CommittedIndex => 0;

    /// <summary>The first report of its link, if that has broken. Null: it has not, or nothing is known of it.</summary>
    public virtual LinkPosition? BrokenLink => null;

    PipeReader IDuplexPipe.Input => Inbox;

    PipeWriter IDuplexPipe.Output => Outbox;

    /// <summary>Takes bytes for which there is credit, and runs no code of the other end. Under the outbox's lock.</summary>
    /// <returns>False: there is no room now, and <see cref="ChannelOutbox.Resume"/> follows.</returns>
    public abstract bool TrySend(ReadOnlySpan<byte> bytes);

    /// <summary>Follows <see cref="TrySend"/>, outside of that lock.</summary>
    public abstract void Deliver();

    public abstract void Signal(ChannelSignal signal);

    /// <summary>The other end still gets the bytes that have left the outbox. It runs no waiting code.</summary>
    public void Close()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) == 0)
        {
            Inbox.End(dropsUnseen: true);
            Outbox.Break();
            SendClose(Inbox.SeenBytes);
        }
    }

    /// <param name="seenBytes">See <see cref="SeenByOther"/>; <see cref="long.MaxValue"/>: nobody knows.</param>
    public void NoteClosed(long seenBytes)
    {
        Volatile.Write(ref _seenByOther, Math.Min(SeenByOther, seenBytes));
        if (Interlocked.Exchange(ref _isClosed, 1) == 0)
        {
            Inbox.End(dropsUnseen: false);
            Outbox.Break();
            User?.OnClosed();
        }
    }

    protected abstract void Grant(int bytes);

    protected abstract void SendClose(long seenBytes);
}

/// <summary>One end of a channel to a session at the front's own node.</summary>
internal sealed class MemoryChannelEnd : ChannelEnd
{
    // A session sends under the lock of its output, often on the apply thread. A front holds no lock.
    private readonly bool _isFront;
    private MemoryChannelEnd _other = null!;

    private MemoryChannelEnd(bool isFront) => _isFront = isFront;

    public static (ChannelEnd Front, ChannelEnd Session) CreatePair()
    {
        var front = new MemoryChannelEnd(isFront: true);
        front._other = new MemoryChannelEnd(isFront: false) { _other = front };
        return (front, front._other);
    }

    public override bool TrySend(ReadOnlySpan<byte> bytes)
    {
        _other.Inbox.Append(bytes);
        return true;
    }

    public override void Deliver() => _other.User?.OnInput(mayRunHere: _isFront);

    public override void Signal(ChannelSignal signal) => _other.User?.OnSignal(signal);

    protected override void Grant(int bytes) => _other.Outbox.Resume(bytes);

    protected override void SendClose(long seenBytes) => _other.NoteClosed(seenBytes);
}
