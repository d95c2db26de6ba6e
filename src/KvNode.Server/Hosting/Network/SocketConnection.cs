using System.IO.Pipelines;
using System.Net.Sockets;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace KvNode.Server.Hosting;

/// <summary>
/// A client's socket between two pipes. A thread that flushes the output also sends it. The thread that polls the sockets runs the code
/// that waits for input. An idle connection holds no buffer.
/// </summary>
internal sealed class SocketConnection : DefaultConnectionContext, IConnectionSocketFeature
{
    private static readonly PipeOptions InputOptions = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, useSynchronizationContext: false,
        pauseWriterThreshold: Limits.SocketInputBytesMax, resumeWriterThreshold: Limits.SocketInputBytesMax / 2);

    private static readonly PipeOptions OutputOptions = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, useSynchronizationContext: false,
        pauseWriterThreshold: Limits.SocketOutputBytesMax, resumeWriterThreshold: Limits.SocketOutputBytesMax / 2,
        minimumSegmentSize: Limits.SocketSendBytes);

    private readonly ConnectionLimiter _room;
    private readonly PolledSocket _socket;
    private readonly Pipe _input = new(InputOptions);
    private readonly Pipe _output = new(OutputOptions);
    private readonly CancellationTokenSource _closed = new();
    private readonly Task _receiving;
    private readonly Task _sending;
    private ConnectionAbortedException? _abortReason;

    /// <exception cref="IOException">The socket cannot be polled; it is closed.</exception>
    public SocketConnection(Socket socket, ConnectionLimiter room)
    {
        _room = room;
        Socket = socket;
        LocalEndPoint = socket.LocalEndPoint;
        RemoteEndPoint = socket.RemoteEndPoint;
        ConnectionClosed = _closed.Token;
        Transport = new Duplex(_input.Reader, _output.Writer);
        _socket = new PolledSocket(socket);
        Features.Set<IConnectionSocketFeature>(this);
        Features.Set(_socket);
        Features.Set(room.PendingConnections);
        _receiving = ReceiveAsync();
        _sending = SendAsync();
    }

    public Socket Socket { get; }

    public override void Abort(ConnectionAbortedException abortReason)
    {
        _ = Interlocked.CompareExchange(ref _abortReason, abortReason, null);
        _socket.Close();
        _output.Reader.CancelPendingRead();
    }

    /// <summary>Sends what the pipe still has, closes, and makes room for another connection. Kestrel calls it once.</summary>
    public override async ValueTask DisposeAsync()
    {
        try
        {
            await _input.Reader.CompleteAsync();
            await _output.Writer.CompleteAsync();

            // The session is over, so nobody else cuts off a client that does not take its last replies.
            await using var patience = new Timer(static socket => ((PolledSocket)socket!).Close(), _socket, Limits.StreamLagMillisecondsMax, Timeout.Infinite);
            await _receiving;
            await _sending;
            _closed.Dispose();
            await base.DisposeAsync();
        }
        finally
        {
            _room.Return();
        }
    }

    private async Task ReceiveAsync()
    {
        Exception? failure = null;
        try
        {
            await ReceiveUntilEndAsync(_input.Writer);
        }
        catch (IOException e)
        {
            failure = new ConnectionResetException(e.Message, e);
        }

        await _input.Writer.CompleteAsync(_abortReason ?? failure);
        await _closed.CancelAsync();
    }

    private async Task ReceiveUntilEndAsync(PipeWriter input)
    {
        var bytes = Limits.SocketReceiveBytesMin;
        while (true)
        {
            // The buffer comes after the wait, so that idle connections have none.
            await _socket.WhenReadableAsync();
            var room = input.GetMemory(bytes);
            var received = _socket.TryReceive(room.Span);
            if (received < 0)
            {
                continue;
            }

            input.Advance(received);
            if (received == 0 || (await input.FlushAsync()).IsCompleted)
            {
                return;
            }

            // Large values come in large pieces.
            bytes = received < room.Length ? Limits.SocketReceiveBytesMin : Math.Min(4 * bytes, Limits.SocketReceiveBytesMax);
        }
    }

    private async Task SendAsync()
    {
        Exception? failure = null;
        try
        {
            await SendUntilEndAsync(_output.Reader);
        }
        catch (IOException e)
        {
            failure = e;
        }

        _socket.Close();
        await _output.Reader.CompleteAsync(failure);

        // Receiving may wait for somebody to take what it has.
        _input.Writer.CancelPendingFlush();
    }

    private async Task SendUntilEndAsync(PipeReader output)
    {
        while (true)
        {
            var result = await output.ReadAsync();
            foreach (var piece in result.Buffer)
            {
                await _socket.SendAsync(piece);
            }

            output.AdvanceTo(result.Buffer.End);
            if (result.IsCompleted || result.IsCanceled)
            {
                return;
            }
        }
    }
}

/// <summary>Both directions of a connection.</summary>
internal sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
