using System.Text;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Settings;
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
        new WriteCommand("EVICT", -3, KeySpec.At(1), CommandFlags.Fast | CommandFlags.NoScript, "server",
            "Deletes a key unless it has changed since it had this revision, or has left the namespace.", Evict)
        {
            Syntax = "key revision [namespace]",
            Event = Notify,
            Space = SpaceUse.Frees,
        },
    ];

    /// <summary>Writes the command that evicts a key.</summary>
    /// <param name="space">The name of the limited namespace that needs the room; empty for <c>other</c>.</param>
    public static void Write(RespWriter command, in ExpiringKey key, ReadOnlySpan<byte> space = default)
    {
        command.Raw(space.IsEmpty ? "*3\r\n$5\r\nEVICT\r\n"u8 : "*4\r\n$5\r\nEVICT\r\n"u8);
        command.Bulk(key.Key);
        command.Bulk(key.Revision);
        if (!space.IsEmpty)
        {
            command.Bulk(space);
        }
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
        var key = cx.Args[1];
        var isDue = CommandNumbers.TryParse(cx.Args[2], out var revision) && cx.Db.TryGetInfo(key, out var info) && info.Revision == revision && MayEvict(cx, info);
        cx.State.Indexes.NoteEviction();
        var isEvicted = isDue && !cx.Db.Hides(key) && !(cx.State.HasFeeds && cx.Db.IsFeed(key)) && cx.Db.Remove(key);
        if (isEvicted && cx.State.Settings.HasNamespaces)
        {
            cx.Stats?.Namespaces.CountEviction(cx.State.Settings.Namespaces.Of(cx.Db.Database, key)?.Name ?? Namespace.Other);
        }

        cx.Reply.Integer(isEvicted ? 1 : 0);
    }

    /// <summary>A CONFIG SET may stand between the leader's choice and this entry. The key may then have another namespace, or a policy that spares it.</summary>
    private static bool MayEvict(scoped in WriteContext cx, in KeyInfo info)
    {
        var settings = cx.State.Settings;
        var space = settings.Namespaces.LimitOf(cx.Db.Database, cx.Args[1]);
        if (cx.Args.Count == 3)
        {
            return !settings.HasNamespaces || (space is null && settings.OtherEvicts && Allows(settings.Policy, info));
        }

        return space is not null && Ascii.Equals(cx.Args[3], space.Name) && Allows(space.Policy, info);
    }

    private static bool Allows(EvictionPolicy policy, in KeyInfo info) => policy.Evicts && (policy.EvictsAnyKey || info.ExpireAtMs != 0);
}
