using System.Runtime.CompilerServices;

namespace KvNode.Sockets;

/// <summary>A connection of the <see cref="SocketLoop"/> as a stream, for TLS. It has no blocking calls.</summary>
public abstract class LoopStream : Stream
{
    /// <summary>While it is set, a read ends on a thread of the pool. A handshake computes for milliseconds, and reads the machine's certificates from disk.</summary>
    public bool IsInHandshake { get; set; } = true;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public sealed override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        IsInHandshake ? ReceiveAndLeaveAsync(buffer, cancellationToken) : ReceiveAsync(buffer, cancellationToken);

    public sealed override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) => SendAsync(buffer, cancellationToken);

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <summary>Each write is sent at once.</summary>
    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override void Flush() => throw new NotSupportedException();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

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
