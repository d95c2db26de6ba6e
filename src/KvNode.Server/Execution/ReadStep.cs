using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Runs the handler of a read, and answers with an error if it meets damage. That is safe on any node and also within a log entry, because
/// only the client's node runs the read. The view goes on to serve the next command.</summary>
internal static class ReadStep
{
    public static void Run(ReadCommand command, ref ReadContext cx)
    {
        var replyAt = cx.Reply.Length;
        var database = cx.Db.Database;
        try
        {
            command.Run(ref cx);
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            // A script may have selected another database.
            cx.Db.Database = database;
            cx.Misses = 0;
            var args = cx.Args;
            var sent = RunAsCommands.SentBy(command, ref args);
            DamageReply.Write(cx.Reply, replyAt, e, sent, args);
        }
    }

    public static void Run(ChunkedCommand command, CommandArgs args, KeyspaceView view, RespWriter reply, ClusterState state)
    {
        var replyAt = reply.Length;
        try
        {
            command.RunWithinStep(args, view, reply, state, CommandUser.OfRead(state, view, reply));
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            DamageReply.Write(reply, replyAt, e, command, args);
        }
    }
}
