namespace KvNode.Protocol.Rdb;

/// <summary>Decompresses LZF, with which Redis shortens strings.</summary>
/// <remarks>
/// <code>
/// 000nnnnn                     n + 1 bytes follow as they are
/// lllddddd dddddddd            l + 2 bytes again, from d + 1 bytes before; l is 1 to 6
/// 111ddddd llllllll dddddddd   l + 9 bytes again
/// </code>
/// </remarks>
internal static class Lzf
{
    // Three bytes can stand for 264.
    private const int RatioMax = 88;

    /// <summary>The most bytes that one instruction stands for.</summary>
    public const int RunBytesMax = 3 * RatioMax;

    /// <summary>No text that so many bytes stand for is longer.</summary>
    public static long TextBytesMax(int packedBytes) => Math.Min((long)packedBytes * RatioMax, RdbReader.StringBytesMax);

    /// <summary>False when the bytes are no LZF, or not of a text of exactly this length. The instructions before the one that fails have written their text.</summary>
    public static bool TryDecompress(ReadOnlySpan<byte> packed, Span<byte> text)
    {
        var at = 0;
        while (!packed.IsEmpty)
        {
            int control = packed[0];
            packed = packed[1..];
            if (control < 0x20)
            {
                var length = control + 1;
                if (length > packed.Length || length > text.Length - at)
                {
                    return false;
                }

                packed[..length].CopyTo(text[at..]);
                packed = packed[length..];
                at += length;
            }
            else if (!TryRepeat(control, ref packed, text, ref at))
            {
                return false;
            }
        }

        return at == text.Length;
    }

    private static bool TryRepeat(int control, ref ReadOnlySpan<byte> packed, Span<byte> text, ref int at)
    {
        var length = (control >> 5) + 2;
        var isLong = control >= 0xE0;
        if (packed.Length < (isLong ? 2 : 1))
        {
            return false;
        }

        length += isLong ? packed[0] : 0;
        var from = at - (((control & 0x1F) << 8) | packed[isLong ? 1 : 0]) - 1;
        packed = packed[(isLong ? 2 : 1)..];
        if (from < 0 || length > text.Length - at)
        {
            return false;
        }

        // Byte by byte: the bytes that are written may be among those that are read.
        for (var end = at + length; at < end; at++)
        {
            text[at] = text[from++];
        }

        return true;
    }
}
