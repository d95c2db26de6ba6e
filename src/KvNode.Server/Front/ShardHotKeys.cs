using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Admin;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>Both sides of FRONT.HOTKEYS, by which HOTKEYS at a balancer port reaches the other shards. The called node passes the request to all members of its shard.</summary>
/// <remarks>ON THE WIRE. The argument is a request of <see cref="HotKeyMessages"/>, and the reply is a string with the shard's whole report.</remarks>
internal static class ShardHotKeys
{
    public static IEnumerable<HotKeySource> Others(Fronts fronts) =>
        fronts.Routes.Others.Select(shard => new HotKeySource($"shard {fronts.Routes.NameOf(shard.Id)}", request => AskAsync(fronts, shard.Id, request)));

    public static async ValueTask AnswerAsync(AsyncContext cx)
    {
        await SocketLoop.LeaveAsync();
        var members = cx.Node.State.Feature<HotKeysFeature>().MembersOf(cx.Control);
        var reports = await HotKeysFeature.AskEachAsync(members, HotKeyMessages.ReadRequest(cx.Args[1]));
        cx.Reply.Bulk(HotKeyMessages.Encode(HotKeyReport.Merge(reports)));
    }

    private static async Task<(HotKeyReport? Report, string Problem)> AskAsync(Fronts fronts, ulong shard, HotKeyRequest request)
    {
        var reply = await fronts.Calls.AskAsync(shard, ChannelWords.Encode(ChannelWords.HotKeys, HotKeyMessages.Encode(request)), fronts.Patience + Limits.HotKeyMemberPatience);
        await SocketLoop.LeaveAsync();
        return reply is null
            ? (null, "does not answer")
            : (HotKeyMessages.ReadReport(new ReplyReader(reply).ReadText().ToArray(), out _), "");
    }
}
