using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>The <see cref="RecordFinder"/>s of the writes to lists.</summary>
internal static class ListRecords
{
    public static RecordFinder OfPush(bool isFront) => (args, keyAt, view) =>
    {
        using var list = view.List(args[keyAt]);
        list.WarmPush(isFront, args.Count - 2);
    };

    /// <summary>Both ends of the source, and what a push to either end of the destination reads.</summary>
    public static void OfMove(CommandArgs args, int keyAt, KeyspaceView view)
    {
        using var list = view.List(args[keyAt]);
        list.WarmPush(isFront: true, count: 1);
        list.WarmPush(isFront: false, count: 1);
        if (keyAt == 1 && list.Exists)
        {
            list.Warm(0);
            list.Warm(list.Count - 1);
        }
    }

    public static void OfSet(CommandArgs args, int keyAt, KeyspaceView view)
    {
        using var list = view.List(args[keyAt]);
        if (CommandNumbers.TryParse(args[2], out var index) && index >= -list.Count && index < list.Count)
        {
            list.Warm(index < 0 ? index + list.Count : index);
        }
    }

    /// <summary>The elements up to the pivot, and those of the shorter side, which may move.</summary>
    public static void OfInsert(CommandArgs args, int keyAt, KeyspaceView view)
    {
        using var list = view.List(args[keyAt]);
        var pivot = list.Exists ? list.IndexOf(args[3]) : -1;
        if (pivot >= 0 && 2 * (pivot + 1) >= list.Count)
        {
            list.Scan(pivot, list.Count - pivot).Warm();
        }
    }

    public static void OfRemove(CommandArgs args, int keyAt, KeyspaceView view)
    {
        using var list = view.List(args[keyAt]);
        if (list.Exists && CommandNumbers.TryParse(args[2], out var most))
        {
            list.WarmRemoval(args[3], Math.Max(most, -long.MaxValue));
        }
    }

    public static void OfTrim(CommandArgs args, int keyAt, KeyspaceView view)
    {
        using var list = view.List(args[keyAt]);
        if (list.Exists && CommandNumbers.TryParse(args[2], out var start) && CommandNumbers.TryParse(args[3], out var stop))
        {
            var (first, count) = ListCommands.Between(start, stop, list.Count);
            WarmTrim(list, view, first, count);
        }
    }

    public static void WarmPop(KeyspaceView view, ReadOnlySpan<byte> key, bool isFront, long count)
    {
        using var list = view.List(key);
        if (list.Exists && count > 0)
        {
            count = Math.Min(count, list.Count);
            list.Scan(isFront ? 0 : list.Count - count, count, descending: !isFront).Warm();
            WarmTrim(list, view, isFront ? count : 0, list.Count - count);
        }
    }

    /// <summary>A trim copies the elements that stay if they are few. The count of live bytes reads the others, and so does a cut through blocks.</summary>
    private static void WarmTrim(scoped in ListValue list, KeyspaceView view, long first, long count)
    {
        if (list.Count - count > count)
        {
            list.Scan(first, count).Warm();
        }
        else if (view.ReadsReplacedKeys || list.Records != list.Count)
        {
            list.Scan(0, first).Warm();
            list.Scan(first + count, list.Count - first - count).Warm();
        }
    }
}
