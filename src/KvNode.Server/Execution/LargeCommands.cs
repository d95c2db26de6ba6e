using System.Runtime.CompilerServices;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>Fills the logs of large requests and large replies, at the node of the client.</summary>
internal static class LargeCommands
{
    /// <summary>A command has run. A small one costs two comparisons. Any thread.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void NoteSizes(this ServerStats stats, CommandSpec command, in CommandArgs args, RespWriter reply, long replyBytes)
    {
        if (stats.LargeRequests.Takes(args.Raw.Length) || stats.LargeReplies.Takes(replyBytes))
        {
            Note(stats, command, args, reply, replyBytes);
        }
    }

    private static void Note(ServerStats stats, CommandSpec command, CommandArgs args, RespWriter reply, long replyBytes)
    {
        var sent = RunAsCommands.SentBy(command, ref args);
        if (reply.Client is ClientInfo client && !sent.Flags.HasFlag(CommandFlags.SkipSlowLog))
        {
            stats.LargeRequests.Offer(args, sent.IsSecret, args.Raw.Length, client.Source);
            stats.LargeReplies.Offer(args, sent.IsSecret, replyBytes, client.Source);
        }
    }
}
