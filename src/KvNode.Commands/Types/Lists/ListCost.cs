using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>The work of commands that go through the elements of a list, in the unit of <see cref="Table.Costs.CommandCost"/>.</summary>
internal static class ListCost
{
    private const int ReadElement = 16;
    private const int WriteElement = 128;

    // An estimate looks for an element among so many at an end, and among so many bytes.
    private const int ProbedMax = 1024;
    private const int ProbedBytesMax = 256 * 1024;

    // A write in flight may take that element away, and the search then passes the whole list. So it costs this share of the list at least.
    private const int BlindShare = 16;

    /// <summary>Reads the elements between the indexes at 2 and 3.</summary>
    public static long OfRange(CommandArgs args, KeyspaceView view)
    {
        using var list = view.List(args[1]);
        if (!list.Exists || !CommandNumbers.TryParse(args[2], out var start) || !CommandNumbers.TryParse(args[3], out var stop))
        {
            return 0;
        }

        // One element stands for all: to look at each would cost as much as the command.
        var (first, count) = ListCommands.Between(start, stop, list.Count);
        return count == 0 ? 0 : count * (ReadElement + list[first].Length);
    }

    /// <summary>Reads all elements, but no more than so many.</summary>
    public static long OfSearch(KeyspaceView view, ReadOnlySpan<byte> key, long most)
    {
        using var list = view.List(key);
        return Math.Min(Math.Min(list.Count, most) * ReadElement, OfBlocks(list));
    }

    /// <summary>Finds the pivot, and moves the elements of the shorter side.</summary>
    public static long OfInsert(CommandArgs args, KeyspaceView view) => OfMiddle(view, args[1], args[3], matches: 1);

    /// <summary>The same for the elements that LREM removes.</summary>
    public static long OfRemove(CommandArgs args, KeyspaceView view) =>
        CommandNumbers.TryParse(args[2], out var matches) ? OfMiddle(view, args[1], args[3], matches) : 0;

    /// <summary>Removes the elements outside of the indexes at 2 and 3, or copies the others.</summary>
    public static long OfTrim(CommandArgs args, KeyspaceView view)
    {
        var length = LengthOf(view, args[1]);
        return CommandNumbers.TryParse(args[2], out var start) && CommandNumbers.TryParse(args[3], out var stop)
            ? OfKept(ListCommands.Between(start, stop, length).Count, length)
            : 0;
    }

    /// <summary>Returns elements of an end, and removes them. One stands for all.</summary>
    public static long OfPop(KeyspaceView view, ReadOnlySpan<byte> key, ReadOnlySpan<byte> count)
    {
        using var list = view.List(key);
        var popped = CommandNumbers.TryParse(count, out var wanted) ? Math.Clamp(wanted, 0, list.Count) : 0;
        return popped == 0 ? 0 : (popped * (ReadElement + list[0].Length)) + OfKept(list.Count - popped, list.Count);
    }

    private static long OfMiddle(KeyspaceView view, ReadOnlySpan<byte> key, ReadOnlySpan<byte> element, long matches)
    {
        using var list = view.List(key);
        if (list.Records < list.Count / ReadElement)
        {
            // Any block may have to be written anew.
            return OfBlocks(list) + (list.Records * WriteElement);
        }

        var reach = Reach(list, element, matches);
        return (reach * ReadElement) + (Math.Min(reach, list.Count / 2) * WriteElement);
    }

    /// <summary>Compares all elements, which is quick within a block.</summary>
    private static long OfBlocks(scoped in ListValue list) => (list.Records * ReadElement) + list.Count;

    /// <summary>The elements that a search passes: all, unless the list is long and the search ends near its beginning.</summary>
    /// <param name="matches">It ends at so many equal elements. Negative: it begins at the last element. 0: it does not end before.</param>
    private static long Reach(scoped in ListValue list, ReadOnlySpan<byte> element, long matches)
    {
        if (list.Count <= ProbedMax || matches is 0 or < -ProbedMax or > ProbedMax)
        {
            return list.Count;
        }

        using var elements = list.Scan(0, list.Count, descending: matches < 0);
        var (left, bytes) = (Math.Abs(matches), 0L);
        for (var passed = 1; passed <= ProbedMax && bytes <= ProbedBytesMax && elements.MoveNext(); passed++)
        {
            bytes += elements.Value.Length;
            if (elements.Value.SequenceEqual(element) && --left == 0)
            {
                return Math.Max(passed, list.Count / BlindShare);
            }
        }

        return list.Count;
    }

    private static long OfKept(long kept, long length) => Math.Min(kept, length - kept) * WriteElement;

    public static long LengthOf(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        using var list = view.List(key);
        return list.Count;
    }
}
