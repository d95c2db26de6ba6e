using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Sockets;

namespace KvNode.Server.Admin;

/// <summary>Both sides of FRONT.HOTKEYS, by which HOTKEYS at a balancer port reaches the other shards. The called node passes the request to all members of its shard.</summary>
/// <remarks>ON THE WIRE. The argument is a request of <see cref="HotKeyMessages"/>, and the reply is a string with the shard's whole report.</remarks>
internal static class ShardHotKeys
{
    public const string Command = "FRONT.HOTKEYS";

    public static IEnumerable<HotKeySource> Others(IShardCalls calls) =>
        calls.Others.Select(shard => new HotKeySource($"shard {shard.Id:x16}", request => AskAsync(calls, shard, request)));

    public static async ValueTask AnswerAsync(AsyncContext cx)
    {
        await SocketLoop.LeaveAsync();
        var members = cx.Node.State.Feature<HotKeysFeature>().MembersOf(cx.Control);
        var reports = await HotKeysFeature.AskEachAsync(members, HotKeyMessages.ReadRequest(cx.Args[1]));
        cx.Reply.Bulk(HotKeyMessages.Encode(HotKeyReport.Merge(reports)));
    }

    private static async Task<(HotKeyReport? Report, string Problem)> AskAsync(IShardCalls calls, KnownShard shard, HotKeyRequest request)
    {
        var command = CommandArgs.Encode([Encoding.ASCII.GetBytes(Command), HotKeyMessages.Encode(request)]);
        var replies = await calls.AskEachAsync([shard], command, calls.Patience + Limits.HotKeyMemberPatience, triesFailed: true);
        await SocketLoop.LeaveAsync();
        return replies is [{ Bytes: { } reply }] ? (HotKeyMessages.ReadReport(new ReplyReader(reply).ReadText().ToArray(), out _), "") : (null, "does not answer");
    }
}
