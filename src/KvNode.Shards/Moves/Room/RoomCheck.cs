using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Shards.Copy;
using KvNode.Shards.Records;
using KvNode.Storage;

namespace KvNode.Shards.Moves.Room;

/// <summary>Before a copy, the source's leader asks the target whether the keys fit.</summary>
internal static class RoomCheck
{
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(100);

    /// <returns>Null, or the reason why they do not.</returns>
    public static async Task<string?> RefusalAsync(IFeatureHost host, TimeProvider time, ulong target, SlotSet slots, CancellationToken stop)
    {
        // A target with room for all keys of this shard spares the walk.
        var (status, size) = (host.Store.Status, host.Store.Size);
        if (await AskAsync(host, time, target, (size.IsCounted ? size.Bytes : status.LiveBytes) + status.BufferBytes, stop) is null)
        {
            return null;
        }

        long bytes;
        try
        {
            bytes = await Task.Factory.StartNew(() => Measure(host, slots, stop), stop, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            return e.Message;
        }

        return bytes > 0 && await AskAsync(host, time, target, bytes, stop) is { } refusal ? $"the target has no room for the {bytes} bytes of these slots: {refusal}" : null;
    }

    /// <summary>The part of the slots in <c>used_memory</c> under a <c>maxmemory</c>, and else on the disk.</summary>
    /// <remarks>The target holds the one number against both. It looks at its disks again during the copy, so there a low number does no harm.</remarks>
    private static long Measure(IFeatureHost host, SlotSet slots, CancellationToken stop)
    {
        var bytes = 0L;
        var isLimited = host.Stats.Settings.MaxMemoryBytes > 0;
        var walk = new TrimWalk(slots) { Found = (view, key) => bytes += isLimited ? view.EstimateBytes(key) : view.EstimateStoredBytes(key) };
        while (walk.Next(host.Store) is not null)
        {
            stop.ThrowIfCancellationRequested();
        }

        return bytes;
    }

    /// <summary>It asks until it has an answer. The attempt ends by itself if the target stays silent.</summary>
    private static async Task<string?> AskAsync(IFeatureHost host, TimeProvider time, ulong target, long bytes, CancellationToken stop)
    {
        while (true)
        {
            try
            {
                using var connection = await ShardConnection.OpenAsync(host, target, stop);
                var reply = await connection.RequireAsync(
                    [ShardWords.Of(MoveWords.Room), ShardWords.Of((ulong)bytes)], stop, RoomLimits.FlushWaitMilliseconds + ShardLimits.MoveAnswerMilliseconds);
                return ShardWords.In(reply) is [var refusal] ? MoveWords.Text(refusal) : null;
            }
            catch (IOException)
            {
                await Task.Delay(AskAgain, time, stop);
            }
        }
    }
}
