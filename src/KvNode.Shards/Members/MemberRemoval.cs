using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Raft;
using KvNode.Shards.Records;

namespace KvNode.Shards.Members;

/// <summary>CLUSTER FORGET of a replica removes that member, at whichever node it arrives. Other ids mean a whole shard (<see cref="LostShards"/>).</summary>
/// <remarks>ON THE WIRE:
/// <code>
/// MEMBER.FORGET node   from a member to its leader
/// MEMBER.REMOVE node   to the shard of that node
/// </code></remarks>
internal static class MemberRemoval
{
    public const string Forget = "MEMBER.FORGET";

    private const string Remove = "MEMBER.REMOVE";

    public static ShardCommand[] Table { get; } =
    [
        new(Forget, 2, ForgetAsync) { Caller = ShardCaller.OwnMember },
        new(Remove, 2, RemoveAsync),
    ];

    /// <exception cref="IOException">The cluster refuses, as it does RAFT SERVER REMOVE.</exception>
    public static async Task RemoveAsync(IFeatureHost host, ulong node)
    {
        var outcome = await host.Part<IConsensusEngine>()!.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Remove, 0, $"{node:x16}"));
        await Task.Yield();
        host.State.Records.NoteForgotten(outcome.Ok ? node : throw new IOException($"cannot remove the member {node:x16}: {outcome.Detail}"));
    }

    private static async Task<byte[]> ForgetAsync(ShardRequest request)
    {
        var (host, node) = (request.Host, ShardMember.IdOf(request.Text(1)));
        await host.CatchUpAsync();
        if (host.Members.Any(member => member.Id == node))
        {
            return await RemoveAsync(request);
        }

        if (host.State.Shards.Shown.OfNode(request.Text(1)) is { } shard && shard.Id != host.State.Shards.Own?.Id && await TryOpenAsync(request, shard) is { } other)
        {
            using (other)
            {
                // The record may name a former leader.
                if (other.Peer.NodeId != node)
                {
                    _ = await other.RequireAsync([ShardWords.Of(Remove), request.Args[1]], request.Gone, ShardLimits.ShardChangeMilliseconds);
                    return ShardWords.Ok;
                }
            }
        }

        return await request.RunAsync("FORGET", request.Text(1));
    }

    private static async Task<byte[]> RemoveAsync(ShardRequest request)
    {
        var (host, node) = (request.Host, ShardMember.IdOf(request.Text(1)));
        if (node == host.RaftStatus.NodeId && (SlotTable.Of(host.Store) is not { Served.IsEmpty: true } || host.Members.Count() == 1))
        {
            throw new IOException("that node is the master of its shard. After CLUSTER FAILOVER at a replica, CLUSTER FORGET removes the old master. "
                + "At another shard it removes this whole shard, if that has no slots");
        }

        await (host.Members.Any(member => member.Id == node) ? RemoveAsync(host, node) : Task.CompletedTask);
        return ShardWords.Ok;
    }

    /// <returns>Null: no leader of it answers.</returns>
    private static async Task<ShardConnection?> TryOpenAsync(ShardRequest request, ShardRecord shard)
    {
        try
        {
            return await ShardConnection.OpenAsync(request.Host, shard.Id, request.Gone);
        }
        catch (IOException)
        {
            return null;
        }
    }
}
