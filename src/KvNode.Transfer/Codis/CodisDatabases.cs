using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>Finds the databases that may have a <see cref="SlotIndex"/> or <see cref="MovingKeys"/>, without a look at each of thousands.</summary>
internal static class CodisDatabases
{
    /// <summary>The first 16, and the further ones that have such records. The meter does not count it.</summary>
    public static SortedSet<int> In(KeyspaceView view)
    {
        using var paused = view.Meter.Pause();
        using var system = new SystemDatabase(view);
        var databases = new SortedSet<int>(Enumerable.Range(0, StoreLimits.Databases));
        foreach (var letter in "iv"u8)
        {
            for (var database = StoreLimits.Databases; database < StoreLimits.DatabasesMax && TryFindFrom(view, letter, ref database); database++)
            {
                _ = databases.Add(database);
            }
        }

        return databases;
    }

    private static bool TryFindFrom(KeyspaceView view, byte letter, ref int database)
    {
        byte[] start = [letter, .. DatabaseCode.Of(database)];
        byte[] end = [(byte)(letter + 1)];
        using var records = view.Scan(new KeyRange { Start = start, End = end, HasEnd = true });
        database = records.MoveNext() ? DatabaseCode.Read(records.Key[1..]) : -1;
        return database >= 0;
    }
}
