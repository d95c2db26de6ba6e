using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using System.Text;

namespace KvNode.Protocol.Resp;

/// <summary>Numbers with a fraction, as Redis reads them and as Redis 7.0 prints them. Replies have the text of <see cref="ShortDouble"/>.</summary>
internal static class RespDouble
{
    /// <summary>Room for any number of <see cref="Format"/>.</summary>
    public const int TextBytesMax = 32;

    private static readonly SearchValues<byte> DecimalBytes = SearchValues.Create("+-.0123456789Ee"u8);

    private const double WholeMax = 1e17;

    /// <summary>Writes a number as C does with <c>%.17g</c>. It must be a number. Payloads and the stream for replicas keep this text,
    /// because their bytes are the same in every version.</summary>
    /// <returns>The length of the text.</returns>
    public static int Format(double value, Span<byte> target)
    {
        if (Math.Abs(value) < WholeMax && value == Math.Truncate(value))
        {
            _ = Utf8Formatter.TryFormat((long)value, target, out var length);
            return length;
        }

        return NumberFormatter.WriteGeneral(value, NumberFormatter.ExactDigits, target);
    }

    /// <summary>Writes a number with up to 17 decimals, and no zeros at their end.</summary>
    /// <inheritdoc cref="Format"/>
    public static int FormatDecimals(double value, Span<byte> target)
    {
        _ = value.TryFormat(target, out var length, "F17", CultureInfo.InvariantCulture);
        return target[..length].TrimEnd((byte)'0').TrimEnd((byte)'.').Length;
    }

    /// <summary>Reads a decimal number or <c>inf</c>. False for anything else, and for what no double comes near.</summary>
    public static bool TryParse(ReadOnlySpan<byte> text, out double value) =>
        TryParseAny(text, out value, out var isExact) && isExact;

    /// <summary>Reads the bound of a range: blanks may stand before it, and no text is 0.</summary>
    public static bool TryParseBound(ReadOnlySpan<byte> text, out double value)
    {
        text = text.TrimStart(" \t\n\v\f\r"u8);
        value = 0;
        return text.IsEmpty || TryParseAny(text, out value, out _);
    }

    /// <param name="isInRange">False when the number is too great for a double or too near to 0.</param>
    private static bool TryParseAny(ReadOnlySpan<byte> text, out double value, out bool isInRange)
    {
        const NumberStyles Decimal = NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;
        isInRange = true;
        if (TryParseShort(text, out value))
        {
            return true;
        }

        var digits = text.Length > 0 && text[0] is (byte)'+' or (byte)'-' ? text[1..] : text;
        if (Ascii.EqualsIgnoreCase(digits, "inf"u8) || Ascii.EqualsIgnoreCase(digits, "infinity"u8))
        {
            value = text[0] == (byte)'-' ? double.NegativeInfinity : double.PositiveInfinity;
            return true;
        }

        if (text.ContainsAnyExcept(DecimalBytes) || !double.TryParse(text, Decimal, CultureInfo.InvariantCulture, out value))
        {
            value = 0;
            return false;
        }

        var end = digits.IndexOfAny((byte)'e', (byte)'E');
        isInRange = double.IsFinite(value) && (value != 0 || !digits[..(end < 0 ? digits.Length : end)].ContainsAnyInRange((byte)'1', (byte)'9'));
        return true;
    }

    /// <summary>Most scores and samples have a few digits, perhaps with a point. A double holds the digits and the power of ten exactly, so their quotient
    /// is the nearest double, as the general way would find it.</summary>
    private static bool TryParseShort(ReadOnlySpan<byte> text, out double value)
    {
        const int ExactDigitsMax = 15;
        value = 0;
        if (text.Length is 0 or > ExactDigitsMax)
        {
            return false;
        }

        var digits = 0L;
        var at = 0;
        for (; at < text.Length && char.IsAsciiDigit((char)text[at]); at++)
        {
            digits = (digits * 10) + (text[at] - '0');
        }

        if (at == text.Length)
        {
            value = digits;
            return true;
        }

        if (at == 0 || text[at] != '.')
        {
            return false;
        }

        var scale = 1L;
        for (at++; at < text.Length && char.IsAsciiDigit((char)text[at]); at++)
        {
            digits = (digits * 10) + (text[at] - '0');
            scale *= 10;
        }

        value = (double)digits / scale;
        return at == text.Length;
    }
}
