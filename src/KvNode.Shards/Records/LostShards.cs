using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using Microsoft.Extensions.Logging;

namespace KvNode.Shards.Records;

/// <summary>CLUSTER FORGET, and ADDSLOTS for the slots that it leaves without an owner.</summary>
/// <remarks>ON THE WIRE:
/// <code>
/// FORGET node      from a member to its leader
/// ADDSLOTS slots   the same
/// LEAVE            to the shard that is being forgotten
/// </code></remarks>
internal static class LostShards
{
    private const int CollectionsMax = 50;
    private const int CollectMilliseconds = 100;

    public static ShardCommand[] Table { get; } =
    [
        new("FORGET", 2, ForgetAsync) { Caller = ShardCaller.OwnMember },
        new("ADDSLOTS", 2, AddSlotsAsync) { Caller = ShardCaller.OwnMember },
        new("LEAVE", 1, LeaveAsync),
    ];

    private static async Task<byte[]> ForgetAsync(ShardRequest request)
    {
        var (host, node) = (request.Host, request.Text(1));
        await host.CatchUpAsync();
        if (host.Members.Any(member => member.Id == ShardMember.IdOf(node)))
        {
            throw new IOException("that node is a member of this cluster: RAFT SERVER REMOVE removes it. CLUSTER FORGET at another shard removes this whole shard");
        }

        // Tools send the command to every node, and the first one has removed the shard everywhere.
        var map = host.State.Shards;
        var record = map.OfNode(node);
        if (record is null || record.Id == map.Own?.Id)
        {
            return record is not null || host.State.Records.HasForgotten(ShardMember.IdOf(node)) ? ShardWords.Ok : throw new IOException($"Unknown node {node}");
        }

        if (map.HeldBy is not null)
        {
            throw new IOException($"this cluster is {ShardServer.OnHold}");
        }

        try
        {
            if (!await TryDismissAsync(host, record, ShardMember.IdOf(node), request.Gone))
            {
                return ShardWords.Ok;
            }
        }
        catch (IOException e) when (e is ShardErrorException { Code: ShardServer.CalledGone } || host.State.Shards.Find(record.Id) is null)
        {
            // It has left already, or the news of that has come meanwhile.
        }
        catch (IOException e)
        {
            throw new IOException($"cannot forget shard {record.Name}: {(e is ShardErrorException error ? error.Detail : e.Message)}", e);
        }

        await RecordExchange.LearnAsync(host, [record.Id], [], request.Gone);
        return ShardWords.Ok;
    }

    /// <summary>A shard that answers leaves by its own log, so no move can slip in between. A silent one may only be restarting: see <see cref="ForgottenShard"/>.</summary>
    /// <returns>False: the node has left that shard, which stays.</returns>
    private static async Task<bool> TryDismissAsync(IFeatureHost host, ShardRecord record, ulong node, CancellationToken gone)
    {
        ShardConnection other;
        try
        {
            other = await ShardConnection.OpenAsync(host, record, gone);
        }
        catch (IOException e) when (e is not ShardErrorException)
        {
            var members = await RollCall.TakeAsync(host, [record], gone);
            if (members.Running is { } address)
            {
                throw new IOException($"its member {address} runs, but no leader answers. Wait for one, or stop all its nodes", e);
            }

            if (Array.Find(await Witnesses.AskAsync(host, record.Id, gone), static sighting => sighting.Address is not null) is { } seen)
            {
                throw new IOException($"its member {seen.Address} runs, and answers another shard. Mend the network, or stop all its nodes", e);
            }

            members.RequireNoneStalled();
            return true;
        }

        using (other)
        {
            var (present, _) = await RecordExchange.ClaimsAsync(other, gone);
            if (!Array.Exists(present.Members, member => member.Id == node))
            {
                await RecordExchange.AcceptAsync(host, present, gone);
                return false;
            }

            if (other.Peer.NodeId != node)
            {
                throw new IOException("that node is only a replica. RAFT SERVER REMOVE removes it, and CLUSTER FORGET of the master removes the whole shard");
            }

            // The source of a move must learn that the target has dropped the slots.
            if (record.Slots.IsEmpty && (SlotTable.Of(host.Store) is { HasSealed: true } || host.State.Shards.Others.Values.Any(static shard => !shard.Pending.IsEmpty)))
            {
                throw new IOException("a move is handing over its slots; try again");
            }

            _ = await other.RequireAsync([ShardWords.Of("LEAVE")], gone);
            return true;
        }
    }

    private static async Task<byte[]> LeaveAsync(ShardRequest request)
    {
        // The operator may mean only the one member. The step itself refuses a shard with slots or a move.
        if (request.Host.Members.Skip(1).Any() && request.Host.State.Shards.Own is { Slots.IsEmpty: true } && HasKeptKeys(request.Host))
        {
            throw new IOException("it has hidden keys of a failed hand-over: CLUSTER ADDSLOTSRANGE there serves them, and FLUSHALL deletes them");
        }

        var own = request.Host.State.Shards.Own?.Id ?? 0;
        _ = await request.Host.LogAsync([ShardWords.Of("SHARD.LEAVE"), ShardWords.Of(own), ShardWords.Of((ulong)LeaveReason.Asked)], request.Gone);

        // Each new replica and each drained shard leaves so, and has no keys then.
        var level = request.Host.Store.HasKeys() ? LogLevel.Warning : LogLevel.Information;
        var reason = $"shard {ShardRecord.NameOf(request.Shard)} has got CLUSTER FORGET";
        ShardLog.ShardLeft(request.Host.Logger, level, reason);
        return ShardWords.Ok;
    }

    private static bool HasKeptKeys(IFeatureHost host)
    {
        using var view = host.OpenView();
        return host.State.Records.Moves?.IsBusy(view) == false && view.Count > 0;
    }

    /// <summary>The own record shows the wish before the others are asked. So of two shards that want one slot, at least one sees the other.</summary>
    private static Task<byte[]> AddSlotsAsync(ShardRequest request)
    {
        var (host, slots, gone) = (request.Host, SlotSet.Parse(request.Text(1)), request.Gone);
        return host.State.Records.WithIntentAsync(host, slots, async token =>
        {
            for (var collections = 0; collections < CollectionsMax; collections++)
            {
                var map = host.State.Shards;
                if (await TryCollectAsync(host, map, gone) is { } records)
                {
                    var busy = records.Aggregate(SlotSet.Empty, static (all, record) => all.Union(record.Slots).Union(record.Pending)).Intersect(slots);
                    await RecordExchange.LearnAsync(host, [], busy.IsEmpty ? records : throw new IOException($"Slot {busy.Ranges.First().First} is already busy"), gone);
                    _ = await host.LogAsync([ShardWords.Of("SHARD.ADD"), ShardWords.Of(token), ShardWords.Of(map.Digest())], gone);
                    return;
                }

                await Task.Delay(CollectMilliseconds, gone);
            }

            throw new IOException("the records of the other shards keep changing; try again");
        }, gone);
    }

    private static async Task<ShardRecord[]?> TryCollectAsync(IFeatureHost host, ShardMap map, CancellationToken gone)
    {
        try
        {
            return await RecordExchange.TryCollectAsync(host, map, gone);
        }
        catch (IOException e)
        {
            throw new IOException($"each shard must confirm that it does not have the slots, and CLUSTER FORGET removes a lost one: {e.Message}", e);
        }
    }
}
