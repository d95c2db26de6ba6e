using System.Diagnostics;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Shards.Overview;
using KvNode.Shards.Records;

namespace KvNode.Shards.Members;

/// <summary>Brings the slots of one <see cref="SlotWish"/> to their shard, within CLUSTER MEET.</summary>
/// <remarks>Tools such as <c>redis-cli --cluster create</c> send MEET once. But right after a meeting, a move can fail for a reason that passes: the source
/// elects a leader or has no record of the target yet, or the users or clocks of the two differ for a moment. So this orders the move again while
/// its source has none, and names the last cause when the time is over. A move needs some twenty commits and calls in a row, which an overloaded machine
/// can stretch beyond that time. So a move that is seen to run gets more.</remarks>
/// <param name="ask">Sends a command to the leader of a shard.</param>
internal sealed class PlannedMove(ShardRecord target, SlotSet slots, Func<ShardRecord, string[], Task<ServerReply>> ask)
{
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    // The sources that have taken the order.
    private readonly HashSet<ulong> _ordered = [];
    private long _giveUpAtMs = ShardLimits.ShardChangeMilliseconds;
    private string _cause = "no shard has them, or the new record of their owner has not arrived";

    /// <exception cref="IOException">The slots have not arrived in time.</exception>
    public async Task CarryOutAsync(ClusterState state, CancellationToken gone)
    {
        for (var lookAtMs = 0L; !HasArrived(state.Shards); await Task.Delay(ShardLimits.ShardPlanPollMilliseconds, gone))
        {
            if (_clock.ElapsedMilliseconds > _giveUpAtMs)
            {
                throw new IOException($"the slots {slots} have not reached {target.Address}: {_cause}. The same CLUSTER MEET continues the work");
            }

            if (_clock.ElapsedMilliseconds >= lookAtMs)
            {
                foreach (var source in state.Shards.All.Where(source => source.Id != target.Id && source.Slots.Union(source.Pending).Overlaps(slots)))
                {
                    await LookAsync(source);
                }

                lookAtMs = _clock.ElapsedMilliseconds + ShardLimits.ShardPlanRetryMilliseconds;
            }
        }
    }

    private bool HasArrived(ShardMap map) =>
        map.All.All(shard => shard.Id == target.Id ? slots.IsSubsetOf(shard.Slots) : !shard.Slots.Union(shard.Pending).Overlaps(slots));

    private async Task LookAsync(ShardRecord source)
    {
        try
        {
            var status = ShardStatus.Parse(await ask(source, [OverviewFeature.Status]));
            if (Array.Find(status.Moves, move => move.Slots.Overlaps(slots)) is { } running)
            {
                _cause = $"their move from {source.Address} is {running.State}{(running.Message.Length == 0 ? "" : $" ({running.Message})")}";
                if (running.Message.Length == 0)
                {
                    _giveUpAtMs = Math.Min(_clock.ElapsedMilliseconds + ShardLimits.ShardChangeMilliseconds, ShardLimits.ShardPlanMillisecondsMax);
                }

                return;
            }

            if (_ordered.Contains(source.Id) && !status.Problem.Contains(ShardStatus.LastMove, StringComparison.Ordinal))
            {
                // An operator's CANCELSLOTMIGRATIONS must stand.
                _cause = $"their move from {source.Address} was cancelled, or that shard's new record has not arrived";
                return;
            }

            _cause = $"{source.Address} says: {(_ordered.Contains(source.Id) ? status.Problem : "their move is queued")}";
            _ = await ask(source, [SlotPlan.Give, ShardMember.TextOf(target.Leader, isShard: true), source.Slots.Union(source.Pending).Intersect(slots).ToString()]);
            _ = _ordered.Add(source.Id);
        }
        catch (IOException e)
        {
            _cause = $"{source.Address}: {(e is ShardErrorException error ? error.Detail : e.Message)}";
        }
    }
}
