using System.Buffers.Binary;
using KvNode.Commands.Keys;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol;
using KvNode.Protocol.Resp;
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
    private const int ShownKeyBytesMax = 128;

    // The rest of a command after its last value: an option, and the header that counts its words.
    private const int TailBytes = 64;

    private static ReadOnlySpan<byte> Command => "SLOTSRESTORE-ASYNC"u8;

    /// <summary>A writer for commands that carry values. It does not outgrow the node's memory.</summary>
    /// <param name="earlierBytes">Room for the shorter values that may come before a long one.</param>
    public static RespWriter NewWriter(IFeatureHost node, int earlierBytes = 0) =>
        new() { BytesMax = Math.Min(node.OutgoingBytesMax, ProtocolLimits.ReplyBytesMax) + earlierBytes };

    /// <summary>Writes the messages for one key, one at each step. The caller takes them out of the writer as it likes.</summary>
    /// <returns>Nothing for a key that is not there.</returns>
    /// <exception cref="NoPayloadException">The key cannot move.</exception>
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

        if (PieceForm.Of(DataType.Of(info.Kind)) is not { } form || IsSmall(view, key, form.Type, size))
        {
            WriteObject(target, view, key, info.Kind, left);
            yield return true;
            yield break;
        }

        foreach (var piece in WritePieces(target, view, key, form, size))
        {
            yield return piece;
        }

        WriteHead(target, "expire"u8, key, 1);
        target.Bulk(left);
        yield return true;
    }

    /// <summary>Deletes a key at the other side.</summary>
    public static void WriteDelete(RespWriter target, byte[] key) => WriteHead(target, "delete"u8, key, 0);

    /// <summary>A key, its time to live and its value, as SLOTSRESTORE takes them.</summary>
    /// <returns>False for a key that is not there.</returns>
    /// <exception cref="NoPayloadException">The key cannot move.</exception>
    public static bool TryWritePayload(RespWriter target, KeyspaceView view, byte[] key, long nowMs)
    {
        if (!view.TryGetInfo(key, out var info))
        {
            return false;
        }

        target.Bulk(key);
        target.Bulk(SlotTimes.Left(info.ExpireAtMs, nowMs));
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
        target.Bulk(left);
        WriteWhole(target, key, () =>
        {
            _ = view.TryGet(key, out var value, out _);
            target.Bulk(value);
        });
    }

    private static void WriteObject(RespWriter target, KeyspaceView view, byte[] key, ValueKind kind, long left)
    {
        WriteHead(target, "object"u8, key, 2);
        target.Bulk(left);
        WritePayload(target, view, key, kind);
    }

    private static void WritePayload(RespWriter target, KeyspaceView view, byte[] key, ValueKind kind)
    {
        var codec = DataType.Of(kind).Rdb ?? throw new NoPayloadException(ValueDump.RefusalOf(view, key, kind)!);
        WriteWhole(target, key, () => ValueDump.WriteBulk(target, view, key, codec));
    }

    /// <summary>Writes a value that the protocol cannot cut into pieces, or refuses its key.</summary>
    private static void WriteWhole(RespWriter target, byte[] key, Action write)
    {
        try
        {
            write();
            _ = target.TryExtend(TailBytes, out _);
            target.Truncate(target.Length - TailBytes);
        }
        catch (ReplyTooLargeException)
        {
            var name = MoveAddress.NameOf(key[..Math.Min(key.Length, ShownKeyBytesMax)]);
            throw new NoPayloadException($"ERR the value of '{name}' is too long to move: this node sends at most {target.BytesMax} bytes in one command. 'kvnode sync' copies it");
        }
    }

    private static bool IsSmall(KeyspaceView view, byte[] key, PlainType type, PieceSize size)
    {
        if (type.CountOf(view, key) * type.Width > size.Words)
        {
            return false;
        }

        // Items count as in a snapshot, which names their kind where there are several.
        var (bytes, kindBytes) = (0L, type.Layout.ItemKinds.Length > 1 ? 1 : 0);
        using var items = new StoredItems(type, view, key);
        while (bytes <= size.Bytes && items.MoveNext())
        {
            bytes += kindBytes + items.Name.Length + items.ValueLength;
        }

        return bytes <= size.Bytes;
    }

    private static IEnumerable<bool> WritePieces(RespWriter target, KeyspaceView view, byte[] key, PieceForm form, PieceSize size)
    {
        // As from codis-server, a sorted set comes from its greatest score down.
        using var members = form.Type.ScanScoresDown(view, key);
        using var items = form.HasScores ? null : form.Type.Scan(view, key);
        using var words = new RespWriter();
        var (total, width) = (form.Type.CountOf(view, key), form.Type.Width);
        for (var (left, isOver) = (total, false); !isOver;)
        {
            words.Reset();
            var count = 0;
            for (; left > 0 && HasRoom(count); left--, count += width)
            {
                WriteNext(words, items, members, form.Type.Parts);
            }

            // codis-server ends a sorted set with a piece that is not full, and may be empty.
            isOver = left == 0 && (!form.HasScores || HasRoom(count));
            WriteHead(target, form.Step, key, 2 + count);
            target.Bulk((long)size.TimeoutMs * UnfinishedTimeouts);
            target.Bulk(total);
            target.Raw(words.Written);
            yield return true;
        }

        bool HasRoom(int count) => count == 0 || (count + width <= size.Words && words.Length < size.Bytes);
    }

    /// <param name="items">Null: the next of the members.</param>
    private static void WriteNext(RespWriter target, ItemCursor? items, ScoreCursor members, ItemParts parts)
    {
        if (items is null)
        {
            _ = members.MoveNext();
            Span<byte> score = stackalloc byte[sizeof(double)];
            BinaryPrimitives.WriteDoubleLittleEndian(score, members.Score);
            target.Pair(members.Member, score);
            return;
        }

        _ = items.MoveNext();
        if (parts != ItemParts.Value)
        {
            target.Bulk(items.Name);
        }

        if (parts != ItemParts.Name)
        {
            target.Bulk(items.Value);
        }
    }
}

/// <summary>A key cannot move, because its type has no payloads, or its value is too long. The message is the error for the client.</summary>
internal sealed class NoPayloadException(string message) : Exception(message);

/// <summary>How long keys live that move between servers.</summary>
internal static class SlotTimes
{
    /// <summary>The time at which a key expires that is to live for so long; 0 for 0: never.</summary>
    public static long ExpireAt(long timeToLiveMs, long nowMs) =>
        timeToLiveMs <= 0 ? 0 : timeToLiveMs > StoreLimits.ExpireAtMsMax - nowMs ? StoreLimits.ExpireAtMsMax : nowMs + timeToLiveMs;

    /// <summary>The time that a key has left: at least 1, and 0 for a key that never expires.</summary>
    public static long Left(long expireAtMs, long nowMs) => expireAtMs == 0 ? 0 : Math.Max(1, expireAtMs - nowMs);
}
