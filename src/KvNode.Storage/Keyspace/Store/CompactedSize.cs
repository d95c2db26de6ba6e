namespace KvNode.Storage;

/// <summary>Predicts the file that a compaction would make, from counters alone. Neither counter is enough by itself. LMDB counts whole pages, and a
/// page stays a tenth full when short values replace long ones, so its count would hide most of the free space. <see cref="LiveSize"/> counts the bytes
/// of records, but before compression, and without the rest of a long value's last page: a value of 2.1 KB takes 4 KB in each copy.</summary>
internal static class CompactedSize
{
    /// <param name="recordBytes">See <see cref="LiveSize.StoredBytes"/>. Null: they are not counted yet.</param>
    public static long Estimate(DiskStatistics disk, long? recordBytes)
    {
        if (recordBytes is not { } allBytes)
        {
            return disk.LiveBytes;
        }

        // A value with pages of its own keeps them, and fills at least half of them. The copy packs the other records.
        var sharedPageBytes = disk.LiveBytes - disk.ValuePageBytes;
        var packedBytes = Math.Max(0, allBytes - (disk.ValuePageBytes / 2));
        return disk.ValuePageBytes + Math.Min(sharedPageBytes, packedBytes);
    }
}
