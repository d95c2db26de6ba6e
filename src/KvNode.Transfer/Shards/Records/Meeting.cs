using System.Security.Authentication;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Shards.Records;

/// <summary>CLUSTER MEET, in three entries: INTEND at the empty cluster, ADMIT at the other one, and JOIN or ABORT at the first. That last one decides.</summary>
/// <remarks>ON THE WIRE:
/// <code>
/// MEET address        from a member to its leader
/// ADMIT level record  -> shared forgotten record ...
/// </code></remarks>
internal static class Meeting
{
    public static ShardCommand[] Table { get; } =
    [
        new("MEET", 2, MeetAsync) { Caller = ShardCaller.OwnMember },
        new("ADMIT", 3, AdmitAsync) { Caller = ShardCaller.AnyNode },
    ];

    private static async Task<byte[]> MeetAsync(ShardRequest request)
    {
        var (host, address, gone) = (request.Host, request.Text(1), request.Gone);
        await host.CatchUpAsync();
        using var other = await AboutAsync(address, ShardConnection.OpenAsync(host, address, shard: 0, gone));
        if (other.Peer.ClusterId == host.ClusterId)
        {
            throw new IOException($"{address} is a member of this cluster. CLUSTER MEET names a node of another one");
        }

        if (host.State.Shards.HasOthers)
        {
            return await MeetAgainAsync(host, other, address, gone);
        }

        if (await Obstacles.OfMembersAsync(host, gone) is { } obstacle)
        {
            throw new IOException($"this cluster cannot become a new shard: {obstacle}");
        }

        _ = await host.State.Records.WithIntentAsync(host, SlotSet.Empty, async id =>
        {
            var own = ShardRecord.Draft(host, id, digest: "").Encode();
            var answer = await AboutAsync(address, other.RequireAsync(
                [ShardWords.Of("ADMIT"), ShardWords.Of((ulong)host.Level), own], gone, TransferLimits.ShardChangeMilliseconds));
            _ = await host.LogAsync([ShardWords.Of("SHARD.JOIN"), own, .. ShardWords.In(answer)], gone);
            TransferLog.ShardJoined(host.Logger, ShardRecord.NameOf(id), address);
        }, gone);

        // A tool asks all shards at once after the reply. One that fails here hears of this shard later.
        var map = host.State.Shards;
        await Task.WhenAny(Task.WhenAll(map.Others.Values.Where(record => !map.Silent.Contains(record.Id)).Select(async record =>
        {
            using var shard = await ShardConnection.OpenAsync(host, record, gone);
            _ = await RecordExchange.ExchangeAsync(host, shard, seen: "", gone);
        })));
        return ShardWords.Ok;
    }

    /// <summary>A shard learns the new address of one that it knows. Restored shards find each other in this way.</summary>
    private static async Task<byte[]> MeetAgainAsync(IFeatureHost host, ShardConnection other, string address, CancellationToken gone)
    {
        var records = ShardWords.In(await AboutAsync(address, other.RequireAsync([ShardWords.Of("LIST")], gone))).Skip(1).Select(static record => ShardRecord.Parse(record)).ToArray();
        var map = host.State.Shards;
        if (records.Length <= 1)
        {
            throw new IOException($"this cluster has met others, and the one at {address} has not. Send CLUSTER MEET to that one, with the address of this one");
        }

        if (records[0].Id == map.Own?.Id)
        {
            throw new IOException($"the cluster at {address} is another copy of this shard");
        }

        if (map.Find(records[0].Id) is null && !Array.Exists(records, record => record.Id == map.Own?.Id))
        {
            throw new IOException($"this cluster and the one at {address} have both met others, and two Redis Clusters cannot become one");
        }

        try
        {
            await RecordExchange.AcceptAsync(host, records[0], gone);
        }
        catch (ShardErrorException e) when (e.Code == RecordExchange.Replaced)
        {
            throw new IOException($"another cluster has taken the place of the one at {address}", e);
        }

        return ShardWords.Ok;
    }

    private static async Task<byte[]> AdmitAsync(ShardRequest request)
    {
        var (host, record) = (request.Host, ShardRecord.Parse(request.Args[2]));
        await host.CatchUpAsync();
        var obstacle = await Obstacles.OfMembersAsync(host, request.Gone)
            ?? (request.Number(1) == (ulong)host.Level ? null : $"it is at cluster level {host.Level}, and this cluster at {request.Number(1)}: upgrade the older one");
        var shared = obstacle is null ? SharedState.Read(host) : throw new IOException(obstacle);
        var draft = ShardRecord.Draft(host, RecordsFeature.NewId(), SharedState.Digest(host));
        _ = await host.LogAsync([ShardWords.Of("SHARD.ADMIT"), draft.Encode(), record.Encode()], request.Gone);
        _ = await OwnRecord.UpdateAsync(host, draft.Digest, request.Gone);
        return CommandArgs.Encode([shared, .. RecordExchange.ListOf(host.State.Shards)]);
    }

    /// <summary>Says of a failure that it is the other cluster's. Nothing has changed then, whatever its code says.</summary>
    private static async Task<T> AboutAsync<T>(string address, Task<T> operation)
    {
        try
        {
            return await operation;
        }
        catch (IOException e)
        {
            var hint = e.InnerException is AuthenticationException ? " (both clusters need TLS, with certificates of one authority)" : "";
            throw new IOException($"cannot meet the cluster at {address}: {(e is ShardErrorException error ? error.Detail : e.Message)}{hint}", e);
        }
    }
}
