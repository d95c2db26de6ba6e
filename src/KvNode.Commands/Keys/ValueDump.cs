using System.Text;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Values of any type in Redis's RDB format, each by its type's <see cref="DataType.Rdb"/>.</summary>
internal static class ValueDump
{
    /// <summary>Writes what DUMP returns into an empty writer.</summary>
    /// <returns>False when the type has no payloads.</returns>
    public static bool TryWrite(RespWriter payload, KeyspaceView db, ReadOnlySpan<byte> key, ValueKind kind, PayloadReader reader = PayloadReader.Unknown)
    {
        if (DataType.Of(kind).Rdb is not { } codec)
        {
            return false;
        }

        codec.WritePayload(payload, db, key, reader);
        RdbPayload.Close(payload);
        return true;
    }

    /// <summary>Adds a payload to a command or a reply, as a bulk string. It is encoded in place, because a second copy may not fit into memory.</summary>
    /// <exception cref="ReplyTooLargeException">The payload is longer than the writer may be. The writer may have a part of it.</exception>
    public static void WriteBulk(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, IRdbCodec codec)
    {
        if (codec.RefusalOfLength(db, key, to.BytesMax) is not null)
        {
            throw new ReplyTooLargeException(to.BytesMax);
        }

        var start = to.Length;
        codec.WritePayload(to, db, key, PayloadReader.Unknown);
        RdbPayload.Close(to, start);
        var end = to.Length;
        to.BulkHeader(end - start);
        to.MoveBack(end, start);
        to.Raw("\r\n"u8);
    }

    /// <summary>The error for a value that has no payload, or one that no Redis may get; null: there is none.</summary>
    public static string? RefusalOf(KeyspaceView db, ReadOnlySpan<byte> key) => db.TryGetInfo(key, out var info) ? RefusalOf(db, key, info.Kind) : null;

    /// <inheritdoc cref="IRdbCodec.RefusalOf"/>
    public static string? RefusalOf(KeyspaceView db, ReadOnlySpan<byte> key, ValueKind kind, Action? step = null) =>
        DataType.Of(kind) is var type && type.Rdb is { } codec ? codec.RefusalOf(db, key, step)
        : $"ERR Redis's format cannot hold a value of type {Encoding.ASCII.GetString(type.Name)}";

    /// <summary>Stores a value of any type. The key is absent, unless the bytes are a further piece of its value.</summary>
    /// <param name="bytes">The type byte and the value.</param>
    /// <returns>False when the bytes are wrong; the caller takes back what was written.</returns>
    public static bool TryStore(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, long expireAtMs, RdbRules rules, ValuePiece piece = ValuePiece.None)
    {
        var isStored = DataType.CodecOf(bytes) is { } codec
            && (piece == ValuePiece.None ? codec.TryStore(db, key, bytes, rules) : codec.TryStorePiece(db, key, piece, bytes, rules));

        // A hash whose fields have all expired makes no key.
        _ = isStored && expireAtMs != 0 && db.SetExpiry(key, expireAtMs);
        return isStored;
    }

    /// <summary>The <see cref="IRdbCodec.LinkedKeys"/> of the arguments <c>key ttl payload</c>.</summary>
    public static byte[][] LinkedKeys(CommandArgs args, int keyAt) =>
        keyAt + 2 < args.Count && DataType.CodecOf(args[keyAt + 2]) is { } codec ? codec.LinkedKeys(args[keyAt], args[keyAt + 2]) : [];
}
