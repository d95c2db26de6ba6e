using KvNode.Commands;
using KvNode.Commands.Table;

namespace KvNode.Shards.Records;

/// <summary>The operator's word on a shard that was restored or waits after its start: CLUSTER TAKEOVER or CLUSTER DETACH.</summary>
/// <remarks>ON THE WIRE: <c>TAKEOVER</c> and <c>DETACH</c>, from a member to its leader.</remarks>
internal static class SuspensionCommands
{
    public static CommandSpec[] Subcommands { get; } =
    [
        new AsyncCommand("CLUSTER|TAKEOVER", 2, KeySpec.None, MembershipCommands.Admin, "cluster",
            "Lets a restored shard take the place of its stopped original, or a restarted shard serve although no other one answers.",
            static cx => MembershipCommands.InClusterModeAsync(cx, TakeOverAtNodeAsync))
        {
            Syntax = "",
            Since = "3.0.0",
            Level = Since.SuspendedShards,
        },
        MembershipCommands.Row("DETACH", 2, "", "Makes a restored shard that is still suspended a cluster of its own, with its keys.",
            static _ => [ShardWords.Of("DETACH")], level: Since.SuspendedShards),
    ];

    public static ShardCommand[] Table { get; } =
    [
        new("TAKEOVER", 1, TakeOverAsync) { Caller = ShardCaller.OwnMember },
        new("DETACH", 1, DetachAsync) { Caller = ShardCaller.OwnMember },
    ];

    /// <summary>The other members of a waiting shard hear the word from this one.</summary>
    private static Task TakeOverAtNodeAsync(AsyncContext cx)
    {
        if (cx.Node.State.StartCheck is not StartCheck { Waiting: not null } check)
        {
            return MembershipCommands.AtLeaderAsync(cx, [ShardWords.Of("TAKEOVER")]);
        }

        check.TakeOver();
        cx.Reply.Raw(ShardWords.Ok);
        return Task.CompletedTask;
    }

    /// <summary>The word counts for this moment only. Otherwise a later restart of the original would let the copy in.</summary>
    private static async Task<byte[]> TakeOverAsync(ShardRequest request)
    {
        var (host, own) = (request.Host, await RequireSuspendedAsync(request));
        if (await host.State.Records.Watch.FindOriginalAsync(request.Gone) is { } address)
        {
            throw new IOException($"the original of shard {own.Name} still has a member at {address}: stop all its nodes for good, and send CLUSTER TAKEOVER again");
        }

        await host.State.Records.Watch.WaiveSilenceAsync(request.Gone);
        _ = await host.LogAsync([ShardWords.Of(SuspensionSteps.Hold), []], request.Gone);
        ShardLog.ShardReleased(host.Logger, own.Name);
        return ShardWords.Ok;
    }

    private static async Task<byte[]> DetachAsync(ShardRequest request)
    {
        var own = await RequireSuspendedAsync(request);
        _ = await request.Host.LogAsync([ShardWords.Of(SuspensionSteps.Detach)], request.Gone);
        ShardLog.ShardDetached(request.Host.Logger, own.Name);
        return ShardWords.Ok;
    }

    private static async Task<ShardRecord> RequireSuspendedAsync(ShardRequest request)
    {
        var host = request.Host;
        await host.CatchUpAsync();
        return host.State.Shards.Own is not { IsSuspended: true } ? throw new IOException(SuspensionSteps.NotSuspended)
            : await OwnRecord.UpdateAsync(host, digest: null, request.Gone);
    }
}
