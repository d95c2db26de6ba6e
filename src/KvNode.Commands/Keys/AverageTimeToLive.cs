using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Estimates how long the keys of a database have left.</summary>
internal static class AverageTimeToLive
{
    /// <summary>Smaller databases are counted and not estimated.</summary>
    private const int KeysCounted = 1000;
    private const int Samples = 32;

    /// <summary>Milliseconds on average over the keys that expire. 0 if none does, or none of the samples.</summary>
    /// <param name="counts">Of the selected database.</param>
    public static long Estimate(KeyspaceView db, KeyCounts counts)
    {
        if (counts.Expiring == 0)
        {
            return 0;
        }

        var (left, keys) = (0.0, 0);
        try
        {
            if (counts.Keys <= KeysCounted)
            {
                using var all = db.Scan();
                while (all.MoveNext())
                {
                    Add(all.Info);
                }
            }
            else
            {
                for (var i = 0; i < Samples && db.TryDrawKey(Random.Shared, out var key); i++)
                {
                    Add(db.TryGetInfo(key, out var info) ? info : default);
                }
            }
        }
        catch (IOException e) when (db.Survives(e))
        {
            // The keys before the damaged one are the sample.
        }

        return keys == 0 ? 0 : (long)(left / keys);

        void Add(KeyInfo info)
        {
            left += info.ExpireAtMs == 0 ? 0 : info.ExpireAtMs - db.ClockMs;
            keys += info.ExpireAtMs == 0 ? 0 : 1;
        }
    }
}
