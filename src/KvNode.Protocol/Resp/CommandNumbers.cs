using System.Buffers.Text;

namespace KvNode.Protocol.Resp;

/// <summary>Whole numbers as clients write them, in lengths and in arguments.</summary>
internal static class CommandNumbers
{
    /// <summary>Room for the digits of any number, and its sign.</summary>
    public const int TextBytesMax = 20;

    /// <summary>Redis's strict form: no plus sign, no leading zero, no blank, within 64 bits.</summary>
    public static bool TryParse(ReadOnlySpan<byte> text, out long value)
    {
        var digits = text.Length > 1 && text[0] == '-' ? text[1..] : text;
        if (digits.Length == 0 || digits[0] is < (byte)'0' or > (byte)'9' || (digits[0] == '0' && text.Length > 1))
        {
            value = 0;
            return false;
        }

        return Utf8Parser.TryParse(text, out value, out var consumed) && consumed == text.Length;
    }

    /// <summary>The digits of a number, as an argument.</summary>
    public static byte[] Text(long number) => Text(number, stackalloc byte[TextBytesMax]).ToArray();

    /// <summary>The same in the caller's memory.</summary>
    public static ReadOnlySpan<byte> Text(long number, Span<byte> digits)
    {
        _ = Utf8Formatter.TryFormat(number, digits, out var length);
        return digits[..length];
    }

    /// <summary>False when the sum is beyond 64 bits.</summary>
    public static bool TryAdd(long number, long amount, out long sum)
    {
        sum = unchecked(number + amount);
        return ((number ^ sum) & (amount ^ sum)) >= 0;
    }

    /// <summary>The same, within 32 bits.</summary>
    public static bool TryParseInt(ReadOnlySpan<byte> text, out int value)
    {
        var isNumber = TryParse(text, out var number) && number is >= int.MinValue and <= int.MaxValue;
        value = isNumber ? (int)number : 0;
        return isNumber;
    }
}
