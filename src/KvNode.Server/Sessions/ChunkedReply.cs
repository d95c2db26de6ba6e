namespace KvNode.Server.Sessions;

/// <summary>One chunked reply, and how far its client is behind. The session reports; any thread may ask.</summary>
/// <param name="address">The client's, for the log.</param>
/// <param name="cutOff">Ends the connection.</param>
/// <param name="beganAt">Bytes that the store had replaced when the reply began.</param>
internal sealed class ChunkedReply(string address, Action<string> cutOff, long beganAt, TimeProvider time)
{
    private readonly Lock _lock = new();
    private TimeSpan _waited;
    private TimeSpan _lag;

    // Time that the client has for the piece that it is taking now.
    private TimeSpan _allowed;
    private long? _sentAt;

    public string Address => address;

    /// <summary>The session raises it if it opens its view later.</summary>
    public long BeganAt { get; set; } = beganAt;

    /// <summary>It has been told to end.</summary>
    public bool IsCutOff { get; private set; }

    /// <summary>For how long the node has waited for this client, in all.</summary>
    public TimeSpan Waited
    {
        get
        {
            lock (_lock)
            {
                return _waited + WaitedNow;
            }
        }
    }

    /// <summary>How far the client is behind <see cref="Limits.StreamBytesPerSecondMin"/>. It can catch up, but not get
    /// ahead.</summary>
    public TimeSpan Lag
    {
        get
        {
            lock (_lock)
            {
                return LagNow;
            }
        }
    }

    private TimeSpan WaitedNow => _sentAt is { } since ? time.GetElapsedTime(since) : TimeSpan.Zero;

    private TimeSpan LagNow => _lag + WaitedNow - _allowed is var lag && lag > TimeSpan.Zero ? lag : TimeSpan.Zero;

    /// <summary>The node waits for the client from now on.</summary>
    public void Sent(long bytes)
    {
        lock (_lock)
        {
            _allowed = TimeSpan.FromSeconds((double)bytes / Limits.StreamBytesPerSecondMin);
            _sentAt = time.GetTimestamp();
        }
    }

    /// <summary>The client has taken what was sent.</summary>
    public void Taken()
    {
        lock (_lock)
        {
            _lag = LagNow;
            _waited += WaitedNow;
            _allowed = TimeSpan.Zero;
            _sentAt = null;
        }
    }

    public void CutOff(string reason)
    {
        IsCutOff = true;
        cutOff(reason);
    }
}
