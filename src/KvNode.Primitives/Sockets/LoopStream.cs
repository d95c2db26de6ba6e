using System.Runtime.CompilerServices;

namespace KvNode.Sockets;

/// <summary>A connection of the <see cref="SocketLoop"/> as a stream, for TLS.</summary>
public abstract class LoopStream : ConnectionStream
{
    /// <summary>While it is set, a read ends on a thread of the pool. A handshake computes for milliseconds, and reads the machine's certificates from disk.</summary>
    public bool IsInHandshake { get; set; } = true;

    public sealed override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        IsInHandshake ? ReceiveAndLeaveAsync(buffer, cancellationToken) : ReceiveAsync(buffer, cancellationToken);

    public sealed override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) => SendAsync(buffer, cancellationToken);

    protected abstract ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation);

    protected abstract ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<int> ReceiveAndLeaveAsync(Memory<byte> buffer, CancellationToken cancellation)
    {
        var received = await ReceiveAsync(buffer, cancellation);
        await SocketLoop.LeaveAsync();
        return received;
    }
}

/// <summary>Owns the socket.</summary>
public sealed class PolledStream(PolledSocket socket) : LoopStream
{
    // TLS asks for no bytes first, to wait without a buffer. That would cost a system call for each message.
    protected override ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation) =>
        buffer.IsEmpty ? default : socket.ReceiveAsync(buffer, cancellation);

    protected override ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation) => socket.SendAsync(bytes, cancellation);

    protected override void Dispose(bool disposing)
    {
        socket.Close();
        base.Dispose(disposing);
    }
}
