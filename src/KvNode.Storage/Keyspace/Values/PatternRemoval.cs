namespace KvNode.Storage;

/// <summary>Removes the keys that match a pattern, in one walk. The first ones get a tombstone each, and one <see cref="RangeTombstone"/> stands
/// for the rest.</summary>
/// <remarks>Nodes may draw that line at different keys. Watchers and counts do not show it.</remarks>
public static class PatternRemoval
{
    /// <summary>So many keys go one by one, and as many more for each range tombstone that the buffer has. So it is full before it has many.</summary>
    internal const int SinglesMin = 1024;

    // The flush walks a tombstone's range again. That is not worth it where fewer than one in so many keys match.
    private const int PassedPerMatchMax = 16;

    /// <returns>The number of keys that were removed.</returns>
    public static long RemoveMatching(this WriteView view, ReadOnlySpan<byte> pattern) => view.RemoveMatching(pattern, SinglesMin);

    /// <summary>As <see cref="DatabaseWrites.Clear"/>.</summary>
    /// <returns>The number of keys that were removed.</returns>
    public static long RemoveAll(this WriteView view)
    {
        // The counter looks up each key that the buffers have noted. A step of a walk is about so much cheaper.
        const int StepsPerLookup = 8;
        var layers = view.Layers;
        var count = 0L;
        if (StepsPerLookup * ((long)layers.Top.Changes + (layers.Flushing?.Changes ?? 0)) < layers.Disk.CountKeys(view.Table).Keys)
        {
            // Nodes choose differently here, so neither way is charged.
            using var paused = view.Meter.Pause();
            count = view.Count;
        }
        else
        {
            using var keys = layers.ScanKeys(view.Table, default, view.ClockMs);
            while (keys.MoveNext())
            {
                count++;
            }
        }

        view.Clear();
        return count;
    }

    internal static long RemoveMatching(this WriteView view, ReadOnlySpan<byte> pattern, int singlesMin)
    {
        var (layers, table, database) = (view.Layers, view.Table, view.Database);
        var range = KeyPattern.RangeOf(pattern, new byte[KeyPattern.RangeBytes(pattern)]);
        var matcher = new KeyMatcher(pattern);
        var singlesMax = (long)singlesMin * (1 + layers.Top.Ranges.Length);
        var (passed, bytes, singles, ranged) = (0L, 0L, 0L, 0L);
        using (view.Meter.Pause())
        using (var keys = layers.ScanKeys(table, range, view.ClockMs))
        {
            for (; keys.MoveNext(); passed++)
            {
                var key = keys.Key;
                bytes += key.Length;
                if (!matcher.IsPrefix && !matcher.Matches(key))
                {
                    continue;
                }

                view.Observers.RemovingMatch(database, key);
                view.Watcher?.Remove(database, key);
                if (ranged > 0 || (singles >= singlesMax && singles * PassedPerMatchMax >= passed))
                {
                    view.Sizes?.Remove(table, key, keys.StoredHead);
                    ranged++;
                }
                else
                {
                    view.DeleteKey(key);
                    singles++;
                }
            }
        }

        if (ranged > 0)
        {
            view.DeleteRange(new PatternTombstone(table, matcher, range, view.ClockMs) { Sequence = ++layers.Sequence, Keys = ranged });
        }

        // The tombstones differ between nodes, so only the walk is charged.
        view.KeysWalked += passed;
        view.Meter.Visit(bytes, passed);
        view.Meter.Compute(matcher.StepsFor(bytes));
        return singles + ranged;
    }
}
