using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>The <see cref="RecordFinder"/>s of the writes to keys of any type.</summary>
internal static class KeyRecords
{
    public static void OfRename(CommandArgs args, int keyAt, KeyspaceView view)
    {
        if (keyAt == 1 && view.TryGetInfo(args[1], out var info))
        {
            DataType.Of(info.Kind).WarmArrival(view, args[1], args[2]);
        }
    }

    public static void OfCopy(CommandArgs args, int keyAt, KeyspaceView view)
    {
        if (keyAt != 1)
        {
            return;
        }

        for (var at = 3; at + 1 < args.Count; at++)
        {
            if (Ascii.EqualsIgnoreCase(args[at], "DB"u8))
            {
                WarmIn(view, args[at + 1], args[2]);
            }
        }

        RecordFinders.WarmItems(view, args[1]);
        OfRename(args, keyAt, view);
    }

    public static void OfMove(CommandArgs args, int keyAt, KeyspaceView view) => WarmIn(view, args[2], args[keyAt]);

    /// <summary>For the arguments <c>key ttl payload</c>.</summary>
    public static void OfRestore(CommandArgs args, int keyAt, KeyspaceView view)
    {
        if (keyAt + 2 < args.Count)
        {
            DataType.CodecOf(args[keyAt + 2])?.Warm(view, args[keyAt], args[keyAt + 2]);
        }
    }

    public static void WarmPattern(KeyspaceView view, ReadOnlySpan<byte> pattern)
    {
        if (pattern.Length <= CommandLimits.KeyBytesMax)
        {
            RecordFinders.WarmKeys(view, KeyPattern.RangeOf(pattern, new byte[KeyPattern.RangeBytes(pattern)]));
        }
    }

    /// <summary>A flush removes the first keys of a database one by one.</summary>
    public static void WarmFlush(KeyspaceView view, bool isAll)
    {
        foreach (var database in isAll ? view.ListDatabases() : [view.Database])
        {
            using var selected = new SelectedDatabase(view, database);
            RecordFinders.WarmKeys(view, default, DatabaseWrites.KeysRemovedSinglyMax + 1);
        }
    }

    private static void WarmIn(KeyspaceView view, ReadOnlySpan<byte> number, ReadOnlySpan<byte> key)
    {
        if (DatabaseNumber.TryParse(number, out var database))
        {
            using var selected = new SelectedDatabase(view, database);
            _ = view.WarmHead(key);
        }
    }
}
