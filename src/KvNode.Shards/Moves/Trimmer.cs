using KvNode.Commands.Table.Features;
using KvNode.Protocol.Client;
using KvNode.Shards.Copy;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Moves.Room;
using KvNode.Shards.Records;
using KvNode.Transfer;

namespace KvNode.Shards.Moves;

/// <summary>The leader's job that deletes the keys of foreign slots: at a source after the hand-over, and at a target after a DROP.</summary>
internal sealed class Trimmer(IFeatureHost host, TimeProvider time)
{
    private const int RetryMilliseconds = 250;

    // The members are asked for their room again after so many keys.
    private const int CreditKeysMax = 250_000;

    private readonly RoomSurvey _survey = new(host, time);

    public async Task RunAsync(CancellationToken stop)
    {
        using var end = stop.Register(() => host.State.Moves.TrimObstacle = "");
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
        var pace = new WalkPace(host.Stats, ShardLimits.TrimRestsPerStep);
        var credit = 0;
        while (true)
        {
            stop.ThrowIfCancellationRequested();
            if (credit == 0)
            {
                WaitUntil(count: 0);
                credit = FindCredit(stop);
            }

            pace.BeginStep();
            if (walk.Next(host.Store, Math.Min(credit, ShardLimits.TrimEntryKeysMax)) is not { } keys)
            {
                break;
            }

            if (keys.Length > 0)
            {
                credit -= walk.Keys;
                _survey.Spend(walk.Keys * RoomLimits.RecordBytes);
                inFlight.Enqueue(host.ProposeUrgentAsync(MoveWords.Encode(MoveWords.Trim, keys)));
                pace.Rest();
                WaitUntil(ShardLimits.TrimEntriesInFlightMax - 1);
            }
        }

        // The job is a success when used_memory shows it, and the pages are free.
        WaitUntil(count: 0);
        host.Store.Checkpoint();
        inFlight.Enqueue(host.ProposeUrgentAsync(MoveWords.Encode(MoveWords.Trimmed, leftovers.Version)));
        WaitUntil(count: 0);

        void WaitUntil(int count)
        {
            while (inFlight.Count > count)
            {
                _ = ShardWords.Require(ServerReply.Parse(inFlight.Dequeue().WaitAsync(stop).GetAwaiter().GetResult()));
            }
        }
    }

    /// <summary>A deletion needs disk space too, because a flush writes new pages before it frees the old ones. So a member that is short of
    /// space flushes after few keys.</summary>
    /// <returns>The number of keys that may be deleted before the next call.</returns>
    /// <exception cref="IOException">This node's disk is full.</exception>
    private int FindCredit(CancellationToken stop)
    {
        var rooms = _survey.LookAsync(static room => room.TrimBytes >= TransferLimits.SlotKeysMax * RoomLimits.RecordBytes, stop).GetAwaiter().GetResult();
        var (moves, obstacle) = (host.State.Moves, MoveReserves.FailureOf(host));
        if (obstacle is not null && moves.TrimObstacle.Length == 0)
        {
            ShardLog.TrimWaits(host.Logger, obstacle);
        }

        moves.TrimObstacle = obstacle is null ? "" : $"the deletion of the moved keys needs some free disk space: {obstacle}";
        var bytes = rooms.Where(static room => room.Fullness != Fullness.Stuck).Select(static room => room.TrimBytes).DefaultIfEmpty(long.MaxValue).Min();
        return obstacle is null ? (int)Math.Clamp(bytes / RoomLimits.RecordBytes, RoomLimits.TrimKeysMin, CreditKeysMax) : throw new IOException(obstacle);
    }
}
