using KvNode.Storage;

namespace KvNode.Commands.Table.Shards;

/// <summary>A shard stores keys that it does not serve: those that a move is bringing, and those that one has left. No client may see them.</summary>
internal static class HiddenKeys
{
    /// <summary>False: the view has none.</summary>
    public static bool MayBeIn(KeyspaceView view) => SlotTable.In(view) is { ServesAll: false };

    /// <summary>For a key of the selected database.</summary>
    public static bool Hides(this KeyspaceView view, ReadOnlySpan<byte> key) => SlotTable.In(view)?.ServesKey(view.Database, key) == false;

    public static bool Hides(this KeyspaceView view, int database, ReadOnlySpan<byte> key) => SlotTable.In(view)?.ServesKey(database, key) == false;

    /// <summary>Counts the keys of the shard's own slots. No slot has a counter, so it walks all keys.</summary>
    public static long CountOthers(KeyspaceView view)
    {
        var (table, count) = (SlotTable.In(view)!, 0L);
        if (table is { Served.IsEmpty: true, IsSuspended: false })
        {
            return 0;
        }

        using var keys = view.Scan();
        while (keys.MoveNext())
        {
            RequireOwnThread(view);
            count += table[table.Rule.SlotOf(view.Database, keys.Key)] == SlotState.Served ? 1 : 0;
        }

        return count;
    }

    /// <summary>Finds a key among hidden ones.</summary>
    /// <returns>Null: all keys are hidden, or none can be.</returns>
    public static byte[]? FirstServed(KeyspaceView view)
    {
        if (SlotTable.In(view) is not { ServesAll: false, Served.IsEmpty: false } table)
        {
            return null;
        }

        using var keys = view.Scan();
        while (keys.MoveNext())
        {
            RequireOwnThread(view);
            if (table.ServesKey(view.Database, keys.Key))
            {
                return keys.Key.ToArray();
            }
        }

        return null;
    }

    private static void RequireOwnThread(KeyspaceView view)
    {
        if (view.IsPrompt)
        {
            throw new LongWalkException("a walk passes hidden keys");
        }
    }
}
