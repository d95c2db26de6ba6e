using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Commands.Keys.Level1;

/// <summary>PDEL in an entry of level 1. It walks some keys twice, and a script of that level is refused by the number of keys walked.</summary>
internal static class PatternDeletion
{
    private const int DeleteKeysMax = 1024;
    private const int DeleteBytesMax = 256 * 1024;

    /// <returns>The number of keys that were deleted.</returns>
    public static long Run(WriteView view, ReadOnlySpan<byte> pattern)
    {
        var range = KeyPattern.RangeOf(pattern, new byte[KeyPattern.RangeBytes(pattern)]);
        var matcher = new KeyMatcher(pattern);
        var batch = new MemberList(DeleteBytesMax);
        var deleted = 0L;
        bool more;
        do
        {
            batch.Clear();
            more = Gather(view, matcher, range, batch);
            for (var i = 0; i < batch.Count; i++)
            {
                deleted += view.Remove(batch[i]) ? 1 : 0;
            }

            range = more ? new KeyRange { Start = batch[^1], StartExclusive = true, End = range.End, HasEnd = range.HasEnd } : range;
        }
        while (more);

        return deleted;
    }

    /// <summary>Copies matching keys until the batch is full (then true) or the range ends.</summary>
    private static bool Gather(WriteView store, KeyMatcher matcher, KeyRange range, MemberList batch)
    {
        using var cursor = store.Scan(range);
        while (cursor.MoveNext())
        {
            if (matcher.Matches(cursor.Key))
            {
                if (batch.Count == DeleteKeysMax || !batch.HasRoomFor(cursor.Key))
                {
                    return true;
                }

                batch.Add(cursor.Key);
            }
        }

        return false;
    }
}
