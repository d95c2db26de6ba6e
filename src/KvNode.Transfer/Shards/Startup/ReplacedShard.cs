using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Transfer.Shards.Records;

namespace KvNode.Transfer.Shards.Startup;

/// <summary>A shard that was restored elsewhere or forgotten while it was down. Its leader logs that a moment after its election, and clients must not come between.</summary>
internal sealed class ReplacedShard(IFeatureHost host, ShardRecord own) : INewShard
{
    public string? Waiting
    {
        get
        {
            if (host.State.Shards is { HasOthers: true, Own: { IsSuspended: false } present } && present.Id == own.Id)
            {
                return "the other shards have replaced or forgotten this one";
            }

            host.State.NewShard = null;
            return null;
        }
    }

    public bool IsFirst => false;

    /// <summary>A node that starts asks some other shards. One that is silent does not hold it up for long.</summary>
    public static async Task AskAsync(IFeatureHost host, ShardMap map, ShardRecord own)
    {
        using var patience = new CancellationTokenSource(TimeSpan.FromMilliseconds(TransferLimits.StrayWaitMilliseconds), RunningTime.Shared);
        await Task.WhenAll(map.Others.Values.OrderBy(record => map.Silent.Contains(record.Id)).Take(TransferLimits.ShardsAskedAtStart).Select(async record =>
        {
            try
            {
                using var other = await ShardConnection.OpenAsync(host, record, patience.Token);
                var (_, records) = await RecordExchange.ListAsync(other, patience.Token);
                if (records is [{ IsSuspended: false }, ..] && Array.Exists(records, known => known.Id == own.Id && known.Cluster != host.ClusterId && known.Life >= own.Life))
                {
                    host.State.NewShard = new ReplacedShard(host, own);
                }
            }
            catch (ShardErrorException e) when (e.Code == ShardServer.CallerForgotten)
            {
                host.State.NewShard = new ReplacedShard(host, own);
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                // The leader's links find it out later.
            }
        }));
    }
}
