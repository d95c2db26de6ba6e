namespace KvNode.Storage;

/// <summary>A key that expires, as a view shows it.</summary>
/// <param name="Revision">It tells whether the key has changed since.</param>
public readonly record struct ExpiringKey(int Database, byte[] Key, long Revision);

/// <summary>Finds the keys that expire first, in the index of the disk. So keys that are only in the write buffer are not found.</summary>
internal static class SoonExpiring
{
    /// <param name="count">Most keys that are returned. It passes about as many records.</param>
    public static List<ExpiringKey> Find(KeyspaceView view, int count)
    {
        var found = new List<ExpiringKey>();
        using var index = view.Layers.Disk.OpenCursor(Tables.Expiry);
        var passed = 0;
        for (var more = index.SeekAtOrAfter(ExpiryKey.Write(new byte[ExpiryKey.PrefixBytes], view.ClockMs + 1, 0, default));
            more && found.Count < count && passed < 2 * count;
            more = index.MoveNext(), passed++)
        {
            var table = ExpiryKey.Table(index.Key);
            var key = ExpiryKey.UserKey(index.Key);
            if (DatabaseOf(view, table) is { } database
                && view.Layers.TryGetKey(table, key, out var stored)
                && ValueHead.ExpireAt(stored) == ExpiryKey.ExpireAt(index.Key) && ValueHead.Info(stored).ExpireAtMs != 0)
            {
                found.Add(new ExpiringKey(database, key.ToArray(), ValueHead.Info(stored).Revision));
            }
        }

        return found;
    }

    /// <summary>Null for a table that waits for a database: nobody sees its keys.</summary>
    public static int? DatabaseOf(KeyspaceView view, byte table)
    {
        for (var database = 0; database < StoreLimits.Databases; database++)
        {
            if (view.DatabaseTables[database] == table)
            {
                return database;
            }
        }

        return null;
    }
}
