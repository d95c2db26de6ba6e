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

    /// <summary>The key's part in the count of its table, if the damage is one bit of a value.</summary>
    public static KeyCounts Count(DiskReader disk, int table, ReadOnlySpan<byte> key, long clockMs)
    {
        if (!disk.TryPeek(table, key, out var record))
        {
            return default;
        }

        // A walk may have met a neighbor's damage, and this record is then sound.
        var head = WrongBit.Mend(new FurtherKeys().NameOf(table, key), record) ?? record;
        return ValueHead.IsDue(head, clockMs) ? default : KeyCounts.Of(head);
    }
}
