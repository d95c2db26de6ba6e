using System.Buffers.Binary;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>The size of the pieces in which a collection moves.</summary>
/// <param name="Words">A field and its value are two.</param>
/// <param name="TimeoutMs">An unfinished collection disappears after three times as long.</param>
internal readonly record struct PieceSize(int Words, int Bytes, int TimeoutMs);

/// <summary>Writes keys as the messages that <see cref="SlotPieceCommands"/> and codis-server take.</summary>
internal static class KeyMessages
{
    private const int UnfinishedTimeouts = 3;

    private static ReadOnlySpan<byte> Command => "SLOTSRESTORE-ASYNC"u8;

    /// <summary>Writes the messages for one key, one at each step. The caller takes them out of the writer as it likes.</summary>
    /// <returns>Nothing for a key that is not there.</returns>
    public static IEnumerable<bool> Write(RespWriter target, KeyspaceView view, byte[] key, long nowMs, PieceSize size)
    {
        if (!view.TryGetInfo(key, out var info))
        {
            yield break;
        }

        WriteHead(target, "delete"u8, key, 0);
        yield return true;
        var left = SlotTimes.Left(info.ExpireAtMs, nowMs);
        if (info.Kind == ValueKind.String)
        {
            WriteString(target, view, key, left);
            yield return true;
            yield break;
        }

        if (info.Kind == ValueKind.Stream || IsSmall(view, key, size))
        {
            WriteObject(target, view, key, info.Kind, left);
            yield return true;
            yield break;
        }

        foreach (var piece in WritePieces(target, view, key, info.Kind, size))
        {
            yield return piece;
        }

        WriteHead(target, "expire"u8, key, 1);
        target.Bulk(CommandNumbers.Text(left));
        yield return true;
    }

    /// <summary>Deletes a key at the other side.</summary>
    public static void WriteDelete(RespWriter target, byte[] key) => WriteHead(target, "delete"u8, key, 0);

    /// <summary>A key, its time to live and its value, as SLOTSRESTORE takes them.</summary>
    /// <returns>False for a key that is not there.</returns>
    public static bool TryWritePayload(RespWriter target, KeyspaceView view, byte[] key, long nowMs)
    {
        if (!view.TryGetInfo(key, out var info))
        {
            return false;
        }

        target.Bulk(key);
        target.Bulk(CommandNumbers.Text(SlotTimes.Left(info.ExpireAtMs, nowMs)));
        WritePayload(target, view, key, info.Kind);
        return true;
    }

    private static void WriteHead(RespWriter target, ReadOnlySpan<byte> step, byte[] key, int further)
    {
        target.ArrayHeader(3 + further);
        target.Bulk(Command);
        target.Bulk(step);
        target.Bulk(key);
    }

    private static void WriteString(RespWriter target, KeyspaceView view, byte[] key, long left)
    {
        WriteHead(target, "string"u8, key, 2);
        target.Bulk(CommandNumbers.Text(left));
        _ = view.TryGet(key, out var value, out _);
        target.Bulk(value);
    }

    private static void WriteObject(RespWriter target, KeyspaceView view, byte[] key, ValueKind kind, long left)
    {
        WriteHead(target, "object"u8, key, 2);
        target.Bulk(CommandNumbers.Text(left));
        WritePayload(target, view, key, kind);
    }

    private static void WritePayload(RespWriter target, KeyspaceView view, byte[] key, ValueKind kind)
    {
        using var payload = new RespWriter();
        _ = view.TryGet(key, out var text, out _);
        ValueDump.Write(payload, view, key, text, kind);
        RdbPayload.Close(payload);
        target.Bulk(payload.Written);
    }

    private static bool IsSmall(KeyspaceView view, byte[] key, PieceSize size)
    {
        var collection = view.ItemsOf(key);
        var words = collection.Kind == ValueKind.Hash ? 2 * collection.Count : collection.Count;
        if (words > size.Words)
        {
            return false;
        }

        var bytes = 0L;
        using var items = collection.Scan();
        while (bytes <= size.Bytes && items.MoveNext())
        {
            bytes += items.Name.Length + items.Value.Length;
        }

        return bytes <= size.Bytes;
    }

