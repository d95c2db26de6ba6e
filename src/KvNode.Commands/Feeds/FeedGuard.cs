using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Feeds;

/// <summary>Refuses a write that puts a value or a TTL at the key of a feed, from cluster level 4 on. Apply thread.</summary>
/// <remarks>It judges a command by its effect, and takes that back. So it needs no list of commands, and one whose condition fails, as SET NX, keeps its reply.</remarks>
internal sealed class FeedGuard(Feed[] feeds) : IWriteGuard
{
    // Of any database, because COPY and MOVE reach another one.
    private readonly KeySet _keys = KeysOf(feeds);

    public void Run(WriteCommand command, ref WriteContext cx)
    {
        // Each command of a script or a wrapper comes here by itself. HasFlag would allocate for each write until the JIT has optimized this method.
        var runsOthers = (command.Acl & AclCategories.Scripting) != AclCategories.None || command.Reach.InnerCommandAt > 0;
        if (Applies(cx) && !runsOthers && !command.IsOfNodes && NamesFeed(command, cx.Args))
        {
            RunAndJudge(command, ref cx);
        }
        else
        {
            command.RunMetered(ref cx);
        }
    }

    public bool AdmitsSwap(scoped in WriteContext cx, int first, int second)
    {
        foreach (var feed in Applies(cx) ? feeds : [])
        {
            var other = feed.Database == first ? second : first;
            if ((feed.Database == first || feed.Database == second) && Exists(cx.Db, other, feed.Key) && !cx.Db.IsFeed(other, feed.Key))
            {
                return cx.Reply.Refuse("ERR a key of one database would replace a feed of the other; FEED DROP ends the feed"u8);
            }
        }

        return true;
    }

    /// <summary>The source of REPLICAOF has acknowledged its writes already, so the feed yields to them.</summary>
    private static bool Applies(scoped in WriteContext cx) => cx.Level >= Since.GuardedFeeds && !cx.State.IsReplaying;

    private static KeySet KeysOf(Feed[] feeds)
    {
        var keys = new KeySet();
        Array.ForEach(feeds, feed => keys.Add(feed.Key));
        return keys;
    }

    private static bool Exists(WriteView view, int database, ReadOnlySpan<byte> key)
    {
        using var paused = view.Meter.Pause();
        using var selected = new SelectedDatabase(view, database);
        return view.Exists(key);
    }

    /// <summary>The command has written the feed's key. It may remove the stream, as DEL does, or change its groups.</summary>
    private static bool HasReplaced(WriteCommand command, WriteView view, Feed feed)
    {
        if (!Exists(view, feed.Database, feed.Key))
        {
            // A command that stores an empty result removes its target.
            return command.Flags.HasFlag(CommandFlags.DenyOutOfSpace);
        }

        return !command.Acl.HasFlag(AclCategories.Stream) || feed.HasForeignValue(view);
    }

    private void RunAndJudge(WriteCommand command, ref WriteContext cx)
    {
        var (mark, replyAt, errors) = (cx.Db.Mark(), cx.Reply.Length, cx.Reply.Errors);
        var wholeSink = cx.State.Sink is { IsBroken: false } sink ? sink : null;
        Array.ForEach(feeds, static feed => feed.IsWrittenByCommand = false);
        command.RunMetered(ref cx);
        foreach (var feed in errors == cx.Reply.Errors ? feeds : [])
        {
            if (feed.IsWrittenByCommand && HasReplaced(command, cx.Db, feed))
            {
                wholeSink?.Mend();
                cx.Db.UndoTo(mark);
                cx.Reply.Truncate(replyAt);
                cx.Reply.Error(FeedStream.Refusal);
                return;
            }
        }
    }

    private bool NamesFeed(WriteCommand command, CommandArgs args)
    {
        foreach (var at in new KeyPositions(command, args))
        {
            if (_keys.Contains(args[at]))
            {
                return true;
            }
        }

        for (var at = KeyPositions.NextTarget(command, args); at > 0; at = KeyPositions.NextTarget(command, args, at))
        {
            if (_keys.Contains(args[at]))
            {
                return true;
            }
        }

        return false;
    }
}
