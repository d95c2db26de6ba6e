using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>The last ids of the feeds that have ended last. They outlive the streams, so a reader that has missed the end does not wait for ever.</summary>
/// <remarks>PERSISTED, from cluster level 4 on, in the system database: <c>'E' | DatabaseCode | key -> id 16</c>. All keys are of the selected database.</remarks>
internal static class EndedFeeds
{
    private const byte Letter = (byte)'E';

    public static void Add(WriteView view, ReadOnlySpan<byte> key, StreamId endId)
    {
        var (name, known) = (NameOf(view, key), SystemDatabase.ReadAll(view, [Letter]));
        using var system = new SystemDatabase(view);
        if (known.Count >= CommandLimits.EndedFeedsMax)
        {
            _ = view.Remove(known.MinBy(static record => StreamId.Read(record.Value)).Key);
        }

        Span<byte> stored = stackalloc byte[StreamId.Bytes];
        endId.Write(stored);
        view.SetString(name, stored);
    }

    public static void Forget(WriteView view, ReadOnlySpan<byte> key)
    {
        var name = NameOf(view, key);
        using var paused = view.Meter.Pause();
        using var system = new SystemDatabase(view);
        _ = view.Remove(name);
    }

    /// <summary>The id of the end, if a reader at this position has not seen it and the key has no entries. Any thread.</summary>
    /// <remarks>A reader at 0 has never read the feed, and may wait for an ordinary stream of that name.</remarks>
    public static StreamId? FindMissed(KeyspaceView view, ReadOnlySpan<byte> key, scoped StreamValue stream, StreamId position)
    {
        if (position == default || (stream.Exists && stream.Length > 0))
        {
            return null;
        }

        var endId = EndOf(view, key);
        return position < endId && (!stream.Exists || stream.LastId == endId) ? endId : null;
    }

    /// <summary>0-0: no feed is known to have ended at this key. Any thread.</summary>
    public static StreamId EndOf(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        if (key.Length > CommandLimits.FeedKeyBytesMax)
        {
            return default;
        }

        var name = NameOf(view, key);
        using var paused = view.Meter.Pause();
        using var system = new SystemDatabase(view);
        return view.TryGetRecord(name, out var stored) ? StreamId.Read(stored) : default;
    }

    private static byte[] NameOf(KeyspaceView view, ReadOnlySpan<byte> key) => [Letter, .. DatabaseCode.Of(view.Database, key)];
}
