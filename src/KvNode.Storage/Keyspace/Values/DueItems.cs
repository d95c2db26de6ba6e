namespace KvNode.Storage;

/// <summary>Some keys that have due members, in the order of their first times.</summary>
/// <param name="Next">The search goes on here; null: there are no more.</param>
/// <param name="NextMs">If there are no more, no member is due before this time.</param>
public sealed record DueItems(List<ExpiredKey> Keys, byte[]? Next, long NextMs)
{
    // Entries whose keys have gone stay until the flush.
    private const int PassedMax = 4096;

    internal static DueItems Find(KeyspaceView view, byte[]? from, long timeMs, int most)
    {
        var keys = new List<ExpiredKey>();
        using var index = TimedIndex.Scan(view.Layers, from);
        for (var passed = 0; index.MoveNext(); passed++)
        {
            var entry = index.Key[Collection.PrefixBytes..];
            if (ExpiryKey.ExpireAt(entry) > timeMs)
            {
                return new DueItems(keys, null, ExpiryKey.ExpireAt(entry));
            }

            if (keys.Count == most || passed == PassedMax)
            {
                return new DueItems(keys, index.Key.ToArray(), timeMs);
            }

            if (view.DatabaseOf(ExpiryKey.Table(entry)) is { } database && IsCurrent(view, entry, timeMs))
            {
                keys.Add(new ExpiredKey(database, ExpiryKey.UserKey(entry).ToArray()));
            }
        }

        return new DueItems(keys, null, long.MaxValue);
    }

    /// <summary>The entry's key exists, and still has this time. A damaged key is passed, so that it does not hold up the keys behind it.</summary>
    private static bool IsCurrent(KeyspaceView view, ReadOnlySpan<byte> entry, long timeMs)
    {
        try
        {
            return view.Layers.TryGetKey(ExpiryKey.Table(entry), ExpiryKey.UserKey(entry), out var stored)
                && !ValueHead.IsDue(stored, timeMs) && TimedIndex.TimeOf(stored) == ExpiryKey.ExpireAt(entry);
        }
        catch (IOException e) when (view.Survives(e))
        {
            return false;
        }
    }
}
