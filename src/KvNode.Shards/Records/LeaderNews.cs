using KvNode.Commands.Table.Features;

namespace KvNode.Shards.Records;

/// <summary>Brings a new leader's record to the nodes of all shards before CLUSTER FAILOVER replies.</summary>
/// <remarks>The links would bring it a moment later. But <c>redis-cli --cluster del-node</c> keeps the master that its first node shows for a replica, even if
/// that replica calls itself a master. So it would send CLUSTER REPLICATE to the new leader, and stop at the error.
/// ON THE WIRE:
/// <code>
/// APPLIED  -> OK, once the reachable members have applied all that the leader has
/// </code></remarks>
internal static class LeaderNews
{
    public static ShardCommand Row { get; } = new("APPLIED", 1, static async request =>
    {
        await AwaitMembersAsync(request.Host, request.Gone);
        return ShardWords.Ok;
    });

    /// <summary>Ignores a shard that does not answer: the leader has changed in any case, and that shard hears of it by its link.</summary>
    public static async Task SpreadAsync(IFeatureHost host, CancellationToken gone)
    {
        try
        {
            _ = await ShardConnection.WithinAsync(ShardLimits.ShardSilenceMilliseconds, async token =>
            {
                await host.CatchUpAsync();
                _ = await OwnRecord.UpdateAsync(host, digest: null, token);
                var map = host.State.Shards;
                var others = map.Shown.Others.Values.Where(record => !map.Silent.Contains(record.Id));
                await Task.WhenAll(others.Select(record => TellAsync(host, record, token)).Append(AwaitMembersAsync(host, token)));
                return true;
            }, gone);
        }
        catch (IOException)
        {
            // The link to that shard logs a lasting problem.
        }
    }

    private static async Task TellAsync(IFeatureHost host, ShardRecord record, CancellationToken cancellation)
    {
        using var other = await ShardConnection.OpenAsync(host, record, cancellation);
        _ = await RecordExchange.ExchangeAsync(host, other, seen: "", cancellation);
        _ = await other.RequireAsync([ShardWords.Of(Row.Name)], cancellation);
    }

    private static async Task AwaitMembersAsync(IFeatureHost host, CancellationToken cancellation)
    {
        // The barrier covers an entry whose reply has come before the engine counts it as applied.
        await host.CatchUpAsync();
        var status = host.RaftStatus;
        await Task.WhenAll(status.Members.Where(member => member.Id != status.NodeId && member.Role is not null).Select(async member =>
        {
            while (await MemberProgress.AskAsync(host, member.Id).WaitAsync(cancellation) < status.AppliedIndex)
            {
                await Task.Delay(ShardLimits.ShardPlanPollMilliseconds, cancellation);
            }
        }));
    }
}
