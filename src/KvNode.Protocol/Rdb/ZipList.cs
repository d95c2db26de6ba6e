using System.Buffers.Binary;

namespace KvNode.Protocol.Rdb;

/// <summary>The form of a small collection up to Redis 6.2.</summary>
/// <remarks>
/// <code>
/// total bytes 4 | offset of the last entry 4 | entries 2 (FFFF: not known) | entries | FF      little-endian
/// entry  length of the entry before it (1 byte, or FE and 4 bytes), head, data
/// head   00xxxxxx                 string of that length
///        01xxxxxx 1 byte          string, length of 14 bits, big-endian
///        80 and 4 bytes           string, length big-endian
///        C0, D0, E0, F0, FE       numbers of 2, 4, 8, 3, 1 bytes
///        F1 to FD                 0 to 12
/// </code>
/// </remarks>
internal static class ZipList
{
    private const int HeaderBytes = 10;
    private const byte LongLength = 0xFE;

    /// <inheritdoc cref="ListPack.TryOpen"/>
    public static bool TryOpen(ReadOnlySpan<byte> blob, out ReadOnlySpan<byte> entries, out int count)
    {
        entries = default;
        count = 0;
        if (blob.Length <= HeaderBytes || BinaryPrimitives.ReadUInt32LittleEndian(blob) != blob.Length
            || BinaryPrimitives.ReadUInt32LittleEndian(blob[4..]) >= blob.Length)
        {
            return false;
        }

        count = BinaryPrimitives.ReadUInt16LittleEndian(blob[8..]);
        entries = blob[HeaderBytes..];
        return true;
    }

    public static bool TryRead(scoped ref ReadOnlySpan<byte> entries, RdbScratch scratch, out ReadOnlySpan<byte> element)
    {
        element = default;
        var lengthBytes = entries[0] == LongLength ? 1 + sizeof(uint) : 1;
        if (entries[0] == 0xFF || entries.Length <= lengthBytes)
        {
            return false;
        }

        var entry = entries[lengthBytes..];
        if (!TryMeasure(entry, out var headBytes, out var dataBytes) || headBytes + (long)dataBytes > entry.Length)
        {
            return false;
        }

        var data = entry.Slice(headBytes, (int)dataBytes);
        element = entry[0] < 0xC0 ? data : scratch.Print(data.IsEmpty ? entry[0] - 0xF1 : RdbNumber.Read(data));
        entries = entry[(headBytes + (int)dataBytes)..];
        return true;
    }

    private static bool TryMeasure(ReadOnlySpan<byte> entry, out int headBytes, out uint dataBytes)
    {
        headBytes = 1;
        dataBytes = 0;
        switch (entry[0])
        {
            case < 0x40:
                dataBytes = entry[0];
                return true;
            case < 0x80 when entry.Length > 1:
                headBytes = 2;
                dataBytes = ((entry[0] & 0x3Fu) << 8) | entry[1];
                return true;
            case 0x80 when entry.Length > sizeof(uint):
                headBytes = 1 + sizeof(uint);
                dataBytes = BinaryPrimitives.ReadUInt32BigEndian(entry[1..]);
                return true;
            case 0xC0 or 0xD0 or 0xE0 or 0xF0 or 0xFE:
                dataBytes = entry[0] switch { 0xC0 => 2u, 0xD0 => 4u, 0xE0 => 8u, 0xF0 => 3u, _ => 1u };
                return true;
            default:
                return entry[0] is >= 0xF1 and <= 0xFD;
        }
    }
}
