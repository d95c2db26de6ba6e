using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Costs;

/// <summary>Names the records that a command reads for one of its keys, on a view that does not wait for the disk. That key's own record is in memory.</summary>
/// <remarks>Nobody has checked the arguments but for their number, and the key may hold any type. <see cref="Collection.Warm"/> and its like note a cold page
/// and go on, so the disk reads all these pages together. A plain read ends the finder at a cold page, until the next round. The meter bounds the work.
/// A record that it leaves out costs a read in the applying thread, and changes no result.</remarks>
/// <param name="keyAt">0 for a command without keys.</param>
internal delegate void RecordFinder(CommandArgs args, int keyAt, KeyspaceView view);

/// <summary>The finders that several types share.</summary>
internal static class RecordFinders
{
    // The count of live bytes walks a removed collection of up to so many items.
    private const int WalkedItemsMax = 64;

    /// <summary>For a write whose only further record is that of the settings, which each write with a finder gets.</summary>
    public static RecordFinder OfSettings { get; } = static (_, _, _) => { };

    /// <summary>The command names fields or members: one argument, and each so many after it.</summary>
    public static RecordFinder Members(int first, int step = 1) => (args, keyAt, view) =>
    {
        if (!TryOpen(view, args[keyAt], out var items))
        {
            return;
        }

        WarmOrder(items);
        for (var at = first; at < args.Count; at += step)
        {
            _ = items.Warm(Collection.Member, args[at]);
            if (items.HasTimes)
            {
                _ = items.Warm(ItemTimes.ByMember, args[at]);
            }
        }
    };

    /// <summary>Only a run shows what a script reads. Most use the ends of a collection, or members that are among their arguments.</summary>
    public static void OfScript(CommandArgs args, int keyAt, KeyspaceView view)
    {
        var id = view.Warm(args[keyAt], out _);
        for (var at = keyAt + 1; id != 0 && at < args.Count; at++)
        {
            view.Meter.Lookup(args[at].Length);
            view.WarmMember(id, args[at]);
        }
    }

    /// <summary>A change of a collection with a stored order walks its members, which are few.</summary>
    public static void WarmOrder(scoped in Collection items)
    {
        if (!items.Order.IsEmpty)
        {
            items.Scan(Collection.Member, default).Warm();
        }
    }

    /// <summary>All items of a key, of any type.</summary>
    public static void WarmItems(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        if (!TryOpen(view, key, out var items))
        {
            return;
        }

        // The records of a list may be blocks, which only this walk finds.
        if (items.Tag == ValueLayout.ListTag)
        {
            view.ItemsOf(key).Scan().Warm();
            return;
        }

        foreach (var kind in view.Layouts[items.Tag].ItemKinds)
        {
            items.Scan((byte)kind, default).Warm();
        }
    }

    /// <summary>The first keys of a range, deleted ones included.</summary>
    public static void WarmKeys(KeyspaceView view, KeyRange range, long count = long.MaxValue)
    {
        using var keys = view.Scan(range);
        for (; count > 0 && keys.Step(); count--)
        {
            if (view.ReadsReplacedKeys && keys.IsLive && view.WarmHead(keys.Key) && view.ItemsOf(keys.Key) is { Count: <= WalkedItemsMax } items)
            {
                items.Scan().Warm();
            }
        }
    }

    private static bool TryOpen(KeyspaceView view, ReadOnlySpan<byte> key, out Collection items)
    {
        var isCollection = view.TryGetInfo(key, out var info) && info.Kind != ValueKind.String;
        items = isCollection ? new Collection(view, key, info.Kind) : default;
        return isCollection;
    }
}
