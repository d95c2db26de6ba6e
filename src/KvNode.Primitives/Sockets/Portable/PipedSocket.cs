using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using KvNode.Native;
using Pipelines.Sockets.Unofficial;

namespace KvNode.Sockets;

/// <summary>The twin of <see cref="SocketCalls"/> and of the kernel's events. Pipelines.Sockets.Unofficial receives into a pipe, and this class
/// takes and gives bytes without waiting.</summary>
/// <remarks>Threads are as for <see cref="PolledSocket"/>. A send that the system takes at once is there when <see cref="Send"/> returns.
/// Sends bypass the library's second pipe. After a failed send, the library reports the flush as done, and then completes both ends of that pipe.
/// The next write would throw, or copy into a buffer that is back in the pool.</remarks>
#pragma warning disable CA1001 // CloseAsync disposes the connection
internal sealed class PipedSocket
#pragma warning restore CA1001
{
    private const int PieceBytesMax = 64 * 1024;

    // The system's buffer of a socket holds no more. A client's close cannot have arrived behind more than that.
    private const long ReadAheadBytesMax = 16 << 20;

    private static readonly TimeSpan DrainTimeMax = TimeSpan.FromSeconds(30);

    private static readonly PipeOptions Options = new(
        pool: null, PipeScheduler.Inline, PipeScheduler.Inline, minimumSegmentSize: 16 * 1024, useSynchronizationContext: false);

    private readonly Socket _socket;
    private readonly SocketConnection _connection;
    private readonly Action<SocketEvents> _tell;
    private readonly Readiness _taken = new();

    // Guards the next five.
    private readonly Lock _lock = new();
    private ReadOnlySequence<byte> _unread;
    private Task _sending = Task.CompletedTask;
    private bool _hasReadAll;
    private bool _isClosed;
    private Exception? _failure;

    /// <param name="socket">It is connected, and belongs to this object from here on.</param>
    /// <param name="tell">Gets each event, on any thread. It must not call back.</param>
    public PipedSocket(Socket socket, Action<SocketEvents> tell)
    {
        (_socket, _tell) = (socket, tell);
        _connection = SocketConnection.Create(socket, Options, Options, SocketConnectionOptions.ZeroLengthReads);
    }

    /// <summary>The other end sends nothing more, or the connection is broken.</summary>
    public bool HasPeerEnded => _connection.ShutdownKind != PipeShutdownKind.None || Volatile.Read(ref _failure) is not null;

    public bool IsBroken => Volatile.Read(ref _failure) is not null || Volatile.Read(ref _isClosed);

    /// <summary>Begins to tell of events. As with epoll, the first one says that there is room.</summary>
    public void Start()
    {
        _tell(SocketEvents.Writable);
        _ = ReceiveAllAsync();
    }

    /// <summary>Asks the system whether the other end's close is the next thing to receive. Any thread.</summary>
    /// <remarks>Such a socket is readable and has no bytes. An open one looks the same if the library receives between these two questions.
    /// The library counts each receive before it begins the next, so that cannot happen twice while its count stays the same.</remarks>
    public bool IsAtEnd()
    {
        try
        {
            var received = _connection.BytesRead;
            return IsReadableAndEmpty() && IsReadableAndEmpty() && received == _connection.BytesRead;
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return true;
        }

        bool IsReadableAndEmpty() => _socket.Poll(0, SelectMode.SelectRead) && _socket.Available == 0;
    }

    /// <inheritdoc cref="SocketCalls.Receive"/>
    public int Receive(Span<byte> bytes)
    {
        int count;
        lock (_lock)
        {
            if (_unread.IsEmpty || _isClosed)
            {
                ThrowIfBroken();
                return _hasReadAll ? 0 : -1;
            }

            count = (int)Math.Min(bytes.Length, _unread.Length);
            _unread.Slice(0, count).CopyTo(bytes);
            _unread = _unread.Slice(count);
            if (!_unread.IsEmpty)
            {
                return count;
            }
        }

        _taken.Set();
        return count;
    }

    /// <inheritdoc cref="SocketCalls.Send"/>
    public int Send(ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            ThrowIfBroken();
            var sent = 0;
            while (sent < bytes.Length && _sending.IsCompleted)
            {
                var piece = bytes.Slice(sent, Math.Min(bytes.Length - sent, PieceBytesMax));
                var copy = ArrayPool<byte>.Shared.Rent(piece.Length);
                piece.CopyTo(copy);
                _sending = SendAndReturnAsync(copy, piece.Length);
                ThrowIfBroken();
                sent += piece.Length;
                if (!_sending.IsCompleted)
                {
                    _sending.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(() => _tell(SocketEvents.Writable));
                    break;
                }
            }

            return sent;
        }
    }

    /// <summary>Completes when the system has the bytes that <see cref="Send"/> has taken.</summary>
    public Task WhenSentAsync(CancellationToken cancellation)
    {
        lock (_lock)
        {
            return _sending.WaitAsync(cancellation);
        }
    }

    /// <summary>Closes the socket after the bytes that <see cref="Send"/> has taken, as a kernel does. Once.</summary>
    public async Task CloseAsync()
    {
        Task sending;
        lock (_lock)
        {
            _isClosed = true;
            sending = _sending;
        }

        await sending.WaitAsync(DrainTimeMax).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _connection.Output.CompleteAsync();
        _connection.Dispose();
        _taken.Set();
    }

    private async Task SendAndReturnAsync(byte[] rented, int length)
    {
        try
        {
            var unsent = rented.AsMemory(0, length);
            while (!unsent.IsEmpty)
            {
                var sent = await _socket.SendAsync(unsent, CancellationToken.None).ConfigureAwait(false);
                unsent = unsent[sent..];
            }
        }
        catch (Exception e)
        {
            Fail(e);
        }

        ArrayPool<byte>.Shared.Return(rented);
    }

    private async Task ReceiveAllAsync()
    {
        var input = _connection.Input;
        try
        {
            ReadResult result;
            do
            {
                result = await input.ReadAsync();

                // A session must know of the client's close before it runs the client's commands, and .NET tells of a close only behind the last byte.
                while (!result.IsCompleted && result.Buffer.Length < ReadAheadBytesMax && _socket.Poll(0, SelectMode.SelectRead))
                {
                    input.AdvanceTo(result.Buffer.Start, result.Buffer.End);
                    result = await input.ReadAsync();
                }

                await OfferAsync(result);
                input.AdvanceTo(result.Buffer.End);
            }
            while (!result.IsCompleted && !Volatile.Read(ref _isClosed));
        }
        catch (Exception e)
        {
            Fail(e);
        }

        await input.CompleteAsync();
    }

    /// <summary>Ends when <see cref="Receive"/> needs the pipe's buffers no more.</summary>
    private async ValueTask OfferAsync(ReadResult result)
    {
        lock (_lock)
        {
            (_unread, _hasReadAll) = (result.Buffer, result.IsCompleted);
        }

        _tell(result.IsCompleted ? SocketEvents.Readable | SocketEvents.PeerEnded : SocketEvents.Readable);
        while (!IsTaken())
        {
            await _taken.WaitAsync(CancellationToken.None);
        }
    }

    private bool IsTaken()
    {
        lock (_lock)
        {
            return _unread.IsEmpty || _isClosed;
        }
    }

    private void Fail(Exception cause)
    {
        _ = Interlocked.CompareExchange(ref _failure, cause, null);
        _tell(SocketEvents.Failed);
    }

    // Under the lock.
    private void ThrowIfBroken()
    {
        if (IsBroken)
        {
            throw _isClosed ? new IOException("the connection was closed") : new IOException(_failure!.Message, _failure);
        }
    }
}
