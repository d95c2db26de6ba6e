using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Estimates how long the keys of a database have left.</summary>
internal static class AverageTimeToLive
{
    /// <summary>Smaller databases are counted and not estimated.</summary>
    private const int KeysCounted = 1000;
    private const int Samples = 32;

    // With more records for each key, draws often end in a walk over deleted ones.
    private const int RecordsOfDrawnKeyMax = 16;

    /// <summary>Milliseconds on average over the keys that expire. 0 if none does, or none of the samples.</summary>
    /// <param name="counts">Of the selected database.</param>
    /// <param name="areExact">False: many keys have changed since they were counted, so a walk may be long. The result is 0 if draws cannot replace it.</param>
    public static long Estimate(StoreReadView db, KeyCounts counts, bool areExact)
    {
        if (counts.Expiring == 0 || (!areExact && counts.Keys * RecordsOfDrawnKeyMax < db.KeysAtMost))
        {
            return 0;
        }

        var (left, keys) = (0.0, 0);
        try
        {
            if (areExact && counts.Keys <= KeysCounted)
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
