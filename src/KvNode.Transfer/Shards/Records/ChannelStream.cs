using KvNode.Raft.Transport;

namespace KvNode.Transfer.Shards.Records;

/// <summary>A connection between nodes as an asynchronous stream. Its callers go on on the thread pool, never on the thread that polls all sockets.</summary>
internal sealed class ChannelStream(PeerChannel channel) : Stream
{
    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        await channel.ReceiveAsync(buffer, cancellationToken).AsTask().OnPoolAsync();

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            await channel.SendAsync(buffer, cancellationToken);
        }
        finally
        {
            await Task.Yield();
        }
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Flush()
    {
    }

    protected override void Dispose(bool disposing)
    {
        channel.Close();
        base.Dispose(disposing);
    }
}

internal static class PoolTasks
{
    /// <summary>The same result or failure, on a thread of the pool.</summary>
    public static async Task<T> OnPoolAsync<T>(this Task<T> task)
    {
        try
        {
            return await task;
        }
        finally
        {
            await Task.Yield();
        }
    }
}
