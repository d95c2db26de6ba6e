using KvNode.Storage;

namespace KvNode.Commands.Types;

/// <summary>Tells a watcher of a key as if it were made now.</summary>
internal static class WholeValue
{
    public static void Tell(IValueWatcher watcher, KeyspaceView view, ReadOnlySpan<byte> key)
    {
        if (!view.TryGetInfo(key, out var info))
        {
            return;
        }

        if (info.Kind == ValueKind.String)
        {
            _ = view.TryGet(key, out var text, out _);
            watcher.SetString(view.Database, key, text, info.ExpireAtMs);
            return;
        }

        watcher.Remove(view.Database, key);
        switch (info.Kind)
        {
            case ListType.Tag:
                TellList(watcher, view, key);
                break;
            case StreamType.Tag:
                TellStream(watcher, view, key);
                break;
            default:
                TellMembers(watcher, view, key, info.Kind);
                break;
        }

        if (info.ExpireAtMs != 0)
        {
            watcher.SetExpiry(view.Database, key, info.ExpireAtMs);
        }
    }

    private static void TellList(IValueWatcher watcher, KeyspaceView view, ReadOnlySpan<byte> key)
    {
        var list = view.List(key);
        using var elements = list.Scan(0, list.Count);
        while (elements.MoveNext())
        {
            watcher.Push(view.Database, key, elements.Value, isFront: false);
        }
    }

    private static void TellMembers(IValueWatcher watcher, KeyspaceView view, ReadOnlySpan<byte> key, ValueKind kind)
    {
        using var members = view.ItemsOf(key).Members();
        while (members.MoveNext())
        {
            watcher.SetItem(view.Database, key, kind, members.Name, members.Value);
        }
    }

    private static void TellStream(IValueWatcher watcher, KeyspaceView view, ReadOnlySpan<byte> key)
    {
        var stream = view.Stream(key);
        using (var entries = stream.Scan(default, StreamId.Last))
        {
            while (entries.MoveNext())
            {
                watcher.AddEntry(view.Database, key, entries.Id, entries.Value);
            }
        }

        watcher.SetIds(view.Database, key, stream.LastId, stream.EntriesAdded, stream.GreatestDeletedId, isNew: stream.Length == 0);
        using var groups = stream.ScanGroups();
        while (groups.MoveNext())
        {
            var group = stream.GroupAt(groups.Number);
            watcher.AddGroup(view.Database, key, groups.Name);
            watcher.SetGroup(view.Database, key, groups.Name, group.LastId, group.EntriesRead);
            TellConsumers(watcher, view, key, stream, group);
        }
    }

    private static void TellConsumers(IValueWatcher watcher, KeyspaceView view, ReadOnlySpan<byte> key, in StreamValue stream, in StreamGroup group)
    {
        var groupName = stream.NameOfGroup(group);
        using var consumers = stream.ScanConsumers(group);
        while (consumers.MoveNext())
        {
            watcher.AddConsumer(view.Database, key, groupName, consumers.Name);
            using var pending = stream.ScanPending(group, stream.ConsumerAt(group, consumers.Number), default, StreamId.Last);
            while (pending.MoveNext())
            {
                _ = stream.TryGetPending(group, pending.Id, out var delivery);
                watcher.SetPending(view.Database, key, groupName, consumers.Name, pending.Id, delivery.TimeMs, delivery.Count);
            }
        }
    }
}
