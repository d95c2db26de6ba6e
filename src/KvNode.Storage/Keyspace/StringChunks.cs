using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>The form of a long string from cluster level 2 on: a head with an id, and chunks in the table of items. PERSISTED.</summary>
/// <remarks>
/// <code>
/// head    tag with 0x80 | revision 8 | expire-at 8 (if tag &amp; 0x10) | id 8, number of chunks 8, length of the string 4
/// chunk   id 8, 'b', index 4  ->  the string's bytes from index * 4,076 on
/// </code>
/// A chunk may be absent or shorter: the missing bytes are zeros. The last one may have zeros behind the end of the string.
/// </remarks>
internal static class StringChunks
{
    /// <summary>With LMDB's page header and the checksum, a full chunk fills one page of 4 KiB.</summary>
    public const int Bytes = 4076;

    public const int NameBytes = Layout.ItemPrefixBytes + sizeof(int);

    public const int HeadBytesMax = ValueHead.BytesMax + PayloadBytes;

    public const int PayloadBytes = sizeof(ulong) + sizeof(long) + sizeof(int);

    private const byte Kind = (byte)'b';

    /// <summary>Writes the key of a chunk in the table of items.</summary>
    public static ReadOnlySpan<byte> Name(Span<byte> target, ulong id, int index)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target, id);
        target[sizeof(ulong)] = Kind;
        BinaryPrimitives.WriteInt32BigEndian(target[Layout.ItemPrefixBytes..], index);
        return target[..NameBytes];
    }

    public static int IndexOf(ReadOnlySpan<byte> name) => BinaryPrimitives.ReadInt32BigEndian(name[Layout.ItemPrefixBytes..]);

    /// <summary>The length of the string with this head.</summary>
    public static int LengthOf(ReadOnlySpan<byte> stored) => BinaryPrimitives.ReadInt32BigEndian(ValueHead.Payload(stored)[(PayloadBytes - sizeof(int))..]);

    /// <returns>The written part of the target.</returns>
    public static ReadOnlySpan<byte> WriteHead(Span<byte> target, in KeyInfo info, ulong id, long chunks, int length)
    {
        Span<byte> metadata = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(metadata, length);
        var head = target[..ValueHead.Write(target, info, id, chunks, metadata)];
        head[0] |= ValueHead.ChunksFlag;
        return head;
    }

    /// <summary>The string has several chunks, and a full one of them has only zeros.</summary>
    public static bool HasGap(ReadOnlySpan<byte> text)
    {
        for (var offset = 0; offset + Bytes < text.Length; offset += Bytes)
        {
            if (!text.Slice(offset, Bytes).ContainsAnyExcept((byte)0))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The item is a chunk that a string of this length can have.</summary>
    public static bool Fits(ReadOnlySpan<byte> name, ReadOnlySpan<byte> chunk, int length) =>
        name.Length == NameBytes && name[sizeof(ulong)] == Kind && chunk.Length <= Bytes
        && length - ((long)(uint)IndexOf(name) * Bytes) is > 0 and var left && !chunk[(int)Math.Min(left, chunk.Length)..].ContainsAnyExcept((byte)0);
}
