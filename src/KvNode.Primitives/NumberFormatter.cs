using System.Buffers.Text;
using System.Globalization;

namespace KvNode;

/// <summary>Writes numbers as C's <c>printf</c> does.</summary>
public static class NumberFormatter
{
    /// <summary>Lua 5.1 shows a number with this many digits.</summary>
    public const int LuaDigits = 14;

    /// <summary>So many digits tell any two numbers apart. Redis 7.0 writes a double with them.</summary>
    public const int ExactDigits = 17;

    /// <summary>As many as <c>string.format</c> may ask for.</summary>
    public const int DigitsMax = 100;

    /// <summary>The cost of one number for a script, with as many digits as Lua shows.</summary>
    public const int Steps = 8;

    /// <summary>Room for <see cref="WriteGeneral"/>.</summary>
    public const int BytesMax = DigitsMax + 16;

    private static readonly string[] ScientificFormats = [.. Enumerable.Range(0, DigitsMax).Select(static i => $"E{i}")];

    private static readonly string[] FixedFormats = [.. Enumerable.Range(0, DigitsMax).Select(static i => $"F{i}")];

    /// <summary>.NET's name for <c>%.{decimals}f</c></summary>
    public static string FixedFormat(int decimals) => FixedFormats[decimals];

    /// <summary><c>%.{digits}g</c>; returns the length.</summary>
    /// <param name="keepsZeros">With C's <c>#</c> flag the text has all digits.</param>
    public static int WriteGeneral(double value, int digits, Span<byte> target, bool keepsZeros = false)
    {
        // Whole numbers that short have no exponent. A minus zero is one of the others.
        if (Math.Abs(value) < 1e14 && digits >= LuaDigits && !keepsZeros && (long)value == value &&
            (value != 0 || !double.IsNegative(value)))
        {
            _ = Utf8Formatter.TryFormat((long)value, target, out var length);
            return length;
        }

        if (!double.IsFinite(value))
        {
            return WriteNotFinite(value, target);
        }

        var at = 0;
        if (double.IsNegative(value))
        {
            target[at++] = (byte)'-';
        }

        digits = Math.Max(1, digits);
        Span<byte> significant = stackalloc byte[digits];
        var exponent = GetDigits(Math.Abs(value), significant);
        if (!keepsZeros)
        {
            significant = significant[..Math.Max(1, significant.LastIndexOfAnyExcept((byte)'0') + 1)];
        }

        return at + (exponent < -4 || exponent >= digits
            ? WriteScientific(significant, exponent, target[at..])
            : WriteFixed(significant, exponent, target[at..]));
    }

    /// <summary>The sign of "not a number" depends on the processor, so the text has the one that 0/0 has in Redis.</summary>
    public static int WriteNotFinite(double value, Span<byte> target)
    {
        var text = double.IsNaN(value) ? "-nan"u8 : value < 0 ? "-inf"u8 : "inf"u8;
        text.CopyTo(target);
        return text.Length;
    }

    /// <summary><c>d.ddde+XX</c></summary>
    public static int WriteScientific(ReadOnlySpan<byte> digits, int exponent, Span<byte> target, byte exponentDigits = 2)
    {
        target[0] = digits[0];
        var at = 1;
        if (digits.Length > 1)
        {
            target[at++] = (byte)'.';
            digits[1..].CopyTo(target[at..]);
            at += digits.Length - 1;
        }

        target[at++] = (byte)'e';
        target[at++] = (byte)(exponent < 0 ? '-' : '+');
        _ = Utf8Formatter.TryFormat(Math.Abs(exponent), target[at..], out var length, new System.Buffers.StandardFormat('D', exponentDigits));
        return at + length;
    }

    /// <summary>Rounds to as many significant digits as there is room for, and returns the exponent of the first one.</summary>
    public static int GetDigits(double magnitude, Span<byte> digits)
    {
        Span<byte> text = stackalloc byte[digits.Length + 8];
        _ = magnitude.TryFormat(text, out var length, ScientificFormats[digits.Length - 1], CultureInfo.InvariantCulture);
        digits[0] = text[0];
        if (digits.Length > 1)
        {
            text.Slice(2, digits.Length - 1).CopyTo(digits[1..]);
        }

        var mark = text[..length].IndexOf((byte)'E');
        _ = Utf8Parser.TryParse(text[(mark + 2)..length], out int exponent, out _);
        return text[mark + 1] == '-' ? -exponent : exponent;
    }

    /// <summary><c>ddd.ddd</c>; the exponent is that of the first digit.</summary>
    internal static int WriteFixed(ReadOnlySpan<byte> digits, int exponent, Span<byte> target)
    {
        if (exponent < 0)
        {
            // 0.000ddd
            target[..(1 - exponent)].Fill((byte)'0');
            target[1] = (byte)'.';
            digits.CopyTo(target[(1 - exponent)..]);
            return 1 - exponent + digits.Length;
        }

        var whole = exponent + 1;
        if (digits.Length <= whole)
        {
            digits.CopyTo(target);
            target[digits.Length..whole].Fill((byte)'0');
            return whole;
        }

        digits[..whole].CopyTo(target);
        target[whole] = (byte)'.';
        digits[whole..].CopyTo(target[(whole + 1)..]);
        return digits.Length + 1;
    }
}
