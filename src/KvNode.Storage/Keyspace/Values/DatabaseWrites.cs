using System.Numerics;

namespace KvNode.Storage;

/// <summary>The writes that concern whole databases: clearing, swapping, and taking a table.</summary>
/// <remarks>A FLUSHDB of a million keys cannot write a million tombstones, because all other writes would wait for it. So the keys of a database live
/// in a table, and these writes change only which table a database has. A cleared database takes an empty table, and the flush thread empties the
/// old one later. Two swapped databases exchange their tables. Tables are a node's own, so no result and no charge may depend on them.</remarks>
public static class DatabaseWrites
{
    // A database with fewer keys is emptied key by key: that costs less than a table, of which there are 64.
    public const int KeysRemovedSinglyMax = 1000;

    // Further tables are plenty, and FLUSHALL may meet thousands of them.
    private const int FurtherKeysRemovedSinglyMax = 8;

    // The tables from here on are kept for databases that have none yet.
    private const int SpareTablesEnd = Tables.End - (2 * StoreLimits.DatabasesMax);

    /// <summary>Removes every key of the selected database. A large one gets an empty table; the flush thread empties the old one.</summary>
    public static void Clear(this WriteView view)
    {
        // The walk meets deleted keys too, so it has one price.
        view.Meter.Visit(0, KeysRemovedSinglyMax / 4);
        using var paused = view.Meter.Pause();
        view.Observers.Clearing(view.Database);
        view.Watcher?.Clear(view.Database);
        try
        {
            RemoveKeys(view);
        }
        catch (IOException e) when (view.Survives(e))
        {
            // An empty table needs nothing of the damaged one.
            if (!TryReplaceTable(view))
            {
                throw;
            }
        }
    }

    /// <summary>Removes every key of every database.</summary>
    public static void ClearAll(this WriteView view)
    {
        var further = view.ListDatabases().Count - StoreLimits.Databases;
        view.Meter.Visit(0, KeysRemovedSinglyMax + (further * KeysRemovedSinglyMax / StoreLimits.Databases));
        var watcher = view.ValueWatcher;
        watcher?.ClearAll();
        view.ValueWatcher = null;
        ClearEach(view, isAside: false);
        view.ValueWatcher = watcher;
    }

    /// <summary>Removes every key of the databases aside.</summary>
    public static void ClearAside(this WriteView view)
    {
        // Nobody knows of these keys.
        var watcher = view.KeyWatcher;
        view.KeyWatcher = null;
        ClearEach(view, isAside: true);
        view.KeyWatcher = watcher;
    }

    /// <summary>Gives each database the keys of the one aside, all at once.</summary>
    public static void TakeAside(this WriteView view)
    {
        var databases = new SortedSet<int>([.. view.ListDatabases(), .. view.ListDatabases(isAside: true)]);
        foreach (var database in databases)
        {
            view.Observers.Replacing(view, database);
        }

        view.ValueWatcher?.Replace();
        foreach (var database in databases)
        {
            view.SwapTables(database, KeyspaceView.AsideOf(database));
        }

        view.ClearAside();
    }

    /// <summary>Gives each of two databases the keys of the other.</summary>
    public static void SwapDatabases(this WriteView view, int first, int second)
    {
        view.Observers.Swapping(view, first, second);
        view.ValueWatcher?.Swap(first, second);
        view.SwapTables(first, second);
    }

    /// <summary>Gives a table to a further database that has none yet.</summary>
    internal static int TakeFirstTable(WriteView view, int database)
    {
        Invariant.Check(TryTakeTable(view, database, Tables.FirstFurther, Tables.End), "there is a table for each database");
        return view.DatabaseTables[database];
    }

    private static void RemoveKeys(WriteView view)
    {
        var singlyMax = Tables.IsFurther(view.Table) ? FurtherKeysRemovedSinglyMax : KeysRemovedSinglyMax;
        using var keys = view.Scan();
        for (var passed = 0; keys.Records.Step(); passed++)
        {
            // Without a free table, after dozens of such calls within a moment, all keys are removed one by one.
            if (passed == singlyMax && TryReplaceTable(view))
            {
                return;
            }

            if (keys.IsLive)
            {
                view.DeleteKey(keys.Key);
            }
        }
    }

    /// <summary>The selected database gets an empty table of the same kind.</summary>
    private static bool TryReplaceTable(WriteView view) => Tables.IsFurther(view.Table)
        ? TryTakeTable(view, view.Database, Tables.FirstFurther, SpareTablesEnd)
        : TryTakeTable(view, view.Database, 0, Tables.KeyTables);

    private static bool TryTakeTable(WriteView view, int database, int first, int end)
    {
        var table = first + (int)BigInteger.TrailingZeroCount((view.TablesTaken >> first) + 1);
        if (table < end)
        {
            view.GiveTable(database, table);
        }

        return table < end;
    }

    private static void ClearEach(WriteView view, bool isAside)
    {
        using var paused = view.Meter.Pause();
        var selected = view.Database;
        foreach (var database in view.ListDatabases(isAside))
        {
            view.Database = isAside ? KeyspaceView.AsideOf(database) : database;
            view.Clear();
        }

        view.Database = selected;
    }
}
