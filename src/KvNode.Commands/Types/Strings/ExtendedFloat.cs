using System.Buffers.Text;
using System.Globalization;
using System.Numerics;
using System.Text;

namespace KvNode.Commands.Types.Strings;

/// <summary>A number with a mantissa of 64 bits, as INCRBYFLOAT of Redis on x86 has it: <c>Mantissa * 2^Exponent</c>. Whole numbers compute it,
/// so every processor has the same result.</summary>
/// <remarks>Redis's numbers go up to 10^4932. These end at 2^1024, as a double does: a client cannot make them costly.</remarks>
internal readonly record struct ExtendedFloat
{
    private const int MantissaBits = 64;
    private const int ExponentMax = 1024 - MantissaBits;
    public const int TextBytesMax = 400;

    // Beyond, a number is infinite, or too small to change any other, however many digits it has.
    private const int DecimalExponentMax = 2 * TextBytesMax;

    private const int ShortBitsMax = 127;
    private const int Decimals = 17;
    private static readonly BigInteger Scale = BigInteger.Pow(10, Decimals);

    private BigInteger Mantissa { get; init; }

    private int Exponent { get; init; }

    public bool IsInfinite { get; private init; }

    public static ExtendedFloat operator +(ExtendedFloat a, ExtendedFloat b)
    {
        if (a.IsInfinite || b.IsInfinite)
        {
            return new ExtendedFloat { IsInfinite = true };
        }

        var exponent = Math.Min(a.Exponent, b.Exponent);
        return Nearest((a.Mantissa << (a.Exponent - exponent)) + (b.Mantissa << (b.Exponent - exponent)), BigInteger.One, exponent);
    }

    public static ExtendedFloat operator -(ExtendedFloat a, ExtendedFloat b) => a + (b with { Mantissa = -b.Mantissa });

    /// <summary>Both must be finite.</summary>
    public bool IsBelow(ExtendedFloat other)
    {
        var exponent = Math.Min(Exponent, other.Exponent);
        return Mantissa << (Exponent - exponent) < other.Mantissa << (other.Exponent - exponent);
    }

    /// <summary>Reads a decimal number, with or without an exponent, or <c>inf</c>.</summary>
    public static bool TryParse(ReadOnlySpan<byte> text, out ExtendedFloat number)
    {
        number = default;
        var digits = text.Length > 0 && text[0] is (byte)'+' or (byte)'-' ? text[1..] : text;
        if (Ascii.EqualsIgnoreCase(digits, "inf"u8) || Ascii.EqualsIgnoreCase(digits, "infinity"u8))
        {
            number = new ExtendedFloat { IsInfinite = true };
            return true;
        }

        if (text.Length > TextBytesMax || !TryTakeExponent(ref digits, out var exponent))
        {
            return false;
        }

        var point = digits.IndexOf((byte)'.');
        var fraction = point < 0 ? default : digits[(point + 1)..];
        var whole = point < 0 ? digits : digits[..point];
        if (whole.Length + fraction.Length == 0 || !IsDigits(whole) || !IsDigits(fraction))
        {
            return false;
        }

        ReadOnlySpan<byte> joined = [.. whole, .. fraction];
        var value = Utf8Parser.TryParse(joined, out ulong small, out _)
            ? small
            : BigInteger.Parse(Encoding.ASCII.GetString(joined), NumberStyles.None, CultureInfo.InvariantCulture);
        value = text[0] == (byte)'-' ? -value : value;
        exponent = Math.Clamp(exponent - fraction.Length, -DecimalExponentMax, DecimalExponentMax);
        var power = BigInteger.Pow(10, Math.Abs(exponent));
        number = exponent < 0 ? Nearest(value, power, 0) : Nearest(value * power, BigInteger.One, 0);
        return !number.IsInfinite;
    }

    /// <summary>The number with up to 17 decimals, and no zeros at their end.</summary>
    public byte[] ToText()
    {
        var scaled = Exponent >= 0 ? (Mantissa << Exponent) * Scale : Divide(Mantissa * Scale, BigInteger.One << -Exponent);
        var digits = BigInteger.Abs(scaled).ToString($"D{Decimals + 1}", CultureInfo.InvariantCulture);
        var text = digits.Insert(digits.Length - Decimals, ".").TrimEnd('0').TrimEnd('.');
        return Encoding.ASCII.GetBytes(scaled.Sign < 0 ? $"-{text}" : text);
    }

    /// <summary>Takes the exponent from the end of a number. False when there is an <c>e</c> and no exponent.</summary>
    private static bool TryTakeExponent(ref ReadOnlySpan<byte> digits, out int exponent)
    {
        exponent = 0;
        var at = digits.IndexOfAny((byte)'e', (byte)'E');
        if (at < 0)
        {
            return true;
        }

        var text = digits[(at + 1)..];
        digits = digits[..at];
        var isNegative = text.StartsWith("-"u8);
        text = isNegative || text.StartsWith("+"u8) ? text[1..] : text;
        if (text.IsEmpty || !IsDigits(text))
        {
            return false;
        }

        if (!Utf8Parser.TryParse(text, out exponent, out _) || exponent > DecimalExponentMax * 2)
        {
            // One that is too long to read is as good as this one.
            exponent = DecimalExponentMax * 2;
        }

        exponent = isNegative ? -exponent : exponent;
        return true;
    }

    private static bool IsDigits(ReadOnlySpan<byte> text) => !text.ContainsAnyExceptInRange((byte)'0', (byte)'9');

    /// <summary>The number nearest to a fraction times a power of two. Of two that are equally near, it is the even one.</summary>
    private static ExtendedFloat Nearest(BigInteger numerator, BigInteger denominator, int exponent)
    {
        // The quotient must have 64 bits. The difference of the lengths is its length, or one less, as it always is for a whole number.
        var shift = (int)(BigInteger.Abs(numerator).GetBitLength() - denominator.GetBitLength()) - MantissaBits;
        var mantissa = denominator.IsOne ? default : DivideShifted(numerator, denominator, shift);
        if (denominator.IsOne || BigInteger.Abs(mantissa).GetBitLength() > MantissaBits)
        {
            mantissa = DivideShifted(numerator, denominator, ++shift);
        }

        exponent += shift;
        return exponent > ExponentMax && !mantissa.IsZero
            ? new ExtendedFloat { IsInfinite = true }
            : new ExtendedFloat { Mantissa = mantissa, Exponent = exponent };
    }

    private static BigInteger DivideShifted(BigInteger numerator, BigInteger denominator, int shift) =>
        shift < 0 ? Divide(numerator << -shift, denominator) : Divide(numerator, denominator << shift);

    private static BigInteger Divide(BigInteger numerator, BigInteger denominator)
    {
        // Most amounts fit into 128 bits, where no step allocates.
        var size = BigInteger.Abs(numerator);
        var quotient = size.GetBitLength() <= ShortBitsMax && denominator.GetBitLength() <= ShortBitsMax
            ? DivideToEven((UInt128)size, (UInt128)denominator)
            : DivideToEven(size, denominator);
        return numerator.Sign < 0 ? -quotient : quotient;
    }

    private static T DivideToEven<T>(T numerator, T denominator)
        where T : IBinaryInteger<T>
    {
        var (quotient, rest) = T.DivRem(numerator, denominator);
        var compared = (rest << 1).CompareTo(denominator);
        return compared > 0 || (compared == 0 && T.IsOddInteger(quotient)) ? quotient + T.One : quotient;
    }
}
