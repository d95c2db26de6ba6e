using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Deletions that make room. The leader gives them to the log, and no client can.</summary>
internal static class EvictionCommands
{
    public static CommandSpec[] OfNodes { get; } =
    [
        new WriteCommand("EVICT", 3, KeySpec.At(1), CommandFlags.Fast | CommandFlags.NoScript, "server",
            "Deletes a key unless it has changed since it had this revision.", Evict)
        {
            Syntax = "key revision",
            Event = Notify,
            Space = SpaceUse.Frees,
        },
    ];

    /// <summary>Writes the command that evicts a key.</summary>
    public static void Write(RespWriter command, in ExpiringKey key)
    {
        command.Raw("*3\r\n$5\r\nEVICT\r\n"u8);
        command.Bulk(key.Key);
        command.Bulk(key.Revision);
    }

    private static void Notify(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            events.Publish(KeyEventKinds.Evicted, "evicted"u8, key);
        }
    }

    private static void Evict(ref WriteContext cx)
    {
        var isSame = CommandNumbers.TryParse(cx.Args[2], out var revision) && cx.Db.TryGetInfo(cx.Args[1], out var info) && info.Revision == revision;
        cx.State.Indexes.NoteEviction();
        cx.Reply.Integer(isSame && !cx.Db.Hides(cx.Args[1]) && !(cx.State.HasFeeds && cx.Db.IsFeed(cx.Args[1])) && cx.Db.Remove(cx.Args[1]) ? 1 : 0);
    }
}
