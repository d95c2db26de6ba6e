using KvNode.Commands.Clients;
using KvNode.Commands.PubSub;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Tells the counters, the eviction policy, the subscribers of <c>keymiss</c> and the client's cache that a command has read its keys. Any thread.</summary>
internal static class ReadObservers
{
    public static void Tell(ReadCommand command, in ReadContext cx, ServerStats stats, Channels channels)
    {
        // A client that waits has counted its call, however often the command runs.
        if (command.Wait is null || cx.Reply.Client is not null)
        {
            _ = command.Stats.Calls.Add();
        }

        CountLookups(stats, cx.Hits, cx.Misses);
        if (stats.KeyUses is { } uses && (cx.Hits > 0 || cx.Misses == 0))
        {
            var args = cx.Args;
            var sent = RunAsCommands.SentBy(command, ref args);
            uses.NoteRead(sent, args, cx.Db, cx.Reply.Client as ClientInfo);
        }

        if (cx.Misses > 0 && channels.Events.WantsMissed && cx.Reply.Client is ClientInfo)
        {
            TellMissed(channels, command, cx.Args, cx.Db);
        }

        if (channels.Tracking.IsOn && TrackedReads.CallerOf(cx.Reply) is { } caching)
        {
            TrackedReads.Note(caching, command, cx.Args, cx.Db);
        }
    }

    private static void CountLookups(ServerStats stats, int hits, int misses)
    {
        if (hits > 0)
        {
            _ = stats.KeyspaceHits.Add(hits);
        }

        if (misses > 0)
        {
            _ = stats.KeyspaceMisses.Add(misses);
        }
    }

    private static void TellMissed(Channels channels, ReadCommand command, CommandArgs args, KeyspaceView view)
    {
        foreach (var at in new KeyPositions(command, args))
        {
            if (!view.Exists(args[at]))
            {
                channels.Events.Miss(view.Database, args[at]);
            }
        }
    }
}
