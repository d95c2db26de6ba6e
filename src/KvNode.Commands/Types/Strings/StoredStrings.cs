using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>The string at a command's first key. Each of these is false after it has answered that the key holds another type.</summary>
internal static class StoredStrings
{
    /// <param name="text">Empty where there is no such key.</param>
    public static bool TryGet(ref WriteContext cx, out bool exists, out ReadOnlySpan<byte> text)
    {
        exists = cx.Db.TryGet(cx.Args[1], out text, out var kind);
        return !exists || IsString(kind, cx.Reply);
    }

    /// <param name="expireAtMs">When the key expires; 0 = never.</param>
    public static bool TryGet(ref WriteContext cx, out bool exists, out ReadOnlySpan<byte> text, out long expireAtMs)
    {
        var isString = TryGet(ref cx, out exists, out text);
        expireAtMs = exists && cx.Db.TryGetInfo(cx.Args[1], out var info) ? info.ExpireAtMs : 0;
        return isString;
    }

    /// <summary>Counts the lookup too.</summary>
    public static bool TryGet(ref ReadContext cx, out bool exists, out ReadOnlySpan<byte> text)
    {
        exists = cx.Db.TryGet(cx.Args[1], out text, out var kind);
        cx.CountLookup(exists);
        return !exists || IsString(kind, cx.Reply);
    }

    private static bool IsString(ValueKind kind, RespWriter reply) =>
        kind == ValueKind.String || reply.Refuse(RespError.WrongType);
}

/// <summary>A copy of a string to change, with zeros behind it up to the length asked for.</summary>
internal readonly ref struct StringDraft
{
    private readonly byte[] _buffer;

    public StringDraft(ReadOnlySpan<byte> text, int lengthMin)
    {
        var length = Math.Max(text.Length, lengthMin);
        _buffer = BufferPool.Rent<byte>(length);
        Bytes = _buffer.AsSpan(0, length);
        text.CopyTo(Bytes);
        Bytes[text.Length..].Clear();
    }

    public Span<byte> Bytes { get; }

    public void Dispose() => BufferPool.Return(_buffer);
}
