using System.Collections.Concurrent;
using KvNode.Sockets;

namespace KvNode.Server.Execution;

/// <summary>The applied batches of one lane whose replies its socket loop hands to the connections. The applier then touches no connection's output.</summary>
/// <remarks>The loop's own queue would not keep their order: a loop that is held up gets a second thread.</remarks>
internal sealed class LoopDeliveries
{
    private readonly Lock _delivering = new();
    private readonly ConcurrentQueue<CommandBatch> _batches = new();

    /// <summary>The thread that completes the batch.</summary>
    public void Post(CommandBatch batch, SocketLoop loop)
    {
        _batches.Enqueue(batch);
        loop.Post(new LoopWork(static deliveries => ((LoopDeliveries)deliveries!).DeliverAll(), this));
    }

    /// <summary>Returns when all posted batches are delivered. Any thread.</summary>
    public void DeliverAll()
    {
        lock (_delivering)
        {
            while (_batches.TryDequeue(out var batch))
            {
                batch.Deliver();
            }
        }
    }
}
