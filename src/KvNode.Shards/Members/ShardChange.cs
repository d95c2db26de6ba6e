using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Shards.Records;

namespace KvNode.Shards.Members;

/// <summary>CLUSTER REPLICATE and RESET, which concern the node that gets them.</summary>
/// <remarks>ON THE WIRE: <c>MEMBER.RELEASE node</c> asks the future shard of a node to forget its present one.</remarks>
internal static class ShardChange
{
    private const string NotEmpty = "To set a master the node must be empty and without assigned slots.";

    public static ShardCommand Release { get; } = new("MEMBER.RELEASE", 2, static request => request.RunAsync("FORGET", request.Text(1))) { Caller = ShardCaller.AnyNode };

    /// <summary>The node leaves its shard, or its shard leaves the others. From then on it can get no key, so its state may go.</summary>
    public static async Task ReplicateAsync(AsyncContext cx, string id)
    {
        var (host, node) = (cx.Node, ShardMember.IdOf(id));
        await host.CatchUpAsync();
        var status = host.RaftStatus;
        if (status.Members.Any(member => member.Id == node))
        {
            cx.Reply.Raw(node != status.NodeId ? ShardWords.Ok : throw new IOException("Can't replicate myself"));
            return;
        }

        var (map, isAlone) = (host.State.Shards, status.Members.Count == 1);
        var shard = host.State.Records.LastWithOthers.OfNode(id) ?? throw new IOException($"Unknown node {id}");
        RequireEmpty(host);
        if (cx.IsWithinTransaction)
        {
            throw new IOException("CLUSTER REPLICATE is not allowed in a transaction");
        }

        using var other = await ShardConnection.WithRetriesAsync(() => ShardConnection.OpenAsync(host, shard, cx.Gone));
        if (other.Peer.ClusterId != shard.Cluster || shard.Cluster == status.ClusterId)
        {
            throw new IOException($"Unknown node {id}");
        }

        ShardLog.ShardReplicating(host.Logger, other.Address);
        if (!isAlone)
        {
            await MemberRemoval.RemoveAsync(host, status.NodeId);
        }
        else if (map.HasOthers)
        {
            await LeaveAsync(cx, other, status.NodeId);
            RequireEmpty(host);
        }

        if (!host.Part<IRejoin>()!.Begin(other.Address, keepsId: isAlone, cx.Connection))
        {
            cx.Reply.Ok();
        }
    }

    /// <summary>These nodes are in the state that a soft reset asks for. A tool sends it last when it removes one.</summary>
    public static async Task ResetAsync(AsyncContext cx)
    {
        var host = cx.Node;
        var isSoft = cx.Args.Length == 2 || (cx.Args is [_, _, var mode] && Ascii.EqualsIgnoreCase(mode, "SOFT"u8));
        if (isSoft && (await IsRemovedAsync(cx) || (!host.State.Shards.HasOthers && SlotTable.Of(host.Store) is { Served.IsEmpty: true })))
        {
            cx.Reply.Ok();
        }
        else if (isSoft && !host.State.Shards.HasOthers && host.Members.Count() == 1 && !host.Store.HasKeys())
        {
            cx.Reply.Raw(await SlotPlan.ForgetAsync(host, cx.Gone));
        }
        else
        {
            cx.Reply.Error("ERR RAFT SERVER REMOVE removes a node. It can join again with a new directory."u8);
        }
    }

    /// <summary>A member that was just removed has no leader, and hears of its removal when it asks for one.</summary>
    private static async Task<bool> IsRemovedAsync(AsyncContext cx)
    {
        for (var tries = 0; !IsOut(); tries++)
        {
            if (tries == ShardLimits.ShardResetTries || await cx.Node.ReadBarrierAsync())
            {
                await Task.Yield();
                return IsOut();
            }

            await Task.Delay(ShardLimits.ShardPollMilliseconds, cx.Gone);
        }

        return true;

        bool IsOut() => cx.Node.RaftStatus is var status && (status.IsRemoved || (status.Members.Count > 0 && status.Members.All(member => member.Id != status.NodeId)));
    }

    private static void RequireEmpty(IFeatureHost host)
    {
        if (SlotTable.Of(host.Store)?.AreAllForeign != true || host.Store.HasKeys())
        {
            throw new IOException(NotEmpty);
        }
    }

    /// <summary>The other shard refuses for the moment in which any move hands over its slots.</summary>
    private static async Task LeaveAsync(AsyncContext cx, ShardConnection other, ulong node)
    {
        for (var tries = 1; cx.Node.State.Shards.HasOthers; tries++)
        {
            try
            {
                _ = await other.RequireAsync(
                    [ShardWords.Of(Release.Name), ShardWords.Of(ShardMember.TextOf(node, isShard: true))], cx.Gone, ShardLimits.ShardChangeMilliseconds);
                await cx.Node.CatchUpAsync();
            }
            catch (ShardErrorException) when (tries < ShardLimits.ShardReleaseTries)
            {
                await Task.Delay(ShardLimits.ShardPlanPollMilliseconds, cx.Gone);
            }

            if (tries >= ShardLimits.ShardReleaseTries)
            {
                throw new IOException($"the shard at {other.Address} does not reach this node");
            }
        }
    }
}
