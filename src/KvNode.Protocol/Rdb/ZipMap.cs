using System.Buffers.Binary;

namespace KvNode.Protocol.Rdb;

/// <summary>The form of a small hash in Redis 2.4.</summary>
/// <remarks>
/// <code>
/// fields 1 (more than 253: not known) | length, field, length, unused 1, value, unused bytes | ... | FF
/// length  1 byte up to 253, or FE and 4 bytes, little-endian
/// </code>
/// </remarks>
internal static class ZipMap
{
    private const byte LongLength = 0xFE;

    /// <param name="isValue">The element is a value: elements are fields and values by turns.</param>
    public static bool TryRead(scoped ref ReadOnlySpan<byte> entries, bool isValue, out ReadOnlySpan<byte> element)
    {
        element = default;
        var headBytes = entries[0] == LongLength ? 1 + sizeof(uint) : 1;
        if (entries[0] == 0xFF || entries.Length < headBytes + 1)
        {
            return false;
        }

        long length = headBytes == 1 ? entries[0] : BinaryPrimitives.ReadUInt32LittleEndian(entries[1..]);
        var unused = isValue ? entries[headBytes] : 0;
        headBytes += isValue ? 1 : 0;
        if (headBytes + length + unused > entries.Length)
        {
            return false;
        }

        element = entries.Slice(headBytes, (int)length);
        entries = entries[(headBytes + (int)length + unused)..];
        return true;
    }
}
