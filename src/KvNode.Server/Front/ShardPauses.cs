using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Admin;
using KvNode.Sockets;
using static KvNode.Server.Front.ChannelWords;

namespace KvNode.Server.Front;

/// <summary>Both sides of FRONT.PAUSE, by which CLIENT PAUSE and CLIENT UNPAUSE at a balancer port reach the other shards.</summary>
/// <remarks>ON THE WIRE. The reply is a string that names the members which have not confirmed, and is empty if all have.</remarks>
internal static class ShardPauses
{
    /// <inheritdoc cref="ClusterPause.OrderAsync"/>
    public static async Task<string[]> OrderAsync(Fronts fronts, long? milliseconds)
    {
        ulong[] shards = fronts.Routes.IsSharded ? [.. fronts.Routes.Others.Select(static shard => shard.Id)] : [];
        var replies = await fronts.Calls.AskEachAsync(shards, Encode(PauseWrites, Of((ulong)(milliseconds ?? 0))), fronts.Patience + (2 * Limits.PausePatienceMin));
        var problems = shards.Zip(
            replies, (shard, reply) => reply is null ? $"shard {fronts.Routes.NameOf(shard)} does not answer" : ReplyReader.TextOf(reply));
        return [.. problems.Where(static problem => problem.Length > 0)];
    }

    public static async ValueTask AnswerAsync(AsyncContext cx)
    {
        // A look at thousands of connections takes too long for a socket loop.
        await SocketLoop.LeaveAsync();
        var milliseconds = (long)NumberIn(cx.Args[1]);
        var problems = await cx.Control.ClusterPause!.OrderAsync(milliseconds > 0 ? milliseconds : null);
        cx.Reply.Bulk(Encoding.UTF8.GetBytes(string.Join("; ", problems)));
    }
}
