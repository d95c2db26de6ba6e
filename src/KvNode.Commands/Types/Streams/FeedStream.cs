using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>A feed's stream as the server has left it.</summary>
/// <param name="Bytes">Of its entries, as <c>maxmemory</c> counts them.</param>
internal readonly record struct FeedExtent(StreamId LastId, long Length, long Bytes)
{
    public bool Describes(scoped StreamValue stream) => stream.Exists && stream.LastId == LastId && stream.Length == Length;

    public bool IsAt(KeyspaceView view, ReadOnlySpan<byte> key) => Describes(view.Stream(key));
}

/// <summary>A stream that the server writes, and the rules that the commands of streams have for it.</summary>
internal ref struct FeedStream
{
    private StreamValue _stream;
    private long _bytes;

    /// <summary>Opens the stream. If a client has removed or replaced it, an empty one goes on after the last id.</summary>
    public FeedStream(WriteView view, ReadOnlySpan<byte> key, scoped in FeedExtent extent)
    {
        _stream = view.Stream(key);
        _bytes = extent.Bytes;
        if (!extent.Describes(_stream))
        {
            _ = view.Remove(key);
            _stream = view.Stream(key);
            (_bytes, IsNew) = (0, true);
            if (extent.LastId != default)
            {
                _stream.SetIds(extent.LastId, entriesAdded: 0, greatestDeletedId: extent.LastId);
            }
        }
    }

    /// <summary>PERSISTED. The last entry of a feed.</summary>
    public static ReadOnlySpan<byte> End => "\u0004\u0002op\u0003end\u0004left\u00010"u8;

    public static ReadOnlySpan<byte> Refusal => "ERR the server writes this stream; FEED DROP ends that"u8;

    public bool IsNew { get; }

    /// <summary>For a command that adds or removes entries at its first key.</summary>
    /// <returns>True after the error has been written.</returns>
    public static bool Refuses(scoped in WriteContext cx) => cx.State.HasFeeds && !cx.State.IsReplaying && cx.Db.IsFeed(cx.Args[1]) && !cx.Reply.Refuse(Refusal);

    /// <summary>A reader at this position would miss entries of a feed. An ended one counts too, because a move of its slot can end it at any time.</summary>
    /// <inheritdoc cref="Refuses"/>
    public static bool HasGap(KeyspaceView view, ReadOnlySpan<byte> key, scoped StreamValue stream, StreamId position, int level, RespWriter reply)
    {
        var deletedId = stream.GreatestDeletedId;
        if (level >= Since.GuardedFeeds && EndedFeeds.FindMissed(view, key, stream, position) is { } endId)
        {
            deletedId = endId;
        }
        else if (position >= deletedId || level < Since.Feeds || !(view.IsFeed(key) || HasEnded(view, key, view.Revision)))
        {
            return false;
        }

        RespError.Say(reply, $"FEEDGAP entries up to {deletedId.Ms}-{deletedId.Number} are gone");
        return true;
    }

    /// <param name="revisionMax">No feed has written a greater id.</param>
    /// <returns>Null unless the key is the stream of a feed that has ended.</returns>
    public static FeedExtent? MeasureEnded(KeyspaceView view, ReadOnlySpan<byte> key, long revisionMax)
    {
        if (!HasEnded(view, key, revisionMax))
        {
            return null;
        }

        var stream = view.Stream(key);
        var bytes = 0L;
        using var entries = stream.Scan(default, StreamId.Last);
        while (entries.MoveNext())
        {
            bytes += StreamValue.StoredBytesOf(entries.Value);
        }

        return new FeedExtent(stream.LastId, stream.Length, bytes);
    }

    public void Add(long revision, ReadOnlySpan<byte> fields)
    {
        _stream.Add((ulong)revision > _stream.LastId.Ms ? new StreamId((ulong)revision, 0) : _stream.LastId.Next, fields);
        _bytes += StreamValue.StoredBytesOf(fields);
    }

    /// <summary>Deletes the oldest entries beyond the bounds. The newest one always stays, because it wakes the readers.</summary>
    public void Trim(long lengthMax, long bytesMax)
    {
        if (_stream.Length > 1 && (_stream.Length > lengthMax || _bytes > bytesMax))
        {
            _bytes -= _stream.DeleteFirst(_stream.Length - lengthMax, _bytes - bytesMax, Math.Min(_stream.Length - 1, CommandLimits.FeedTrimMax));
        }
    }

    public FeedExtent Save()
    {
        _stream.Dispose();
        return new FeedExtent(_stream.LastId, _stream.Length, _bytes);
    }

    private static bool HasEnded(KeyspaceView view, ReadOnlySpan<byte> key, long revisionMax)
    {
        using var paused = view.Meter.Pause();
        var stream = view.Stream(key);
        return stream.Exists && stream.LastId.Ms <= (ulong)revisionMax && stream.TryGet(stream.LastId, out var last) && last.SequenceEqual(End);
    }
}
