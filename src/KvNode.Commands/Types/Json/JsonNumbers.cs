using System.Globalization;

namespace KvNode.Commands.Types.Json;

/// <summary>Numbers as the stored text has them. PERSISTED: an integer of 64 bits has its digits, and any other number has a point or an exponent.</summary>
internal static class JsonNumbers
{
    /// <summary>The price of reading and writing a double, for each of its bytes. It is a part of the log's meaning.</summary>
    public const int StepsPerByte = 6;

    public static bool IsInteger(ReadOnlySpan<byte> number) => !number.ContainsAny(".eE"u8);

    public static bool TryGetLong(ReadOnlySpan<byte> number, out long value) =>
        long.TryParse(number, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out value);

    /// <summary>IEEE 754 defines the result, so it is the same on every node.</summary>
    public static double ToDouble(ReadOnlySpan<byte> number) => double.Parse(number, NumberStyles.Float, CultureInfo.InvariantCulture);

    /// <summary>The stored text has this number of JSON as it is.</summary>
    public static bool IsExact(ReadOnlySpan<byte> number) =>
        number[0] == '-' ? TryGetLong(number, out var value) && value != 0 : ulong.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out _);

    /// <returns>False: the number is not finite.</returns>
    public static bool TryWrite(double value, JsonBuffer target)
    {
        Span<byte> text = stackalloc byte[ShortDouble.BytesMax];
        text = text[..ShortDouble.Write(value, text)];
        target.Add(value == 0 && double.IsNegative(value) ? "-0"u8 : text);
        target.Add(IsInteger(text) ? ".0"u8 : default);
        return double.IsFinite(value);
    }

    public static int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) => IsInteger(left) && IsInteger(right)
        ? Int128.Parse(left, CultureInfo.InvariantCulture).CompareTo(Int128.Parse(right, CultureInfo.InvariantCulture))
        : ToDouble(left).CompareTo(ToDouble(right));
}
