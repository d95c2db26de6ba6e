using System.Buffers;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using KvNode.Native;

namespace KvNode.Sockets;

/// <summary>Hears of a socket's events in place of a task that waits for them. The methods must not block, and may be called without a cause.</summary>
public interface ISocketEvents
{
    /// <summary>Bytes have arrived, or the connection has ended.</summary>
    void OnReadable();

    /// <summary>The socket has room, or the connection has ended.</summary>
    void OnWritable();
}

/// <summary>
/// A socket that never blocks. It takes and gives what it can at once, and says when it can again, on the thread of its
/// <see cref="SocketLoop"/>.
/// </summary>
/// <remarks>One thread at a time receives, one at a time sends, any thread closes. When the connection is broken or closed, every
/// call throws an <see cref="IOException"/>.</remarks>
public sealed class PolledSocket
{
    private const int DroppedPieceBytes = 64 * 1024;

    private readonly Socket _socket;
    private readonly SafeSocketHandle _handle;
    private readonly Readiness _readable = new();
    private readonly Readiness _writable = new();
    private ISocketEvents? _events;

    // Only the portable path has one of these two, from the start on.
    private PipedSocket? _piped;
    private AcceptQueue? _accepted;

    private long _key;
    private long _resumedSends;
    private bool _hasProbed;
    private bool _wasFull;
    private volatile bool _isEnding;
    private volatile bool _isLingering;
    private int _isClosed;

    /// <summary>Owns the socket from here on, and polls it on the first loop.</summary>
    /// <exception cref="IOException">It cannot be polled; it is closed.</exception>
    public PolledSocket(Socket socket)
        : this(socket, SocketLoop.At(0)) => Start(events: null);

    /// <summary>Owns the socket from here on. <see cref="Start"/> must follow.</summary>
    public PolledSocket(Socket socket, SocketLoop loop)
    {
        (_socket, _handle, Loop) = (socket, socket.SafeHandle, loop);
        socket.Blocking = Platform.IsPortable;
    }

    public SocketLoop Loop { get; }

    /// <summary>The other end sends nothing more, although what it has sent may not have been received yet.</summary>
    public bool HasPeerEnded => _isEnding || (Platform.IsPortable && _piped is { HasPeerEnded: true });

    public bool IsClosed => Volatile.Read(ref _isClosed) != 0;

    /// <inheritdoc cref="TcpTimes.SinceLastBytesOf"/>
    public TimeSpan SinceLastBytes => TcpTimes.SinceLastBytesOf(_socket);

    /// <summary>An orderly end must go through <see cref="LingerAsync"/>. It turns false when the last byte of the other end is received.</summary>
    public bool Lingers { get; set; }

    /// <summary>The last <see cref="TryReceive"/> may have left something, of which no event will tell.</summary>
    public bool HasMore { get; private set; }

    /// <summary>Grows while the other end takes what the socket had no room for. Any thread.</summary>
    public long ResumedSends => Volatile.Read(ref _resumedSends);

    /// <summary>Begins the polling.</summary>
    /// <param name="events">Null: only tasks wait for the socket.</param>
    /// <exception cref="IOException">It cannot be polled; it is closed.</exception>
    public void Start(ISocketEvents? events, bool isListening = false)
    {
        (_events, _key) = (events, Loop.NewKey());
        try
        {
            if (Platform.IsPortable)
            {
                StartPortably(isListening);
                return;
            }

            Loop.Add(_key, this, _socket.Handle);
        }
        catch
        {
            _socket.Dispose();
            throw;
        }
    }

    /// <summary>As <see cref="HasPeerEnded"/>, also before the loop has heard of it. It asks the kernel. Any thread.</summary>
    public bool HasPeerEndedByNow() => Platform.IsPortable ? HasPeerEnded || IsClosed || _piped?.IsAtEnd() == true : IsHungUp(Linux.POLLRDHUP);

    /// <summary>Tells a close from a half-close, a round trip after its first call: only a closed socket answers urgent data with a reset. One thread at a time.</summary>
    public bool ProbeForClose()
    {
        if (Platform.IsPortable)
        {
            // The pipes carry no urgent data, so only a reset tells.
            return _piped!.IsBroken;
        }

        try
        {
            _hasProbed = _hasProbed || SocketCalls.SendUrgent(_handle) > 0;
        }
        catch (IOException)
        {
            // It is closed, or a Unix socket, which needs no probe.
            _hasProbed = true;
        }

        return IsHungUp(events: 0);
    }

    private bool IsHungUp(short events)
    {
        try
        {
            using var descriptor = new Descriptor(_handle);
            return Libc.IsHungUp(descriptor.Number, events);
        }
        catch (ObjectDisposedException)
        {
            return true;
        }
    }

    /// <summary>For a listening socket.</summary>
    /// <returns>Null: no client waits.</returns>
    /// <exception cref="SocketException">The system has no room for the connection.</exception>
    public Socket? TryAccept()
    {
        if (Platform.IsPortable)
        {
            return _accepted!.TryTake();
        }

        // Accept throws if nobody waits, and an exception costs more than this system call.
        return _socket.Poll(0, SelectMode.SelectRead) ? _socket.Accept() : null;
    }

    /// <summary>Completes when <see cref="TryReceive"/> may find something.</summary>
    public ValueTask WhenReadableAsync(CancellationToken cancellation = default) => HasMore ? default : _readable.WaitAsync(cancellation);

