using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Sockets;

namespace KvNode.Server.Admin;

/// <summary>CLIENT PAUSE and CLIENT UNPAUSE. Each has a local form, and one that reaches all members, and from a balancer port all shards.</summary>
internal static class PauseCommands
{
    /// <summary>ON THE WIRE: the order to another shard. Its reply is a string that names the members which have not confirmed, and is empty if all have.</summary>
    public const string OfShard = "FRONT.PAUSE";

    public static MemberRelay PauseOfCluster { get; } = new(PausesCluster, PauseClusterAsync);

    public static MemberRelay UnpauseOfCluster { get; } = new(static (node, _, _) => node is INodeControl { ClusterPause: not null }, UnpauseClusterAsync);

    public static void Pause(ref LocalContext cx)
    {
        var all = cx.Args.Count == 3 || Ascii.EqualsIgnoreCase(cx.Args[3], "ALL"u8);
        if (cx.Args.Count > 4)
        {
            RespError.WrongSubcommandArity(cx.Reply, "CLIENT"u8, cx.Args[1]);
        }
        else if (!all && !Ascii.EqualsIgnoreCase(cx.Args[3], "WRITE"u8))
        {
            cx.Reply.Error("ERR CLIENT PAUSE mode must be WRITE or ALL"u8);
        }
        else if (!CommandNumbers.TryParse(cx.Args[2], out var milliseconds))
        {
            cx.Reply.Error(RespError.TimeoutNotInteger);
        }
        else if (milliseconds < 0)
        {
            cx.Reply.Error(RespError.TimeoutNegative);
        }
        else
        {
            cx.Control.Pause.Begin(milliseconds, all);
            cx.Client.EndTurn();
            cx.Reply.Ok();
        }
    }

    public static void Unpause(ref LocalContext cx)
    {
        cx.Control.Pause.End();
        cx.Reply.Ok();
    }

    public static async ValueTask AnswerShardAsync(AsyncContext cx)
    {
        await SocketLoop.LeaveAsync();
        _ = CommandNumbers.TryParse(cx.Args[1], out var milliseconds);
        var problems = await cx.Control.ClusterPause!.OrderAsync(milliseconds > 0 ? milliseconds : null);
        cx.Reply.Bulk(Encoding.UTF8.GetBytes(string.Join("; ", problems)));
    }

    /// <summary>A leader that has just lost its quorum counts too: its operator must not get the OK of a local pause.</summary>
    private static bool PausesCluster(IFeatureHost node, ClientInfo client, CommandArgs args) =>
        args.Count == 4 && Ascii.EqualsIgnoreCase(args[3], "WRITE"u8) && CommandNumbers.TryParse(args[2], out var milliseconds) && milliseconds > 0
        && node is INodeControl { ClusterPause: not null, Engine: { } engine } && (client.IsAtBalancerPort || engine.IsLastLeader);

    private static async ValueTask PauseClusterAsync(AsyncContext cx)
    {
        _ = CommandNumbers.TryParse(cx.Args[2], out var milliseconds);
        if (await OrderAsync(cx, milliseconds) is { Length: > 0 } problems)
        {
            RespError.Say(cx.Reply, $"UNKNOWN {problems}, so writes may go on there; the other members are paused until the timeout or CLIENT UNPAUSE");
            return;
        }

        // A follower may have acknowledged a write that this node has not applied. An operator reads its offset next.
        await cx.Control.Engine!.CatchUpAsync(ReadLevel.Linearizable);
        cx.Reply.Ok();
    }

    private static async ValueTask UnpauseClusterAsync(AsyncContext cx)
    {
        cx.Control.Pause.End();
        if (await OrderAsync(cx, milliseconds: null) is { Length: > 0 } problems)
        {
            RespError.Say(cx.Reply, $"UNKNOWN {problems}, so writes may still be paused there; the other members take writes");
            return;
        }

        cx.Reply.Ok();
    }

    /// <returns>The problems; empty for none.</returns>
    private static async Task<string> OrderAsync(AsyncContext cx, long? milliseconds)
    {
        // A look at thousands of connections takes too long for a socket loop.
        await SocketLoop.LeaveAsync();
        var own = cx.Control.ClusterPause!.OrderAsync(milliseconds);
        ShardReply[] shards = [];
        if (cx.Client.IsAtBalancerPort && cx.Control.ShardCalls is { } calls)
        {
            var command = CommandArgs.Encode([Encoding.ASCII.GetBytes(OfShard), Encoding.ASCII.GetBytes($"{milliseconds ?? 0}")]);
            shards = await calls.AskEachAsync(calls.Others, command, calls.Patience + (2 * Limits.PausePatienceMin), triesFailed: true);
        }

        var ofShards = shards.Select(static shard => shard.Bytes is null ? shard.Silence : ReplyReader.TextOf(shard.Bytes));
        return string.Join("; ", (await own).Concat(ofShards.Where(static problem => problem.Length > 0)));
    }
}
