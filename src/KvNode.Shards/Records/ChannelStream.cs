using KvNode.Raft.Transport;
using KvNode.Sockets;

namespace KvNode.Shards.Records;

/// <summary>A connection between nodes as an asynchronous stream. Its callers go on on the thread pool, never on the thread that polls all sockets.</summary>
internal sealed class ChannelStream(PeerChannel channel) : ConnectionStream
{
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
