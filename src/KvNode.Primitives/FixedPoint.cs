using System.Globalization;

namespace KvNode;

/// <summary>Formats a double with a fixed number of decimals, as the invariant culture's format F does.</summary>
/// <remarks>The library needs big integers for that. Unless the number is about half way between two results, a product rounds as well.</remarks>
/// <param name="decimals">From 0 to 4.</param>
public readonly struct FixedPoint(double value, byte decimals) : ISpanFormattable
{
    // Below it the product is right to a ten-thousandth.
    private const double UnitsMax = 1e12;

    private static readonly string[] Formats = ["F0", "F1", "F2", "F3", "F4"];

    private static ReadOnlySpan<double> Scales => [1, 10, 100, 1000, 10_000];

    public bool TryFormat(Span<char> destination, out int charsWritten, ReadOnlySpan<char> format, IFormatProvider? provider)
    {
        var scaled = value * Scales[decimals];
        var units = Math.Round(scaled);
        if (double.IsNegative(value) || !(units < UnitsMax) || Math.Abs(scaled - units) > 0.499)
        {
            return value.TryFormat(destination, out charsWritten, Formats[decimals], CultureInfo.InvariantCulture);
        }

        var rounded = new decimal((int)(long)units, (int)((long)units >> 32), 0, isNegative: false, decimals);
        return rounded.TryFormat(destination, out charsWritten, provider: CultureInfo.InvariantCulture);
    }

    public string ToString(string? format, IFormatProvider? formatProvider) => ToString();

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{this}");
}
