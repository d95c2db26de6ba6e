using System.Buffers.Binary;

namespace KvNode.Protocol.Rdb;

/// <summary>Redis 7's form of a small collection.</summary>
/// <remarks>
/// <code>
/// total bytes 4 | entries 2 (FFFF: not known) | entries | FF            little-endian
/// entry  head, data, and the length of both, which is there for reading backwards
/// head   0xxxxxxx                 0 to 127
///        10xxxxxx                 string of that length
///        110xxxxx 1 byte          number of 13 bits
///        1110xxxx 1 byte          string, length of 12 bits
///        F0 and 4 bytes           string
///        F1, F2, F3, F4           numbers of 2, 3, 4, 8 bytes
/// </code>
/// </remarks>
internal static class ListPack
{
    public const int HeaderBytes = 6;
    public const int LengthBytesMax = 5;
    public const int AmbiguousBytesMin = 16_383;

    /// <summary>The entries, with FF behind them.</summary>
    public static bool TryOpen(ReadOnlySpan<byte> blob, out ReadOnlySpan<byte> entries, out int count)
    {
        entries = default;
        count = 0;
        if (blob.Length <= HeaderBytes || BinaryPrimitives.ReadUInt32LittleEndian(blob) != blob.Length)
        {
            return false;
        }

        count = BinaryPrimitives.ReadUInt16LittleEndian(blob[4..]);
        entries = blob[HeaderBytes..];
        return true;
    }

    /// <summary>Servers disagree on the length behind an entry of this size. Redis 7.0 writes a zero byte before it, and Redis 8.8 and Valkey 9
    /// do not. A server that loads the other form crashes when it reads the entry.</summary>
    public static bool IsAmbiguous(long entryBytes) => entryBytes is AmbiguousBytesMin or 2_097_151 or 268_435_455;

    /// <summary>A string of this length makes such an entry, and has no other encoding.</summary>
    public static bool IsAmbiguousText(int textBytes) => IsAmbiguous(1L + sizeof(uint) + textBytes);

    /// <param name="takesShortLengths">False: only Redis 7.0's form of an ambiguous entry is accepted.</param>
    public static bool TryRead(scoped ref ReadOnlySpan<byte> entries, RdbScratch scratch, bool takesShortLengths, out ReadOnlySpan<byte> element)
    {
        element = default;
        if (!TryMeasure(entries, out var headBytes, out var dataBytes, out var isNumber))
        {
            return false;
        }

        var entryBytes = (long)headBytes + dataBytes;
        Span<byte> back = stackalloc byte[LengthBytesMax];
        back = back[..WriteLength(back, entryBytes)];
        if (IsAmbiguous(entryBytes) && takesShortLengths && entryBytes < entries.Length && entries[(int)entryBytes] != 0)
        {
            back = back[1..];
            back[0] &= 0x7F;
        }

        if (entryBytes > entries.Length || !entries[(int)entryBytes..].StartsWith(back))
        {
            return false;
        }

        var data = entries.Slice(headBytes, (int)dataBytes);
        element = !isNumber ? data : scratch.Print(
            entries[0] < 0x80 ? entries[0]
            : entries[0] < 0xE0 ? (((entries[0] & 0x1F) << 8 | data[0]) ^ 0x1000) - 0x1000
            : RdbNumber.Read(data));
        entries = entries[((int)entryBytes + back.Length)..];
        return true;
    }

    /// <summary>Writes the length that stands behind an entry: seven bits a byte, the lowest ones last. All bytes but the first have the highest
    /// bit.</summary>
    /// <returns>The number of bytes.</returns>
    public static int WriteLength(Span<byte> target, long length)
    {
        var bytes = length switch { <= 127 => 1, < 16_383 => 2, < 2_097_151 => 3, < 268_435_455 => 4, _ => 5 };
        for (var i = bytes - 1; i >= 0; i--, length >>= 7)
        {
            target[i] = (byte)((length & 0x7F) | (i > 0 ? 0x80L : 0));
        }

        return bytes;
    }

    private static bool TryMeasure(ReadOnlySpan<byte> entries, out int headBytes, out uint dataBytes, out bool isNumber)
    {
        headBytes = 1;
        dataBytes = 0;
        isNumber = true;
        switch (entries.IsEmpty ? 0xFF : entries[0])
        {
            case < 0x80:
                return true;
            case < 0xC0:
                isNumber = false;
                dataBytes = entries[0] & 0x3Fu;
                return true;
            case < 0xE0:
                dataBytes = 1;
                return true;
            case < 0xF0 when entries.Length > 1:
                isNumber = false;
                headBytes = 2;
                dataBytes = ((entries[0] & 0x0Fu) << 8) | entries[1];
                return true;
            case 0xF0 when entries.Length > sizeof(uint):
                isNumber = false;
                headBytes = 1 + sizeof(uint);
                dataBytes = BinaryPrimitives.ReadUInt32LittleEndian(entries[1..]);
                return true;
            case >= 0xF1 and <= 0xF4:
                dataBytes = entries[0] switch { 0xF1 => 2u, 0xF2 => 3u, 0xF3 => 4u, _ => 8u };
                return true;
            default:
                return false;
        }
    }
}
