using KvNode.Commands.Table.Replies;
using KvNode.Storage;

namespace KvNode.Server.Front;

/// <summary>One page of SCAN, of one shard or of all together.</summary>
/// <param name="End">The next page begins here. Null: this is the last one.</param>
internal sealed record ScanPage(byte[][] Keys, ScanPosition? End)
{
    /// <summary>Makes the page of all shards, in key order.</summary>
    /// <remarks>All shards begin at the same key, but they do not come equally far. Say that one returns a and c, and would go on at e, while the other
    /// returns b and x. The first shard may still have keys between e and x. So the page ends at e, and x comes again in a later page.</remarks>
    /// <param name="count">The client's COUNT.</param>
    public static ScanPage Merge(ScanPosition start, ScanPage[] parts, long count)
    {
        ScanPosition[] ends = [.. parts.Select(static part => part.End).OfType<ScanPosition>()];
        var nearest = ends.MinBy(static end => end.Key, KeyComparer.Instance);
        var progress = ProgressAt(nearest, start.Progress, ends);

        // Each shard has got the whole COUNT, because one of them may have all keys of the page. So together they may return too many.
        var keysMax = Math.Min(count, int.MaxValue) + start.Progress.ExtraNames;
        var keys = new List<byte[]>();
        var taken = new int[parts.Length];
        while (TakeLeast(parts, taken) is { } key && (nearest is null || nearest.IsAfter(key)))
        {
            if (keys.Count == keysMax)
            {
                return new ScanPage([.. keys], new ScanPosition(key, progress with { Visited = start.Progress.Visited + keysMax }));
            }

            if (!start.IsAfter(key))
            {
                keys.Add(key);
            }
        }

        return new ScanPage([.. keys], nearest is null ? null : nearest with { Progress = progress });
    }

    /// <param name="taken">The keys that each part has given so far.</param>
    /// <returns>Null: no part has a further key.</returns>
    private static byte[]? TakeLeast(ScanPage[] parts, int[] taken)
    {
        byte[]? least = null;
        var source = 0;
        for (var i = 0; i < parts.Length; i++)
        {
            var keys = parts[i].Keys;
            if (taken[i] < keys.Length && (least is null || NameOrder.Compare(keys[taken[i]], least) < 0))
            {
                least = keys[taken[i]];
                source = i;
            }
        }

        if (least is not null)
        {
            taken[source]++;
        }

        return least;
    }

    /// <summary>The progress of all shards together is that of the nearest end, except when the shards have just counted their keys.</summary>
    /// <remarks>Each shard counts only its own keys. By that number the scan would be overdue too early, and its pages would grow.</remarks>
    private static ScanProgress ProgressAt(ScanPosition? nearest, ScanProgress before, ScanPosition[] ends)
    {
        var progress = nearest?.Progress ?? before;
        var keysAhead = ends.Sum(end => Math.Max(0, end.Progress.Expected - before.Visited));
        return before.NeedsSize && keysAhead > 0 ? progress with { Expected = before.Visited + keysAhead } : progress;
    }
}
