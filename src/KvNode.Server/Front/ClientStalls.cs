using KvNode.Server.Sessions;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>Tells a client that has given up from one that has only sent its last commands. The front's task.</summary>
/// <remarks>A client may send 100 SETs and close at once, and expects them all to be stored. But a library that closes after its timeout sends the same
/// commands again on a new connection, so the rest of the old pipeline must not run. Both closes look alike, and only a long wait tells them apart.</remarks>
internal sealed class ClientStalls(Session session)
{
    private long _waitBeganMs = Environment.TickCount64;
    private long _sentAtMs;
    private bool _hasStalled = HasLainUnread(session.Connection.Socket);
    private bool _hasWritten;

    /// <summary>The time since the client's commands have last made progress.</summary>
    public TimeSpan PresentWait => TimeSpan.FromMilliseconds(Environment.TickCount64 - _waitBeganMs);

    /// <summary>The client has closed, and one wait since its last pause was long.</summary>
    public bool HasGivenUp => HasStalled && (HasEnded || session.Connection.Socket?.HasPeerEndedByNow() == true);

    // A dismissed client still waits for its replies.
    private bool HasEnded => session.Info.Ended.IsCancellationRequested && !session.Connection.IsDismissed;

    /// <summary>A write has run since the client's last pause, and a wait was long. If the client's timeout ended a further wait, that write would come again.</summary>
    public bool RisksRepeat => _hasWritten && HasStalled;

    /// <summary>The client has sent a write since its last pause. That write may still wait for its turn.</summary>
    public bool HasSentWrite { get; private set; }

    /// <summary>The time since the last request has left, or since its pipeline has begun. It is known only with a write.</summary>
    public TimeSpan SinceSent => TimeSpan.FromMilliseconds(Environment.TickCount64 - _sentAtMs);

    private bool HasStalled => _hasStalled || PresentWait.TotalMilliseconds > FrontLimits.StallMilliseconds;

    /// <summary>Commands have come while the front was waiting for its client.</summary>
    /// <param name="arrivedMs">As <see cref="Environment.TickCount64"/>.</param>
    public void Restart(long arrivedMs)
    {
        _waitBeganMs = arrivedMs;
        _hasStalled = session.Connection.Socket is { HasPeerEnded: true } socket && HasLainUnread(socket);
        _hasWritten = false;
        HasSentWrite = false;
    }

    /// <summary>A pipeline begins, or one of its requests leaves.</summary>
    public void NoteSent(bool hasWrite)
    {
        HasSentWrite |= hasWrite;
        if (HasSentWrite)
        {
            _sentAtMs = Environment.TickCount64;
        }
    }

    /// <summary>A command or a run has its replies.</summary>
    public void NoteProgress(bool hasWritten)
    {
        _hasWritten |= hasWritten;
        var nowMs = Environment.TickCount64;
        _hasStalled |= nowMs - _waitBeganMs > FrontLimits.StallMilliseconds;
        _waitBeganMs = nowMs;
    }

    /// <summary>The client has waited for this node itself, which was frozen, for example.</summary>
    private static bool HasLainUnread(PolledSocket? socket) => socket?.SinceLastBytes.TotalMilliseconds > FrontLimits.StallMilliseconds;
}
