using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Replaces the index of expiry if one of its pages is damaged.</summary>
/// <remarks>Most wrong bits in a time put its record out of order, and others break the page around it. No search can then reach the record, so
/// <see cref="RottenRecords"/> cannot delete it. But the index only repeats what the keys say. So one transaction drops the whole tree without a look at its
/// records, and fills a new one from the keys. The writer's thread, between two transactions.</remarks>
internal static class IndexRenewal
{
    /// <param name="onStep">Runs now and then, and may throw to end the work.</param>
    /// <returns>False: the pages of the index are sound, or other pages are damaged too.</returns>
    public static bool TryRun(DiskKeyspace disk, Action onStep)
    {
        var (others, index) = (new Findings(), new IndexFindings(PageScope.Keys));
        _ = PageCheck.Run(disk.DataPath, others, out _, CancellationToken.None, scope: PageScope.Branches, index: index);
        if (others.Lines.Count > 0 || index.Findings.Lines is not [var finding, ..])
        {
            disk.Rotten.OnIndexCleared();
            return false;
        }

        disk.Options.Damaged?.Invoke(DamagedRecord.OfExpiryPage(finding));
        disk.BeforeFirstWrite = null;
        while (true)
        {
            try
            {
                disk.Rotten.RestoreName();
                Replace(disk, index.HasSoundPageNumbers, new FlushProgress(_ => onStep()));
                _ = disk.Rotten.TakeSuspicion();
                return true;
            }
            catch (Exception e) when (e is MisnamedRecordException or PageFullException)
            {
                // The next transaction takes care of that, as in a flush.
            }
            catch (MapFullException)
            {
                disk.GrowMap();
            }
        }
    }

    private static void Replace(DiskKeyspace disk, bool freesPages, FlushProgress progress)
    {
        using var writer = disk.BeginFlush();
        writer.DropTree(Tables.Expiry, freesPages);
        var counts = writer.ReadCounts();
        new FlushHealer(writer, disk.Rotten, progress, new ByTable<KeyCounts>()).RebuildExpiryIndex(counts);
        writer.WriteDatabases(writer.Before.ReadDatabases(), counts);
        writer.Commit();
    }
}
