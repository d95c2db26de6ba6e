using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Shards.Records;

/// <summary>CLUSTER LEAVING: the node takes the first steps of a <see cref="ShardExit"/>, while its shard still reaches the others.</summary>
/// <remarks>A removed shard reaches no other one, and a load balancer needs some seconds to notice that. So <c>kvnode shards drain</c> gives each node
/// this notice first. It is in no log and ends by itself, because the tool may be interrupted before it removes the shard.</remarks>
/// <param name="Shard">A shard that meets the others again has a new id, and so no notice.</param>
internal sealed record LeavingNotice(ulong Shard, ShardExit Step, long UntilMs)
{
    public static CommandSpec Subcommand { get; } = new AsyncCommand(
        "CLUSTER|LEAVING", -3, KeySpec.None, MembershipCommands.Admin, "cluster",
        "Lets /readyz of a drained shard's node fail for some seconds. CLOSE also closes its balancer port. Returns 1 if that can concern a load balancer, and else 0.",
        static cx => MembershipCommands.InClusterModeAsync(cx, RunAsync))
    {
        Syntax = "seconds [CLOSE]",
        Since = "3.0.0",
        Level = Since.LeavingNotice,
    };

    public bool AppliesTo(ShardMap map) => map.Own is { Slots.IsEmpty: true } own && own.Id == Shard && Environment.TickCount64 < UntilMs;

    private static async Task RunAsync(AsyncContext cx)
    {
        if (!CommandNumbers.TryParse(cx.Args[2], out var seconds) || seconds is < 0 or > int.MaxValue)
        {
            throw new IOException("the seconds are not an integer, or out of range");
        }

        var closes = cx.Args is [_, _, _, var option] && Ascii.EqualsIgnoreCase(option, "CLOSE"u8);
        if (cx.Args.Length > 3 && !closes)
        {
            throw new IOException("syntax error");
        }

        var host = cx.Node;
        await host.CatchUpAsync();
        if (host.State.Shards is not { HasOthers: true, Own: { Slots.IsEmpty: true } own })
        {
            throw new IOException("only a shard without slots can leave: 'kvnode shards drain' moves them away");
        }

        host.State.Records.Notice = new LeavingNotice(own.Id, closes ? ShardExit.Closing : ShardExit.Announced, Environment.TickCount64 + (seconds * 1000));
        cx.Reply.Integer(host.Setting("balancer-addr") is [_, ..] && (closes || host.Setting("http") is [_, ..]) ? 1 : 0);
    }
}
