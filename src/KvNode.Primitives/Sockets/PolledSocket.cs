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
    private readonly Socket _socket;
    private readonly SafeSocketHandle _handle;
    private readonly Readiness _readable = new();
    private readonly Readiness _writable = new();
    private ISocketEvents? _events;
    private long _key;
    private long _resumedSends;
    private bool _hasProbed;
    private bool _wasFull;
    private volatile bool _isEnding;
    private int _isClosed;

    /// <summary>Owns the socket from here on, and polls it on the first loop.</summary>
    /// <exception cref="IOException">It cannot be polled; it is closed.</exception>
    public PolledSocket(Socket socket)
        : this(socket, SocketLoop.At(0)) => Start(events: null);

    /// <summary>Owns the socket from here on. <see cref="Start"/> must follow.</summary>
    public PolledSocket(Socket socket, SocketLoop loop)
    {
        (_socket, _handle, Loop) = (socket, socket.SafeHandle, loop);
        socket.Blocking = false;
    }

    public SocketLoop Loop { get; }

    /// <summary>The other end sends nothing more, although what it has sent may not have been received yet.</summary>
    public bool HasPeerEnded => _isEnding;

    public bool IsClosed => Volatile.Read(ref _isClosed) != 0;

    /// <summary>The last <see cref="TryReceive"/> may have left something, of which no event will tell.</summary>
    public bool HasMore { get; private set; }

    /// <summary>Grows while the other end takes what the socket had no room for. Any thread.</summary>
    public long ResumedSends => Volatile.Read(ref _resumedSends);

    /// <summary>Begins the polling.</summary>
    /// <param name="events">Null: only tasks wait for the socket.</param>
    /// <exception cref="IOException">It cannot be polled; it is closed.</exception>
    public void Start(ISocketEvents? events)
    {
        (_events, _key) = (events, Loop.NewKey());
        try
        {
            Loop.Add(_key, this, (int)_socket.Handle);
        }
        catch
        {
            _socket.Dispose();
            throw;
        }
    }

    /// <summary>As <see cref="HasPeerEnded"/>, also before the loop has heard of it. It asks the kernel. Any thread.</summary>
    public bool HasPeerEndedByNow() => IsHungUp(Linux.POLLRDHUP);

    /// <summary>Tells a close from a half-close, a round trip after its first call: only a closed socket answers urgent data with a reset. One thread at a time.</summary>
    public bool ProbeForClose()
    {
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

    /// <summary>Completes when <see cref="TryReceive"/> may find something.</summary>
    public ValueTask WhenReadableAsync(CancellationToken cancellation = default) => HasMore ? default : _readable.WaitAsync(cancellation);

    /// <returns>0: the other end has finished. -1: nothing is there.</returns>
    public int TryReceive(Span<byte> bytes)
    {
        var received = SocketCalls.Receive(_handle, bytes);

        // Less than there was room for is all that there was: what comes later is told. The end was told already.
        HasMore = received >= 0 && (received == bytes.Length || _isEnding);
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

        var sent = SocketCalls.Send(_handle, bytes);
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

    /// <summary>Ends the connection at once. Any number of times.</summary>
    public void Close()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
        {
            return;
        }

        Loop.Remove(_key);
        try
        {
            _socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The other end was faster.
        }

        _socket.Dispose();

        // Not here: the caller may hold what the waiting code needs. The end of the loop's pass spares a thread of the pool.
        var tell = new LoopWork(static socket => ((PolledSocket)socket!).Tell(isWritable: true, isReadable: true), this);
        if (!Loop.IsCurrent || !SocketLoop.TrySendWithPass(tell))
        {
            NodeWork.Queue(Loop.Scope, static work => work.Run(), tell);
        }
    }

    internal void OnEvents(Epoll.Events events)
    {
        const Epoll.Events Ends = Epoll.Events.PeerEnded | Epoll.Events.Ended | Epoll.Events.Failed;
        if ((events & Ends) != Epoll.Events.None)
        {
            // Never back to false: two threads may be here while one takes over the polling.
            _isEnding = true;
        }

        Tell((events & Epoll.Events.Writable) != Epoll.Events.None || _isEnding, (events & Epoll.Events.Readable) != Epoll.Events.None || _isEnding);
    }

    private void Tell(bool isWritable, bool isReadable)
    {
        if (isWritable)
        {
            // Another node's connection sends past its pipe.
            _writable.Set();
            _events?.OnWritable();
        }

        if (isReadable && _events is null)
        {
            _readable.Set();
        }
        else if (isReadable)
        {
            _events!.OnReadable();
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
