using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings.Bitmaps;

/// <summary>The number of a bit, as clients write it.</summary>
internal static class BitOffset
{
    public static ReadOnlySpan<byte> Error => "ERR bit offset is not an integer or out of range"u8;

    public static bool TryParse(ReadOnlySpan<byte> text, out long offset) =>
        CommandNumbers.TryParse(text, out offset) && offset is >= 0 and < StoreLimits.ValueBytesMax * 8L;

    /// <summary>The same, or <c>#n</c>: behind n numbers of so many bits.</summary>
    public static bool TryParse(ReadOnlySpan<byte> text, int bits, out long offset)
    {
        if (!text.StartsWith("#"u8))
        {
            return TryParse(text, out offset);
        }

        var isNumber = TryParse(text[1..], out offset);
        offset *= bits;
        return isNumber && offset < StoreLimits.ValueBytesMax * 8L;
    }
}
