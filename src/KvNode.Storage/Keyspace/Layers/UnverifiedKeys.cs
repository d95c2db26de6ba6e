namespace KvNode.Storage;

/// <summary>Finds out what the disk still tells of a key after its lookup has met a damaged record.</summary>
internal static class UnverifiedKeys
{
    /// <summary>Whether a record has this name. Its checksum is not verified, and a damaged neighbor counts as another key.</summary>
    public static bool HasRecord(DiskReader disk, int table, ReadOnlySpan<byte> key)
    {
        try
        {
            return disk.TryGet(table, key, out _);
        }
        catch (DiskFormatException)
        {
            return false;
        }
    }

    /// <summary>The key's part in the count of its table. The index of expiry stands in for its head. That index is in the order of time, so this
    /// may walk all of it.</summary>
    public static KeyCounts Count(DiskReader disk, int table, ReadOnlySpan<byte> key, long clockMs)
    {
        if (!HasRecord(disk, table, key))
        {
            return default;
        }

        using var index = disk.OpenCursor(Tables.Expiry);
        for (var more = disk.CountKeys(table).Expiring > 0 && index.SeekFirst(); more; more = index.MoveNext())
        {
            index.VerifyShort();
            if (ExpiryKey.Table(index.Key) == table && ExpiryKey.UserKey(index.Key).SequenceEqual(key))
            {
                return ExpiryKey.ExpireAt(index.Key) > clockMs ? new KeyCounts(1, 1) : default;
            }
        }

        return new KeyCounts(1, 0);
    }
}
