using KvNode.Commands.Types.Lists;
using KvNode.Commands.Types.Sets;
using KvNode.Storage;

namespace KvNode.Commands.Types.Level1;

/// <summary>OBJECT ENCODING in Redis 7.0, which holds no list and no set as a listpack.</summary>
internal static class FirstEncodings
{
    public static ReadOnlySpan<byte> Of(ValueKind kind, ReadOnlySpan<byte> encoding) =>
        kind == ListType.Tag ? "quicklist"u8 : kind == SetType.Tag && encoding.SequenceEqual("listpack"u8) ? "hashtable"u8 : encoding;
}
