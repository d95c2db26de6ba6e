using System.Text;
using KvNode.Commands.Clients;
using KvNode.Protocol.Resp;
using KvNode.Server.Admin;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>CLIENT KILL ID and CLIENT UNBLOCK. Behind a load balancer, the client that they name may be at a node of any shard.</summary>
/// <remarks>An id has a part for its member, so only the shards that may have it get the command, and a dead shard holds up no other. The session
/// there asks its own members, and checks the caller's rights.</remarks>
internal static class ClientsById
{
    public static async ValueTask ChangeAsync(FrontParts front, PendingCommand command)
    {
        var others = OtherShardsOf(front, command);
        if (others.Length == 0)
        {
            await front.ForwardAsync(new Request { IsWrite = true }, command.Raw);
            return;
        }

        // The own session runs the command last, because it ends if the caller kills itself.
        var replies = new List<byte[]>();
        foreach (var shard in others.Append(ShardRoutes.Own))
        {
            replies.Add(await front.AskAsync(new Request { Shard = shard, IsWrite = true }, command.Raw));
        }

        var error = replies.Find(static reply => reply[0] == '-');
        var changed = replies.Where(static reply => reply[0] == ':').Sum(static reply => KeySplit.IntegerIn(reply));
        if (error is null)
        {
            var sum = front.Output.BeginOwn();
            sum.Integer(changed);
            front.Output.Reply(sum.Written);
        }
        else if (changed == 0)
        {
            front.Output.Reply(error);
        }
        else
        {
            var cause = Encoding.UTF8.GetString(error.AsSpan(1..^2)).Split(' ', 2)[^1];
            front.Refuse($"UNKNOWN {cause}; affected connections at the other shards: {changed}");
        }
    }

    /// <returns>None if the command names no id, or is malformed. The own session then answers alone.</returns>
    private static ulong[] OtherShardsOf(FrontParts front, PendingCommand command)
    {
        using var refusal = new RespWriter();
        var call = new ClientCall(command.Args, refusal, front.Session.Services.Node, front.Session.Info.Id) { IsForwarded = true };
        var ids = ClientRequest.Read(call)?.Filter.Ids ?? [];
        var shards = front.Routes.Others.Where(shard => shard.Members.Any(member => ids.Any(id => ClientIds.MayBelongTo(id, member.Id))));
        return [.. shards.Select(static shard => shard.Id)];
    }
}
