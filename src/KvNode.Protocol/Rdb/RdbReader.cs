using System.Buffers.Binary;

namespace KvNode.Protocol.Rdb;

/// <summary>Reads lengths and strings of Redis's RDB format. The bytes may come from anybody.</summary>
/// <remarks>
/// <code>
/// length  00xxxxxx | 01xxxxxx 1 byte | 80 and 4 bytes | 81 and 8 bytes      big-endian
/// string  length, bytes
///       | C0 1 byte | C1 2 bytes | C2 4 bytes                               a number, little-endian: its decimal text
///       | C3 length of the LZF bytes, length of the text, LZF bytes
/// score   length 1, its decimal text | FE: infinity | FF: minus infinity | 8 bytes, little-endian, where the type says so
/// </code>
/// Each method returns false when the bytes are not that; nothing more may be read then.
/// </remarks>
internal ref struct RdbReader(ReadOnlySpan<byte> bytes)
{
    /// <summary>Another server may hold longer strings, and no store here takes them.</summary>
    public const int StringBytesMax = 512 * 1024 * 1024;

    public const byte InfinityCode = 0xFE;
    public const byte MinusInfinityCode = 0xFF;

    private const int EncodedByte = 0xC0;
    private const int CompressedCode = 3;

    private ReadOnlySpan<byte> _rest = bytes;

    public readonly bool IsAtEnd => _rest.IsEmpty;

    public readonly int BytesLeft => _rest.Length;

    public bool TryReadByte(out byte value)
    {
        var isRight = TryTake(1, out var taken);
        value = isRight ? taken[0] : default;
        return isRight;
    }

    /// <summary>Reads a number of elements, each of which takes a byte at least.</summary>
    public bool TryReadCount(out long count) =>
        TryReadLength(out count, out var isEncoded) && !isEncoded && count <= _rest.Length;

    /// <summary>Reads a number that may be greater than any length.</summary>
    public bool TryReadNumber(out ulong number)
    {
        if (_rest is [0x81, ..])
        {
            number = _rest.Length > sizeof(ulong) ? BinaryPrimitives.ReadUInt64BigEndian(_rest[1..]) : 0;
            return TryTake(1 + sizeof(ulong), out _);
        }

        var isRight = TryReadLength(out var length, out var isEncoded) && !isEncoded;
        number = (ulong)length;
        return isRight;
    }

    /// <summary>Reads bytes that have no length before them.</summary>
    public bool TryReadBytes(int count, out ReadOnlySpan<byte> bytes) => TryTake(count, out bytes);

    /// <param name="scratch">Holds the text if that does not stand in the bytes as it is.</param>
    /// <param name="text">Valid until the scratch is used again.</param>
    public bool TryReadString(RdbScratch scratch, out ReadOnlySpan<byte> text)
    {
        text = default;
        if (!TryReadLength(out var length, out var isEncoded))
        {
            return false;
        }

        if (!isEncoded)
        {
            return length <= StringBytesMax && TryTake(length, out text);
        }

        if (length < CompressedCode)
        {
            if (!TryTake(1L << (int)length, out var number))
            {
                return false;
            }

            text = scratch.Print(RdbNumber.Read(number));
            return true;
        }

        if (!TryReadCompressed(out var packed, out var textBytes))
        {
            return false;
        }

        var target = scratch.Take(textBytes);
        text = target;
        return Lzf.TryDecompress(packed, target);
    }

    /// <summary>Reads a score: its text, or the 8 bytes of a binary one, little-endian.</summary>
    public bool TryReadScore(bool isBinary, out ReadOnlySpan<byte> score)
    {
        score = default;
        if (isBinary)
        {
            return TryTake(sizeof(double), out score) && !double.IsNaN(BinaryPrimitives.ReadDoubleLittleEndian(score));
        }

        if (!TryTake(1, out var length))
        {
            return false;
        }

        score = length[0] == InfinityCode ? "inf"u8 : "-inf"u8;
        return length[0] >= InfinityCode || TryTake(length[0], out score);
    }

    /// <summary>Passes over a string.</summary>
    /// <param name="textBytes">Its length, decompressed.</param>
    public bool TrySkipString(out long textBytes)
    {
        if (!TryReadLength(out textBytes, out var isEncoded))
        {
            return false;
        }

        if (isEncoded && textBytes == CompressedCode)
        {
            var isRight = TryReadCompressed(out _, out var length);
            textBytes = length;
            return isRight;
        }

        return TryTake(isEncoded ? 1L << (int)textBytes : textBytes, out _);
    }

    private bool TryReadCompressed(out ReadOnlySpan<byte> packed, out int textBytes)
    {
        packed = default;
        textBytes = 0;
        if (!TryReadLength(out var packedBytes, out var isEncoded) || isEncoded
            || !TryReadLength(out var announced, out isEncoded) || isEncoded
            || !TryTake(packedBytes, out packed) || announced > Lzf.TextBytesMax(packed.Length))
        {
            return false;
        }

        textBytes = (int)announced;
        return true;
    }

    /// <param name="length">For an encoded string, the code of its encoding.</param>
    private bool TryReadLength(out long length, out bool isEncoded)
    {
        length = 0;
        isEncoded = false;
        if (!TryTake(1, out var first))
        {
            return false;
        }

        var low = first[0] & 0x3F;
        switch (first[0] & EncodedByte)
        {
            case 0x00:
                length = low;
                return true;
            case 0x40 when TryTake(1, out var second):
                length = (low << 8) | second[0];
                return true;
            case 0x80 when low == 0 && TryTake(sizeof(uint), out var four):
                length = BinaryPrimitives.ReadUInt32BigEndian(four);
                return true;
            case 0x80 when low == 1 && TryTake(sizeof(long), out var eight):
                length = BinaryPrimitives.ReadInt64BigEndian(eight);
                return length >= 0;
            case EncodedByte when low <= CompressedCode:
                length = low;
                isEncoded = true;
                return true;
            default:
                return false;
        }
    }

    private bool TryTake(long length, out ReadOnlySpan<byte> taken)
    {
        if (length > _rest.Length)
        {
            taken = default;
            return false;
        }

        taken = _rest[..(int)length];
        _rest = _rest[(int)length..];
        return true;
    }
}
