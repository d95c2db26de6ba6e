using KvNode.Commands.Table;
using KvNode.Protocol.Client;
using KvNode.Transfer.Shards.Copy;
using KvNode.Transfer.Shards.Moves.Core;
using KvNode.Transfer.Shards.Records;

namespace KvNode.Transfer.Shards.Moves;

/// <summary>The leader's job that deletes the keys of foreign slots: at a source after the hand-over, and at a target after a DROP.</summary>
internal sealed class Trimmer(IFeatureHost host, TimeProvider time)
{
    private const int RetryMilliseconds = 250;

    public async Task RunAsync(CancellationToken stop)
    {
        while (true)
        {
            var news = host.State.Moves.News;
            if (host.State.Moves.State.Leftovers is not { Slots.IsEmpty: false } leftovers)
            {
                await news.WaitAsync(stop);
                continue;
            }

            try
            {
                // The state in memory is ahead of the views for a moment.
                await host.CatchUpAsync();
                await Task.Factory.StartNew(() => Trim(leftovers, stop), stop, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            }
            catch (IOException)
            {
                // The leader has changed, or the disk is full. The node's log says so already.
                await Task.Delay(TimeSpan.FromMilliseconds(RetryMilliseconds), time, stop);
            }
        }
    }

    /// <summary>Walks all keys once.</summary>
    /// <exception cref="IOException">An entry may be lost, so the walk does not count.</exception>
    private void Trim(Leftovers leftovers, CancellationToken stop)
    {
        var (walk, inFlight) = (new TrimWalk(leftovers.Slots), new Queue<Task<byte[]>>());
        while (walk.Next(host.Store) is { } keys)
        {
            stop.ThrowIfCancellationRequested();
            if (keys.Length > 0)
            {
                inFlight.Enqueue(host.ProposeAsync(MoveWords.Encode(MoveWords.Trim, keys), isLong: true));
                WaitUntil(TransferLimits.TrimEntriesInFlightMax - 1);
            }
        }

        WaitUntil(count: 0);
        inFlight.Enqueue(host.ProposeAsync(MoveWords.Encode(MoveWords.Trimmed, leftovers.Version), isLong: true));
        WaitUntil(count: 0);

        void WaitUntil(int count)
        {
            while (inFlight.Count > count)
            {
                _ = ShardWords.Require(ServerReply.Parse(inFlight.Dequeue().WaitAsync(stop).GetAwaiter().GetResult()));
            }
        }
    }
}
