using System.Security.Authentication;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Shards.Records;

/// <summary>CLUSTER MEET, in three entries: INTEND at the empty cluster, ADMIT at the other one, and JOIN or ABORT at the first. That last one decides.</summary>
/// <remarks>ON THE WIRE:
/// <code>
/// MEET address        from a member to its leader
/// INVITE address      to an empty cluster, which then meets the caller
/// ADMIT level record  -> shared forgotten record ...
/// READY               -> OK, once the called shard's record has its leader's address
/// </code></remarks>
internal static class Meeting
{
    public static ShardCommand[] Table { get; } =
    [
        new("MEET", 2, MeetAsync) { Caller = ShardCaller.OwnMember },
        new("INVITE", 2, InvitedAsync) { Caller = ShardCaller.AnyNode },
        new("ADMIT", 3, AdmitAsync) { Caller = ShardCaller.AnyNode },
        new("READY", 1, OwnRecord.AwaitAddressAsync) { Caller = ShardCaller.AnyNode },
    ];

    private static async Task<byte[]> MeetAsync(ShardRequest request)
    {
        var (host, address, gone) = (request.Host, request.Text(1), request.Gone);
        await host.CatchUpAsync();
        using var other = await OpenAsync(host, address, gone);
        if (other.Peer.ClusterId == host.ClusterId)
        {
            throw new IOException($"{address} is a member of this cluster. CLUSTER MEET names a node of another one");
        }

        var hasOthers = host.State.Shards.HasOthers;
        if (hasOthers || host.Store.HasKeys())
        {
            _ = await AboutAsync(address, other.RequireAsync([ShardWords.Of("READY")], gone, ShardLimits.ShardChangeMilliseconds));
            var (_, records) = await AboutAsync(address, RecordExchange.ListAsync(other, gone));
            if (records.Length <= 1)
            {
                return await InviteAsync(host, other, address, gone);
            }

            if (hasOthers)
            {
                var reply = await MeetAgainAsync(host, records, address, gone);

                // Without READY, a restored shard may still have the record of its original, with the old addresses.
                return records[0].Cluster == other.Peer.ClusterId ? reply
                    : throw new IOException($"the restored shard at {address} has not stored its new addresses yet: try again");
            }
        }

        return await JoinAsync(host, other, address, gone);
    }

    private static async Task<byte[]> InviteAsync(IFeatureHost host, ShardConnection other, string address, CancellationToken gone)
    {
        try
        {
            // The new shard calls back before it has this cluster's users.
            host.ShardTransport!.Invite(string.Concat((await other.RequireAsync([ShardWords.Of(ShardServer.OwnAddress)], gone)).Texts()));
            _ = await other.RequireAsync([ShardWords.Of("INVITE"), ShardWords.Of(host.LeaderAddress ?? "")], gone, 2 * ShardLimits.ShardChangeMilliseconds);
            return ShardWords.Ok;
        }
        catch (ShardErrorException e)
        {
            throw new IOException($"this cluster has keys or other shards, so the one at {address} must join it, and answers: {e.Detail}", e);
        }
    }

    private static async Task<byte[]> InvitedAsync(ShardRequest request)
    {
        var (host, address) = (request.Host, request.Text(1));
        await host.CatchUpAsync();
        using var other = await OpenAsync(host, address, request.Gone);
        return await JoinAsync(host, other, address, request.Gone);
    }

    private static async Task<byte[]> JoinAsync(IFeatureHost host, ShardConnection other, string address, CancellationToken gone)
    {
        if ((await Obstacles.OfMembersAsync(host, gone) ?? await SpreadSteps.ObjectToJoinAsync(host, other, gone)) is { } obstacle)
        {
            throw new IOException($"this cluster cannot become a new shard: {obstacle}");
        }

        _ = await host.State.Records.WithIntentAsync(host, SlotSet.Empty, async id =>
        {
            var own = ShardRecord.Draft(host, id, digest: "").Encode();
            var answer = await AboutAsync(address, other.RequireAsync(
                [ShardWords.Of("ADMIT"), ShardWords.Of((ulong)host.Level), own], gone, ShardLimits.ShardChangeMilliseconds));
            _ = await host.LogAsync([ShardWords.Of("SHARD.JOIN"), own, .. ShardWords.In(answer)], gone);
            ShardLog.ShardJoined(host.Logger, ShardRecord.NameOf(id), address);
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
    /// <param name="records">The list of the cluster at that address, its own record first.</param>
    private static async Task<byte[]> MeetAgainAsync(IFeatureHost host, ShardRecord[] records, string address, CancellationToken gone)
    {
        var map = host.State.Shards;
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

        // The new shard would pass a copy's record on to the others.
        var obstacle = ShardConnection.HoldOf(host) ?? await Obstacles.OfMembersAsync(host, request.Gone)
            ?? (request.Number(1) == (ulong)host.Level ? null
                : $"it is at cluster level {host.Level}, and this cluster at {request.Number(1)}: upgrade the older one, or remove its --hold-cluster-level");
        await (obstacle is null ? ScriptRuleFeature.ChooseForFirstShardAsync(host, request.Gone) : throw new IOException(obstacle));
        var shared = SharedState.Read(host);
        var draft = ShardRecord.Draft(host, RecordsFeature.NewId(), SharedState.Digest(host));
        _ = await host.LogAsync([ShardWords.Of("SHARD.ADMIT"), draft.Encode(), record.Encode()], request.Gone);
        _ = await OwnRecord.UpdateAsync(host, draft.Digest, request.Gone);
        return CommandArgs.Encode([shared, .. RecordExchange.ListOf(host.State.Shards)]);
    }

    private static Task<ShardConnection> OpenAsync(IFeatureHost host, string address, CancellationToken gone) =>
        AboutAsync(address, ShardConnection.WithRetriesAsync(() => ShardConnection.OpenAsync(host, address, shard: 0, gone)));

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
