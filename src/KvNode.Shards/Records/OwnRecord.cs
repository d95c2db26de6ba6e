using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using Microsoft.Extensions.Logging;

namespace KvNode.Shards.Records;

/// <summary>The leader's job for its own shard. It keeps the record true, aborts the intent of an earlier leader, and ends a detachment.</summary>
internal sealed class OwnRecord(IFeatureHost host)
{
    private const int PollMilliseconds = 50;

    // The digest reads all users and functions, so it is made only at each so many polls.
    private const int PollsPerDigest = 20;

    /// <summary>Logs the own record if it differs from the members, the table or the digest.</summary>
    /// <param name="digest">Null: the stored one stays.</param>
    /// <exception cref="IOException">This cluster is no shard, or the log refuses.</exception>
    public static async Task<ShardRecord> UpdateAsync(IFeatureHost host, string? digest, CancellationToken cancellation)
    {
        var (records, map) = (host.State.Records, host.State.Shards);
        if (map.Own is { } own && ShardRecord.Draft(host, own.Id, digest ?? own.Digest) is { Members.Length: > 0 } draft
            && (!records.IsRelay || !ReferenceEquals(own, own.Next(draft, SlotTable.Of(host.Store), map.Wanted))))
        {
            _ = await host.LogAsync([ShardWords.Of("SHARD.OWN"), draft.Encode(), ShardWords.Of(records.Token)], cancellation);
        }

        return host.State.Shards.Own ?? throw new IOException("this cluster is no shard");
    }

    /// <summary>Right after its start, a shard that was restored or has a new address still has an old one in its record.</summary>
    public static async Task<byte[]> AwaitAddressAsync(ShardRequest request)
    {
        var (host, address) = (request.Host, request.Host.Setting("advertise"));
        while (host.IsLeader && host.State.Shards is { HasOthers: true, Own: { } own }
            && (own.Cluster != host.ClusterId || !Array.Exists(own.Members, member => member.Address == address)))
        {
            await Task.Delay(PollMilliseconds, request.Gone);
        }

        return host.IsLeader ? ShardWords.Ok : throw new ShardErrorException("TRYAGAIN the leader has changed");
    }

    /// <summary>Gives up all slots. The keys stay hidden.</summary>
    public static async Task LeaveAsync(IFeatureHost host, ShardRecord own, LeaveReason reason, string text, CancellationToken cancellation)
    {
        ShardLog.ShardLeft(host.Logger, LogLevel.Warning, text);
        _ = await host.LogAsync([ShardWords.Of("SHARD.LEAVE"), ShardWords.Of(own.Id), ShardWords.Of((ulong)reason)], cancellation);
    }

    public async Task KeepAsync(CancellationToken stop)
    {
        for (var poll = 0L; ; poll++)
        {
            try
            {
                var map = host.State.Shards;
                if (host.IsLeader && map.Intent is { } intent && !host.State.Records.IsRunning(intent))
                {
                    _ = await host.LogAsync([ShardWords.Of("SHARD.ABORT"), ShardWords.Of(intent.Token)], stop);
                }

                if (host.IsLeader && map.IsDetaching && !IsTrimming())
                {
                    _ = await host.LogAsync([ShardWords.Of(SuspensionSteps.Detach)], stop);
                }

                if (host.IsLeader && map.HasOthers)
                {
                    _ = await UpdateAsync(host, poll % PollsPerDigest == 0 ? SharedState.Digest(host) : null, stop);
                }
            }
            catch (IOException)
            {
                // The leader has changed, or the disk is full. The node's log says so already.
            }

            await Task.Delay(PollMilliseconds, stop);
        }
    }

    private bool IsTrimming()
    {
        using var view = host.OpenView();
        return host.State.Records.Moves?.IsBusy(view) == true;
    }
}
