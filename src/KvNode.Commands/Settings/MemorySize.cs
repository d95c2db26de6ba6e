using System.Globalization;

namespace KvNode.Commands.Settings;

/// <summary>A number of bytes with one of Redis's units or none: <c>k</c>, <c>m</c>, <c>g</c> are powers of 1000; <c>kb</c>, <c>mb</c>,
/// <c>gb</c> (and <c>kib</c>, <c>mib</c>, <c>gib</c>) powers of 1024.</summary>
internal static class MemorySize
{
    public static bool TryParse(string text, out long bytes)
    {
        bytes = 0;
        var digits = 0;
        while (digits < text.Length && char.IsAsciiDigit(text[digits]))
        {
            digits++;
        }

        if (!long.TryParse(text.AsSpan(0, digits), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            || UnitBytes(text[digits..]) is not { } unit
            || number > long.MaxValue / unit)
        {
            return false;
        }

        bytes = number * unit;
        return true;
    }

    private static long? UnitBytes(string unit) => unit.ToUpperInvariant() switch
    {
        "" or "B" => 1,
        "K" => 1_000,
        "KB" or "KIB" => 1L << 10,
        "M" => 1_000_000,
        "MB" or "MIB" => 1L << 20,
        "G" => 1_000_000_000,
        "GB" or "GIB" => 1L << 30,
        _ => null,
    };
}
