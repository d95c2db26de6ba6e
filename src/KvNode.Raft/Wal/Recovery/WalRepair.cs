namespace KvNode.Raft.Wal;

/// <summary>Makes a log that was found sound fit for appending again.</summary>
internal static class WalRepair
{
    /// <summary>
    /// Changes the files, and the image where it says what is dirty. May be interrupted and run again.
    /// </summary>
    public static void Run(IDisk disk, WalOptions options, WalImage image)
    {
        try
        {
            Repair(disk, options, image);
        }
        catch (IOException e) when (DiskFullException.Explains(e) && image.Used.Count > 0 && image.Blank.Count + image.Spares.Count > 0)
        {
            RemoveUnused(disk, image);
            Repair(disk, options, image);
        }
    }

    /// <summary>A copy-on-write file system needs room for each overwrite. The segments that hold nothing yet give it some.</summary>
    private static void RemoveUnused(IDisk disk, WalImage image)
    {
        image.Spares.ForEach(id => disk.Delete(WalFormat.SpareName(id)));
        image.Spares.Clear();
        disk.SyncDirectory();

        // From the last one on, so that a crash leaves no gap.
        for (var i = image.Blank.Count - 1; i >= 0; i--)
        {
            disk.Delete(WalFormat.SegmentName(image.Blank[i].Id));
            image.Blank.RemoveAt(i);
            disk.SyncDirectory();
        }
    }

    private static void Repair(IDisk disk, WalOptions options, WalImage image)
    {
        if (image.Used.Count > 0)
        {
            var last = image.Used[^1];
            var dirtyEnd = NoteCut(disk, image, last.Id, last.Bytes, image.End, image.DirtyEnd);
            using var file = disk.Open(WalFormat.SegmentName(last.Id));
            Rewrite(file, image.UnprovenFrom, image.End);
            RewriteEnd(file);
            SegmentPool.WriteZeros(file, image.End, dirtyEnd);
        }

        for (var i = 0; i < image.Blank.Count; i++)
        {
            var blank = image.Blank[i];
            var dirtyEnd = NoteCut(disk, image, blank.Id, blank.Bytes, 0, blank.DirtyEnd);
            using var file = disk.Open(WalFormat.SegmentName(blank.Id));
            RewriteEnd(file);
            SegmentPool.WriteZeros(file, 0, dirtyEnd);
            image.Blank[i] = blank with { DirtyEnd = 0 };
        }

        image.DirtyEnd = image.End;
        RemoveLeftovers(disk, options, image);
    }

    /// <summary>
    /// Leaves a mark, a draft of a segment that is there already, until the zeros over its torn tail are synced. If that sync fails, the
    /// next process finds the zeros in the page cache and the old bytes are still on the disk: by the mark it writes all zeros again.
    /// </summary>
    /// <returns>The end of the bytes that must become zero.</returns>
    private static long NoteCut(IDisk disk, WalImage image, ulong id, long bytes, long end, long dirtyEnd)
    {
        if (image.Drafts.Contains(id))
        {
            return Math.Max(bytes, end);
        }

        if (dirtyEnd > end)
        {
            try
            {
                disk.Create(WalFormat.DraftName(id)).Dispose();
                image.Drafts.Add(id);
                disk.SyncDirectory();
            }
            catch (IOException e) when (DiskFullException.Explains(e))
            {
                // The log must open on a full disk too. Then only a failed sync and a power loss right after it are too much.
            }
        }

        return dirtyEnd;
    }

    /// <summary>
    /// Writes the same bytes again, so that the sync that follows is about them even if an earlier one failed: the
    /// kernel then calls pages clean that never reached the disk.
    /// </summary>
    private static void Rewrite(IDiskFile file, long from, long to)
    {
        var bytes = (int)Math.Min(WalRecovery.WindowBytes, to - from);
        var window = GC.AllocateUninitializedArray<byte>(bytes);
        while (from < to)
        {
            var part = window.AsSpan(0, (int)Math.Min(window.Length, to - from));
            Invariant.Check(file.Read(from, part) == part.Length);
            file.Write(from, part);
            from += part.Length;
        }
    }

    /// <summary>The same for the file's size: a sync that made the file larger may have failed.</summary>
    private static void RewriteEnd(IDiskFile file) => Rewrite(file, Math.Max(0, file.Length - WalFormat.SectorBytes), file.Length);

    private static void RemoveLeftovers(IDisk disk, WalOptions options, WalImage image)
    {
        foreach (var id in image.Drafts)
        {
            disk.Delete(WalFormat.DraftName(id));
        }

        image.Drafts.Clear();
        var kept = 0;
        for (var i = 0; i < image.Spares.Count; i++)
        {
            var id = image.Spares[i];
            var name = WalFormat.SpareName(id);
            if (kept < options.SparesMax && LengthOf(disk, name) == options.SegmentBytes)
            {
                image.Spares[kept++] = id;
            }
            else
            {
                disk.Delete(name);
            }
        }

        image.Spares.RemoveRange(kept, image.Spares.Count - kept);
    }

    private static long LengthOf(IDisk disk, string name)
    {
        using var file = disk.Open(name, readOnly: true);
        return file.Length;
    }
}
