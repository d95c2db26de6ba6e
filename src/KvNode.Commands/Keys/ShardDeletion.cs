using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>PDEL whose pattern matches <see cref="HiddenKeys"/>. A range tombstone would take these too, so each served key gets its own.</summary>
internal static class ShardDeletion
{
    /// <returns>False when no hidden key matches. Nothing was done then.</returns>
    public static bool TryRun(WriteView view, KeyEvents events, ReadOnlySpan<byte> pattern, RespWriter reply, long bytesMax = CommandLimits.SingleDeletionBytesMax)
    {
        if (!HiddenKeys.MayBeIn(view))
        {
            return false;
        }

        var range = KeyPattern.RangeOf(pattern, new byte[KeyPattern.RangeBytes(pattern)]);
        var matcher = new KeyMatcher(pattern);
        var (matchesHidden, bytes) = Survey(view, range, matcher);
        if (matchesHidden && bytes > bytesMax)
        {
            reply.Error("ERR the pattern matches too many keys while slots are moving; use a narrower one, or wait for the end of the move"u8);
        }
        else if (matchesHidden)
        {
            var deleted = 0L;
            using var keys = view.Scan(range);
            while (keys.MoveNext())
            {
                deleted += matcher.Matches(keys.Key) && !view.Hides(keys.Key) && view.Remove(keys.Key) ? 1 : 0;
                using var paused = view.Meter.Pause();
                events.PublishRemovals();
            }

            reply.Integer(deleted);
        }

        return matchesHidden;
    }

    /// <returns>The bytes are those of the tombstones for the served keys.</returns>
    private static (bool MatchesHidden, long Bytes) Survey(WriteView view, in KeyRange range, KeyMatcher matcher)
    {
        const int TombstoneBytes = 64;
        var (matchesHidden, bytes) = (false, 0L);
        using var keys = view.Scan(range);
        while (keys.MoveNext())
        {
            if (matcher.Matches(keys.Key))
            {
                var isHidden = view.Hides(keys.Key);
                matchesHidden |= isHidden;
                bytes += isHidden ? 0 : TombstoneBytes + keys.Key.Length;
            }
        }

        return (matchesHidden, bytes);
    }
}
