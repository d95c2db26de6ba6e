using KvNode.Commands.Table;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Redis's commands that name a primary. They become RAFT FOLLOW or RAFT UNFOLLOW in the log.</summary>
internal static class ReplicaOfCommands
{
    private const CommandFlags Admin = CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.Stale | CommandFlags.NoAsyncLoading;

    public static CommandSpec[] Table { get; } = [Follow("REPLICAOF", "5.0.0"), Follow("SLAVEOF", "1.0.0")];

    private static AsyncCommand Follow(string name, string since) =>
        new(name, 3, KeySpec.None, Admin, "server", "Replaces all keys by those of another Redis, and follows it. NO ONE ends that, or makes this node the leader.", FollowAsync)
        {
            Syntax = "host port",
            Since = since,
            Reach = new() { HasAllDatabases = true },
            Routing = new() { CatchesUp = static _ => true },

            // A Sentinel's transaction also disconnects all clients, so none of it may run.
            MayQueue = static (args, client, node, reply) => SentinelOrders.MayRun(args[1], args[2], client, node, reply),
            IsSecret = static (args, at) => SourceCommands.IsUrl(args[at]),
            Check = static (args, reply) => !SourceCommands.IsUrl(args[1])
                || reply.Refuse("ERR Invalid master host: it is a name or an IP address, and no URL. The settings masteruser and masterauth hold the login"u8),
        };

    /// <summary>The whole cluster follows another server. Codis's dashboard and others also make a group of its members with it.</summary>
    private static async ValueTask FollowAsync(AsyncContext cx)
    {
        if (!SentinelOrders.MayRun(cx.Args[1], cx.Args[2], cx.Client, cx.Node, cx.Reply))
        {
            return;
        }

        if (SentinelOrders.NamesNobody(cx.Args[1], cx.Args[2]))
        {
            await FollowNobodyAsync(cx);
        }
        else if (SentinelOrders.NamesMember(cx.Node, cx.Args[1], cx.Args[2]))
        {
            // It does so by itself.
            cx.Reply.Ok();
        }
        else if (SentinelOrders.IsSentinel(cx.Client))
        {
            // This node may not know yet that an operator has made the switch, so the log decides.
            cx.Reply.Raw(await cx.RunAsync("RAFT"u8.ToArray(), "FOLLOW"u8.ToArray(), cx.Args[1], cx.Args[2], "XX"u8.ToArray()));
        }
        else
        {
            cx.Reply.Raw(await cx.RunAsync("RAFT"u8.ToArray(), "FOLLOW"u8.ToArray(), cx.Args[1], cx.Args[2]));
        }
    }

    private static async ValueTask FollowNobodyAsync(AsyncContext cx)
    {
        if (cx.Node.State.IsReadOnly && !SentinelOrders.IsSentinel(cx.Client))
        {
            cx.Reply.Raw(await cx.RunAsync("RAFT"u8.ToArray(), "UNFOLLOW"u8.ToArray()));
            return;
        }

        await cx.Node.TakeLeadershipAsync(cx.Reply);
    }
}
