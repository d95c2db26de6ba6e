namespace KvNode.Storage;

/// <summary>A key that expires, as a view shows it.</summary>
/// <param name="Revision">It tells whether the key has changed since.</param>
public readonly record struct ExpiringKey(int Database, byte[] Key, long Revision);

/// <summary>Finds the keys that expire first, in the index of the disk. So keys that are only in the write buffer are not found.</summary>
internal static class SoonExpiring
{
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
