using KvNode.Storage.Snapshots;

namespace KvNode.Storage.Salvage;

/// <summary>One key or one range of keys that a salvaged store lacks.</summary>
/// <param name="Database">A client's, one aside, or <see cref="KeyspaceView.SystemDatabase"/>.</param>
/// <param name="Key">Null: any number of keys between the bounds.</param>
/// <param name="After">The last sound key before the loss; null: there is none.</param>
/// <param name="Before">The first sound key behind it; null: there is none.</param>
/// <param name="IsOfItems">The key's name is verified, and some of its items are damaged.</param>
public sealed record Loss(int Database, byte[]? Key, byte[]? After, byte[]? Before, bool IsOfItems);

/// <summary>Builds a sound store from what can be verified in a damaged one. LMDB never opens the damaged file, and nothing changes it.</summary>
public static class StoreSalvage
{
    /// <param name="source">A stopped node's data directory.</param>
    /// <param name="target">A new directory. It gets a store at the last commit that can be read, or an empty one.</param>
    /// <returns>For the <see cref="StoreOptions.Lost"/> of the new store.</returns>
    public static LostKeys Copy(string source, string target, ValueLayouts layouts)
    {
        NativeLibraries.Require();
        var lost = new LostKeys();
        using var file = new RawFile(Store.DataFileIn(source));
        if (RawCommit.FindAll(file) is not [var commit, ..])
        {
            return lost;
        }

        commit.ClaimPages();
        _ = PrivateFiles.CreateDirectory(target);
        using var disk = DiskKeyspace.Open(Store.FolderIn(target), new DiskOptions());
        using var writer = new InstallWriter(disk, static () => { });
        CopyItems(commit, writer);
        var copies = CopyKeys(commit, disk, writer, layouts, lost);
        writer.Defer(last => WriteState(last, commit, copies));
        writer.Commit();
        return lost;
    }

    /// <summary>The losses that are left in a state. Later writes may have replaced or deleted a lost key, or emptied its database.</summary>
    public static List<Loss> LossesIn(StoreReadView view, LostKeys lost)
    {
        List<Loss> losses = [];
        foreach (var range in lost.Ranges)
        {
            var database = range.Table == Tables.Replicated ? KeyspaceView.SystemDatabase : view.DatabaseTables.OwnerOf(range.Table);
            var isReplaced = range.Key is { } key && (view.Layers.NewestBuffer(range.Table, key) is not null || view.Layers.TryGetKey(range.Table, key, out _));
            if (database >= 0 && !isReplaced)
            {
                losses.Add(new Loss(database, range.Key, range.After, range.Before, range.IsOfItems));
            }
        }

        return losses;
    }

    /// <summary>A head counts its items, so their losses show later. The id 0 belongs to no collection.</summary>
    private static void CopyItems(RawCommit commit, InstallWriter writer)
    {
        foreach (var (name, record, _) in commit.Records(Tables.Items, prefix: []))
        {
            if (record is not null && name!.Length >= Layout.ItemPrefixBytes && Layout.ReadId(name) != TimedIndex.Id)
            {
                writer.PutStored(Tables.Items, name, record.AsSpan(..^RecordChecksum.Bytes));
            }
        }

        writer.Commit();
    }

    private static Dictionary<int, TableCopy> CopyKeys(RawCommit commit, DiskKeyspace disk, InstallWriter writer, ValueLayouts layouts, LostKeys lost)
    {
        var databases = commit.Databases.List().Concat(commit.Databases.List(isAside: true).Select(KeyspaceView.AsideOf));
        var copies = new Dictionary<int, TableCopy>();
        var reader = disk.RentReader();
        try
        {
            using var items = reader.OpenCursor(Tables.Items);
            foreach (var table in databases.Select(database => commit.Databases[database]).Append(Tables.Replicated))
            {
                copies[table] = new TableCopy(table, writer, items, layouts, commit.State.ClockMs);
                lost.Ranges.AddRange(CopyTable(commit, table, copies[table]));
            }
        }
        finally
        {
            disk.ReturnReader(reader);
        }

        return copies;
    }

    private static List<LostRange> CopyTable(RawCommit commit, int table, TableCopy copy)
    {
        // The store keeps no count of the system's records.
        long? expected = table == Tables.Replicated ? null : commit.Counts[table].Keys;
        if (expected == 0)
        {
            return [];
        }

        var prefix = Tables.IsFurther(table) ? FurtherKeys.PrefixOf(table) : [];
        foreach (var record in commit.Records(FurtherKeys.TreeOf(table), prefix))
        {
            copy.Add(record, prefix.Length);
        }

        // The checksum of an empty key does not cover its table. So it counts only where a key is missing.
        if (table < Tables.KeyTables && copy.Heads < expected && commit.EmptyKeyOf(table) is { } empty)
        {
            copy.AddHead([], empty);
        }

        return copy.End(expected ?? (commit.LacksRecords(table) ? long.MaxValue : null));
    }

    private static void WriteState(DiskWriter writer, RawCommit commit, Dictionary<int, TableCopy> copies)
    {
        var counts = new ByTable<KeyCounts>();
        var timed = new ByTable<KeyCounts>();
        foreach (var (table, copy) in copies.Where(static pair => pair.Key != Tables.Replicated))
        {
            counts[table] = copy.Copied;
            timed[table] = copy.Timed;
        }

        writer.RaiseLevel(Layout.Level);
        TimedIndex.AddCounts(writer, timed);
        writer.WriteDatabases(commit.Databases, counts);
        writer.SetState(commit.State, commit.EngineState);
    }
}
