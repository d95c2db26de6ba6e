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
        byte[][] keys = [.. parts.SelectMany(static part => part.Keys).Where(IsOnPage).Order(KeyComparer.Instance)];

        // Each shard has got the whole COUNT, because one of them may have all keys of the page. So together they may return too many.
        var keysMax = (int)Math.Min(count, keys.Length) + start.Progress.ExtraNames;
        if (keys.Length > keysMax)
        {
            return new ScanPage(keys[..keysMax], new ScanPosition(keys[keysMax], progress with { Visited = start.Progress.Visited + keysMax }));
        }

        return new ScanPage(keys, nearest is null ? null : nearest with { Progress = progress });

        bool IsOnPage(byte[] key) => !start.IsAfter(key) && (nearest is null || nearest.IsAfter(key));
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