    /// <returns>0: the other end has finished. -1: nothing is there.</returns>
    public int TryReceive(Span<byte> bytes)
    {
        var received = Platform.IsPortable ? _piped!.Receive(bytes) : SocketCalls.Receive(_handle, bytes);

        // Less than there was room for is all that there was: what comes later is told. The end was told already.
        HasMore = received >= 0 && (received == bytes.Length || _isEnding);
        if (received == 0)
        {
            Lingers = false;
        }

        return received;
    }

    /// <returns>0 when the other end has finished.</returns>
    // Pooled: a plain async method would allocate for each wait.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<int> ReceiveAsync(Memory<byte> bytes, CancellationToken cancellation)
    {
        int received;
        do
        {
            await WhenReadableAsync(cancellation);
        }
        while ((received = TryReceive(bytes.Span)) < 0);

        return received;
    }

    /// <returns>Bytes taken; 0 when the socket has no room.</returns>
    public int TrySend(ReadOnlySpan<byte> bytes)
    {
        // Each reply, acknowledgement and vote passes here.
        if (Loop.Scope.HasFailed)
        {
            throw new IOException("the node has failed");
        }

        var sent = Platform.IsPortable ? _piped!.Send(bytes) : SocketCalls.Send(_handle, bytes);
        if (_wasFull && sent > 0)
        {
            Volatile.Write(ref _resumedSends, _resumedSends + 1);
        }

        _wasFull = sent < bytes.Length;
        return sent;
    }

    /// <summary>Sends all of it.</summary>
    public ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation = default)
    {
        var sent = TrySend(bytes.Span);
        return sent == bytes.Length ? default : SendRestAsync(bytes[sent..], cancellation);
    }

    /// <summary>Sends nothing more, drops what arrives until the other end has finished too, and closes. Nobody else may receive or send any more.</summary>
    /// <remarks>A closed socket answers unread or later bytes with a reset. The reset drops what is unsent, and many clients then drop what they
    /// have not read. So a client that keeps sending would lose its last replies by a plain <see cref="Close"/>.</remarks>
    /// <param name="patience">Ends the wait for the other end.</param>
    public async Task LingerAsync(CancellationToken patience)
    {
        _isLingering = true;
        try
        {
            await (_piped?.WhenSentAsync(patience) ?? Task.CompletedTask);
            _socket.Shutdown(SocketShutdown.Send);
            while (TryDropReceived() && !patience.IsCancellationRequested)
            {
                await (HasMore ? SocketLoop.LeaveAsync() : _readable.WaitAsync(patience));
            }
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException or OperationCanceledException)
        {
            // The connection is broken, or the other end takes too long.
        }

        Close();
    }

    /// <summary>Ends the connection at once. Any number of times.</summary>
    public void Close()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
        {
            return;
        }

        Loop.Remove(_key);
        if (Platform.IsPortable)
        {
            _ = _piped?.CloseAsync() ?? _accepted?.CloseAsync();
        }
        else
        {
            ShutDown();
        }

        // Not here: the caller may hold what the waiting code needs. The end of the loop's pass spares a thread of the pool.
        var tell = new LoopWork(static socket => ((PolledSocket)socket!).Tell(isWritable: true, isReadable: true), this);
        if (!Loop.IsCurrent || !SocketLoop.TrySendWithPass(tell))
        {
            NodeWork.Queue(Loop.Scope, static work => work.Run(), tell);
        }
    }

    internal void OnEvents(SocketEvents events)
    {
        const SocketEvents Ends = SocketEvents.PeerEnded | SocketEvents.Ended | SocketEvents.Failed;
        if ((events & Ends) != SocketEvents.None)
        {
            // Never back to false: two threads may be here while one takes over the polling.
            _isEnding = true;
        }

        Tell((events & SocketEvents.Writable) != SocketEvents.None || _isEnding, (events & SocketEvents.Readable) != SocketEvents.None || _isEnding);
    }

    private void StartPortably(bool isListening)
    {
        void Raise(SocketEvents events) => ((EventQueue)Loop.Events).Add(_key, events);

        // These come first, because the loop may close the socket as soon as it knows it.
        _piped = isListening ? null : new PipedSocket(_socket, Raise);
        _accepted = isListening ? new AcceptQueue(_socket, Raise) : null;
        Loop.Add(_key, this, file: 0);
        _piped?.Start();
    }

    /// <returns>False: the other end has finished.</returns>
    private bool TryDropReceived()
    {
        using var piece = MemoryPool<byte>.Shared.Rent(DroppedPieceBytes);
        return TryReceive(piece.Memory.Span) != 0;
    }

    private void ShutDown()
    {
        try
        {
            _socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The other end was faster.
        }

        _socket.Dispose();
    }

    private void Tell(bool isWritable, bool isReadable)
    {
        if (isWritable)
        {
            // Another node's connection sends past its pipe.
            _writable.Set();
            _events?.OnWritable();
        }

        if (isReadable && (_events is null || _isLingering))
        {
            _readable.Set();
        }

        if (isReadable)
        {
            _events?.OnReadable();
        }
    }

    private async ValueTask SendRestAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        while (!bytes.IsEmpty)
        {
            await _writable.WaitAsync(cancellation);
            bytes = bytes[TrySend(bytes.Span)..];
        }
    }
}
