using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using KvNode.Native;
using Pipelines.Sockets.Unofficial;

namespace KvNode.Sockets;

/// <summary>The twin of <see cref="SocketCalls"/> and of the kernel's events. Pipelines.Sockets.Unofficial moves the bytes between the socket and two
/// pipes, and this class takes and gives them without waiting.</summary>
/// <remarks>Threads are as for <see cref="PolledSocket"/>. The pipes run their continuations inline, so a send that the system takes at once
/// is there when <see cref="Send"/> returns.</remarks>
#pragma warning disable CA1001 // CloseAsync disposes the connection
internal sealed class PipedSocket
#pragma warning restore CA1001
{
    private const int PieceBytesMax = 64 * 1024;

    // The system's buffer of a socket holds no more. A client's close cannot have arrived behind more than that.
    private const long ReadAheadBytesMax = 16 << 20;

    private static readonly TimeSpan DrainTimeMax = TimeSpan.FromSeconds(30);

    // A flush ends when all of its bytes are sent.
    private static readonly PipeOptions SendOptions = new(
        pool: null, PipeScheduler.Inline, PipeScheduler.Inline, pauseWriterThreshold: 1, resumeWriterThreshold: 1, useSynchronizationContext: false);

    private static readonly PipeOptions ReceiveOptions = new(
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
        _connection = SocketConnection.Create(socket, SendOptions, ReceiveOptions, SocketConnectionOptions.ZeroLengthReads);
    }

    /// <summary>The other end sends nothing more, or the connection is broken.</summary>
    public bool HasPeerEnded => _connection.ShutdownKind != PipeShutdownKind.None;

    public bool IsBroken => Volatile.Read(ref _failure) is not null || Volatile.Read(ref _isClosed);

    /// <summary>Begins to tell of events. As with epoll, the first one says that there is room.</summary>
    public void Start()
    {
        _tell(SocketEvents.Writable);
        _ = ReceiveAllAsync();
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
                piece.CopyTo(_connection.Output.GetSpan(piece.Length));
                _connection.Output.Advance(piece.Length);
                _sending = FlushAsync();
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

    private async Task FlushAsync()
    {
        try
        {
            if ((await _connection.Output.FlushAsync()).IsCompleted)
            {
                Fail(new IOException("the connection was closed"));
            }
        }
        catch (Exception e)
        {
            Fail(e);
        }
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