    private static IEnumerable<bool> WritePieces(RespWriter target, KeyspaceView view, byte[] key, ValueKind kind, PieceSize size)
    {
        using var items = new MovingItems(view, key, kind);
        using var words = new RespWriter();
        var isOver = false;
        while (!isOver)
        {
            words.Reset();
            var count = 0;
            while (count + items.WordsOfOne <= Math.Max(size.Words, items.WordsOfOne) && (count == 0 || words.Length < size.Bytes))
            {
                if (!items.TryWrite(words))
                {
                    isOver = true;
                    break;
                }

                count += items.WordsOfOne;
            }

            // A list knows its length. codis-server ends a sorted set with a piece that may be empty.
            isOver |= kind != ValueKind.SortedSet && items.Left == 0;
            WriteHead(target, items.Step, key, 2 + count);
            target.Bulk(CommandNumbers.Text((long)size.TimeoutMs * UnfinishedTimeouts));
            target.Bulk(CommandNumbers.Text(items.Count));
            target.Raw(words.Written);
            yield return true;
        }
    }
}

/// <summary>The items of a collection in the order in which they move.</summary>
internal sealed class MovingItems : IDisposable
{
    private readonly ValueKind _kind;
    private readonly ItemCursor? _items;
    private readonly ScoreCursor _members;

    public MovingItems(KeyspaceView view, byte[] key, ValueKind kind)
    {
        _kind = kind;
        switch (kind)
        {
            case ValueKind.List:
                using (var list = view.List(key))
                {
                    Count = list.Count;
                    _items = list.Scan(0, Count);
                }

                break;
            case ValueKind.SortedSet:
                using (var set = view.SortedSet(key))
                {
                    Count = set.Count;
                    _members = set.Scan(ScoreRange.All, descending: true);
                }

                break;
            default:
                var items = view.ItemsOf(key);
                Count = items.Count;
                _items = items.Members();
                break;
        }

        Left = Count;
    }

    public long Count { get; }

    public long Left { get; private set; }

    public int WordsOfOne => _kind is ValueKind.Hash or ValueKind.SortedSet ? 2 : 1;

    public byte[] Step => _kind switch
    {
        ValueKind.List => "list"u8.ToArray(),
        ValueKind.Hash => "hash"u8.ToArray(),
        ValueKind.Set => "dict"u8.ToArray(),
        _ => "zset"u8.ToArray(),
    };

    /// <returns>False at the end.</returns>
    public bool TryWrite(RespWriter target)
    {
        if (Left == 0)
        {
            return false;
        }

        Left--;
        if (_items is null)
        {
            _ = _members.MoveNext();
            Span<byte> score = stackalloc byte[sizeof(double)];
            BinaryPrimitives.WriteDoubleLittleEndian(score, _members.Score);
            target.Bulk(_members.Member);
            target.Bulk(score);
            return true;
        }

        _ = _items.MoveNext();
        if (_kind != ValueKind.List)
        {
            target.Bulk(_items.Name);
        }

        if (_kind != ValueKind.Set)
        {
            target.Bulk(_items.Value);
        }

        return true;
    }

    public void Dispose()
    {
        _items?.Dispose();
        if (_kind == ValueKind.SortedSet)
        {
            _members.Dispose();
        }
    }
}

/// <summary>How long keys live that move between servers.</summary>
internal static class SlotTimes
{
    /// <summary>The time at which a key expires that is to live for so long; 0 for 0: never.</summary>
    public static long ExpireAt(long timeToLiveMs, long nowMs) =>
        timeToLiveMs <= 0 ? 0 : timeToLiveMs > StoreLimits.ExpireAtMsMax - nowMs ? StoreLimits.ExpireAtMsMax : nowMs + timeToLiveMs;

    /// <summary>The time that a key has left: at least 1, and 0 for a key that never expires.</summary>
    public static long Left(long expireAtMs, long nowMs) => expireAtMs == 0 ? 0 : Math.Max(1, expireAtMs - nowMs);
}
