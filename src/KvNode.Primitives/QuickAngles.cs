using System.Runtime.CompilerServices;

namespace KvNode;

/// <summary>Finds the results of <see cref="PortableMath"/> for ordinary angles, in a small part of its time.</summary>
/// <remarks>
/// Each function computes about 64 bits, and a bound of their error. If both ends of that interval round to the same double, then so does the
/// result of the long series, which lies between them. For about one argument in a thousand they do not, and the caller takes the long series.
/// So no bit of a result depends on which way has found it.
/// </remarks>
internal static class QuickAngles
{
    // The tables have the multiples of 1/64 up to a little more than pi.
    private const int RowsPerUnit = 64;
    private const int Rows = 203;

    // The products of a smaller angle come near the subnormal numbers.
    private const double AngleMin = 1e-100;

    // Beyond it the sine is so flat that it tells too little about its angle.
    private const double SineMax = 0.999;

    // Relative errors with a wide margin: of about ten operations on doubles, of the long series, and of the one step of Newton's method.
    private const double DoubleError = 1.0 / (1L << 49);
    private const double PreciseError = DoubleError / (1L << 41);
    private const double StepError = 1.0 / (1L << 30);

    private static readonly Precise[] Sines = MakeTable(PortableMath.SinBySeries);
    private static readonly Precise[] Cosines = MakeTable(PortableMath.CosBySeries);

    public static bool TrySin(double x, out double sine)
    {
        sine = 0;
        if (!IsInTables(Math.Abs(x)))
        {
            return false;
        }

        var (value, error) = SineOf(Math.Abs(x));
        var isSure = TryRound(value, error, out sine);
        sine = double.IsNegative(x) ? -sine : sine;
        return isSure;
    }

    public static bool TryCos(double x, out double cosine)
    {
        cosine = 0;
        if (!IsInTables(Math.Abs(x)))
        {
            return false;
        }

        var row = RowOf(Math.Abs(x), out var rest);
        var (value, error) = Rotate(Cosines[row], -Sines[row], rest);
        return TryRound(value, error, out cosine);
    }

    public static bool TryAsin(double x, out double angle)
    {
        angle = 0;
        var sine = Math.Abs(x);
        if (sine is not (> AngleMin and < SineMax))
        {
            return false;
        }

        // The C library gives only the start of Newton's method, so its last bits do not matter.
        var start = Math.Asin(sine);
        var (reached, error) = SineOf(start);
        var slope = Math.Sqrt((1 - sine) * (1 + sine));
        var step = (sine - reached.High - reached.Low) / slope;
        var isSure = TryRound(new Precise(start, step), (2 * error / slope) + (StepError * Math.Abs(step)), out angle);
        angle = Math.CopySign(angle, x);
        return isSure;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool IsInTables(double angle) => angle is 0 or (> AngleMin and < (Rows - 1.0) / RowsPerUnit);

    /// <param name="rest">Exact, and at most 1/128 from zero.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int RowOf(double angle, out double rest)
    {
        var row = (int)Math.Round(angle * RowsPerUnit);
        rest = angle - ((double)row / RowsPerUnit);
        return row;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static (Precise Value, double Error) SineOf(double angle)
    {
        var row = RowOf(angle, out var rest);
        return Rotate(Sines[row], Cosines[row], rest);
    }

    /// <summary>value * cos(rest) + slope * sin(rest). Only the first term of each series needs more than a double.</summary>
    /// <returns>Its low part is not rounded into its high part.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static (Precise Value, double Error) Rotate(Precise value, Precise slope, double rest)
    {
        var square = rest * rest;
        var even = value.High * square * ((-1.0 / 2) + (square * ((1.0 / 24) - (square * (1.0 / 720)))));
        var odd = slope.High * rest * square * ((-1.0 / 6) + (square * ((1.0 / 120) - (square * (1.0 / 5040)))));
        var linear = slope * rest;
        var first = value + linear;
        var error = (DoubleError * (Math.Abs(even) + Math.Abs(odd))) + (PreciseError * (Math.Abs(value.High) + Math.Abs(linear.High)));
        return (new Precise(first.High, first.Low + (even + odd)), error);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool TryRound(Precise value, double error, out double rounded)
    {
        rounded = value.High + (value.Low + error);
        return rounded == value.High + (value.Low - error);
    }

    private static Precise[] MakeTable(Func<double, Precise> function) => [.. Enumerable.Range(0, Rows).Select(row => function((double)row / RowsPerUnit))];
}
