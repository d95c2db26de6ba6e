using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Draws a key for a script that all nodes run. The result and its price depend only on the seed and on the names of the keys.</summary>
/// <remarks>Keys have no ranks, so it goes down as in a radix tree. The keys of a range form groups by their first byte that differs. A group's chance
/// is its number of keys, counted up to <see cref="GroupKeysMax"/>. So each key can be drawn, but those of a larger group less often.</remarks>
internal static class SeededKeyDraw
{
    private const int GroupKeysMax = 32;

    /// <summary>The price of opening a walk, which may pass deleted keys.</summary>
    private const int SeekVisits = 64;

    /// <returns>False when there is no key.</returns>
    public static bool TryDraw(KeyspaceView db, ref SeededRandom random, out byte[] key)
    {
        key = [];
        for (var isGroup = true; isGroup;)
        {
            var end = KeyRange.EndOf(key);
            using var first = Open(db, key, end);
            using var last = Open(db, key, end, descending: true);
            if (!first.MoveNext() || !last.MoveNext())
            {
                return false;
            }

            (key, isGroup) = DrawFromGroups(db, first.Key.ToArray(), end, first.Key.CommonPrefixLength(last.Key) + 1, ref random);
        }

        return true;
    }

    /// <summary>Reservoir sampling over the first keys of each group.</summary>
    /// <returns>A key, or the prefix of a group that may have more keys than were counted.</returns>
    private static (byte[] Name, bool IsGroup) DrawFromGroups(KeyspaceView db, byte[]? start, byte[]? end, int prefixBytes, ref SeededRandom random)
    {
        (byte[] Name, bool IsGroup) drawn = ([], false);
        var met = 0;
        while (start is not null && (end is null || start.AsSpan().SequenceCompareTo(end) < 0))
        {
            using var keys = Open(db, start, end);
            byte[] group = [];
            for (var inGroup = 0; inGroup < GroupKeysMax; inGroup++)
            {
                if (!keys.MoveNext())
                {
                    return drawn;
                }

                var prefix = keys.Key[..Math.Min(prefixBytes, keys.Key.Length)];
                if (!prefix.SequenceEqual(group))
                {
                    group = prefix.ToArray();
                    inGroup = 0;
                }

                if (random.Next(++met) == 0)
                {
                    drawn = (keys.Key.ToArray(), false);
                }
            }

            if (drawn.Name.AsSpan().StartsWith(group))
            {
                drawn = (group, true);
            }

            start = KeyRange.EndOf(group);
        }

        return drawn;
    }

    private static KeyCursor Open(KeyspaceView db, byte[] start, byte[]? end, bool descending = false)
    {
        db.Meter.Visit(start.Length, SeekVisits);
        return db.Scan(new KeyRange { Start = start, End = end, HasEnd = end is not null, Descending = descending });
    }
}
