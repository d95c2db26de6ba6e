using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>The work of commands that go through the elements of a list, in the unit of <see cref="Table.CommandCost"/>.</summary>
internal static class ListCost
{
    private const int ReadElement = 16;
    private const int WriteElement = 128;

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

    /// <summary>Reads all elements.</summary>
    public static long OfSearch(CommandArgs args, KeyspaceView view) => LengthOf(view, args[1]) * ReadElement;

    /// <summary>Finds an element, and moves those of the shorter side.</summary>
    public static long OfMiddle(CommandArgs args, KeyspaceView view) => LengthOf(view, args[1]) * (ReadElement + (WriteElement / 2));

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

    private static long OfKept(long kept, long length) => Math.Min(kept, length - kept) * WriteElement;

    public static long LengthOf(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        using var list = view.List(key);
        return list.Count;
    }
}
