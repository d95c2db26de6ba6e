using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Records;

/// <summary>Lets a suspended shard serve again. It closes its lost attempts at all other shards, and gives up the slots that these have.</summary>
internal sealed class Resumption(IFeatureHost host)
{
    private const int RetryMilliseconds = 250;

    // The last one that the node's log has.
    private string? _problem;

    /// <summary>The slots of a suspended shard that stay its own. If all shards were restored, the later holder of a slot has the greater epoch.</summary>
    public static SlotSet Kept(ShardRecord own, IEnumerable<ShardRecord> others) =>
        others.Where(other => SlotOwners.CompareClaims(other, own) > 0).Aggregate(own.Slots, static (kept, other) => kept.Except(other.Slots));

    public async Task KeepAsync(CancellationToken stop)
    {
        while (true)
        {
            try
            {
                await (host.State.Shards.Own is { IsSuspended: true } ? TryResumeAsync(stop) : Task.CompletedTask);
            }
            catch (IOException e)
            {
                Report(e.Message);
            }

            await Task.Delay(RetryMilliseconds, stop);
        }
    }

    private void Report(string problem)
    {
        var map = host.State.Shards;
        var isNew = _problem != (map.HeldBy ?? problem);
        _problem = map.HeldBy ?? problem;
        if (isNew && map is { Own: { } own, HeldBy: { } address })
        {
            ShardLog.ShardHeld(host.Logger, own.Name, address);
        }
        else if (isNew && map.Own is not null)
        {
            ShardLog.ShardSuspended(host.Logger, problem);
        }
    }

    private async Task TryResumeAsync(CancellationToken stop)
    {
        var own = await OwnRecord.UpdateAsync(host, digest: null, stop);
        await host.State.Records.Watch.RequireGoneAsync(stop);
        var map = host.State.Shards;
        await Task.WhenAll(map.Others.Values.Select(record => DropAsync(record, stop)));
        var others = await RecordExchange.TryCollectAsync(host, map, stop) ?? throw new IOException("the records of the shards are changing");

        // The end of a sealed move can still give slots to either side.
        if (!own.Pending.IsEmpty || Array.Exists(others, other => other.Pending.Overlaps(own.Slots)))
        {
            throw new IOException("a move has not ended");
        }

        await host.State.Records.Watch.RequireLeftAsync(stop);
        await ForgottenShard.RequireUnclaimedAsync(host, others, stop);
        var kept = Kept(own, others);
        var (givenUp, unowned) = (own.Slots.Except(kept), others.Aggregate(own.Rule.Slots.Except(kept), static (rest, other) => rest.Except(other.Slots).Except(other.Pending)));
        await RecordExchange.LearnAsync(host, [], others, stop);
        _ = await host.LogAsync(
            [ShardWords.Of("SHARD.RESUME"), ShardWords.Of(map.Digest()), .. ((SlotSet[])[kept, givenUp, unowned]).Select(static slots => ShardWords.Of(slots.ToString()))], stop);
        ShardLog.ShardResumed(host.Logger, kept.Count, givenUp.Count, unowned.Count);
    }

    private async Task DropAsync(ShardRecord record, CancellationToken stop)
    {
        try
        {
            using var other = await ShardConnection.OpenAsync(host, record, stop);
            _ = await RecordExchange.ExchangeAsync(host, other, seen: "", stop);
            _ = await ShardConnection.WithinAsync(ShardLimits.ShardSilenceMilliseconds, async token =>
            {
                await (host.State.Records.Moves?.DropAllAsync(other, token) ?? Task.CompletedTask);
                return true;
            }, stop);
        }
        catch (ShardErrorException e)
        {
            throw new IOException($"shard {record.Name} refuses: {(e.Code == RecordExchange.Replaced ? "it knows a later life of this shard" : e.Detail)}", e);
        }
    }
}
