using System.Numerics;

namespace KvNode;

/// <summary>Functions whose results are the same on every machine.</summary>
/// <remarks>
/// The functions of <see cref="Math"/> come from the machine's C library and processor, and differ in the last bit.
/// Here the calculation has about 40 bits more than a double, so the result is almost always the nearest double.
/// <see cref="Precise"/> overflows beyond 2^996 and loses bits near the subnormal numbers. A function whose name ends with
/// <c>Unguarded</c> does not keep its arguments away from there. Scripts of cluster level 1 use these, so their results must stay.
/// </remarks>
public static class PortableMath
{
    /// <summary>The cost of one function for a script.</summary>
    public const int Steps = 100;

    /// <summary>Bits of 2/pi. The largest double needs 1024 of them before its fraction begins.</summary>
    private const int TwoByPiBits = 1280;

    private const int SeriesTerms = 30;

    /// <summary>Beyond it e^x is too large for <see cref="Precise"/>, and e^-x too small to matter.</summary>
    private const double HyperbolicMax = 600;

    /// <summary>A power with a greater exponent is 0, 1 or infinite.</summary>
    private const double ExponentMax = 1e100;

    /// <summary>Below it an angle is equal to its sine and its tangent.</summary>
    private const double TinyAngle = 1e-200;

    /// <summary>Of two sides whose binary exponents differ by more, the shorter one does not show beside a right angle.</summary>
    private const int SidesBitsMax = 200;

    private static readonly BigInteger Pi = ComputePi(TwoByPiBits);
    private static readonly BigInteger TwoByPi = (BigInteger.One << ((2 * TwoByPiBits) + 1)) / Pi;
    private static readonly Precise HalfPi = ToPrecise(Pi, -TwoByPiBits - 1);
    private static readonly Precise[] InverseFactorials = MakeInverseFactorials();
    private static readonly Precise[] InverseOdds = [.. Enumerable.Range(0, SeriesTerms).Select(static i => (Precise)1 / ((2 * i) + 1))];
    private static readonly Precise Ln2 = LogNearOne(2);
    private static readonly Precise Ln10 = LogOf(10);

    public static double Exp(double x)
    {
        if (double.IsNaN(x))
        {
            return x;
        }

        return Math.Abs(x) > 800 ? (x > 0 ? double.PositiveInfinity : 0) : ToDouble(ExpOf(x));
    }

    public static double Log(double x) => IsRegular(x) ? LogOf(x).High : LogOfSpecial(x);

    public static double Log10(double x) => IsRegular(x) ? (LogOf(x) / Ln10).High : LogOfSpecial(x);

    public static double Pow(double x, double y) => PowUnguarded(x, Math.Abs(y) > ExponentMax ? y * double.PositiveInfinity : y);

    public static double PowUnguarded(double x, double y)
    {
        if (y == 0 || x == 1)
        {
            return 1;
        }

        if (!double.IsFinite(y) || !double.IsFinite(x) || x == 0)
        {
            return PowOfSpecial(x, y);
        }

        var isWhole = Math.Floor(y) == y;
        if (x < 0 && !isWhole)
        {
            return double.NaN;
        }

        if (isWhole && TryPowExactly(x, y, out var exact))
        {
            return exact;
        }

        var exponent = LogOf(Math.Abs(x)) * y;
        var magnitude = Math.Abs(exponent.High) > 800
            ? (exponent.High > 0 ? double.PositiveInfinity : 0)
            : ToDouble(ExpOf(exponent));
        return x < 0 && IsOdd(y) ? -magnitude : magnitude;
    }

    public static double Sin(double x) => QuickAngles.TrySin(x, out var sine) ? sine : SinBySeries(x).High;

    public static double Cos(double x) => QuickAngles.TryCos(x, out var cosine) ? cosine : CosBySeries(x).High;

    public static double Tan(double x)
    {
        if (!double.IsFinite(x))
        {
            return double.NaN;
        }

        var rest = Reduce(x, out var quarter);
        return x == 0 ? x : (SinOfQuarter(rest, quarter) / SinOfQuarter(rest, quarter + 1)).High;
    }

    public static double Sinh(double x)
    {
        if (Math.Abs(x) < 0.5)
        {
            return x == 0 ? x : OddSeries(x, sign: 1).High;
        }

        return Math.Abs(x) > HyperbolicMax ? Math.Sign(x) * Exp(Math.Abs(x) - 1) * (Math.E / 2) : HyperbolicOf(x, sign: -1).High / 2;
    }

    public static double Cosh(double x) => Math.Abs(x) > HyperbolicMax ? Exp(Math.Abs(x) - 1) * (Math.E / 2) : HyperbolicOf(x, sign: 1).High / 2;

    public static double Tanh(double x)
    {
        if (Math.Abs(x) < 0.5)
        {
            return x == 0 ? x : (OddSeries(x, sign: 1) / HyperbolicOf(x, sign: 1).Scale(0.5)).High;
        }

        return Math.Abs(x) > 30 ? Math.Sign(x) : (HyperbolicOf(x, sign: -1) / HyperbolicOf(x, sign: 1)).High;
    }

    public static double Atan(double x) =>
        Math.Abs(x) < TinyAngle ? x : AtanUnguarded(Math.Abs(x) > 1 / TinyAngle ? x * double.PositiveInfinity : x);

    public static double AtanUnguarded(double x) => double.IsNaN(x) || x == 0 ? x : AtanOf(x).High;

    public static double Atan2(double y, double x)
    {
        if (!IsRegular(Math.Abs(x)) || !IsRegular(Math.Abs(y)))
        {
            return Atan2Unguarded(y, x);
        }

        // Only the ratio counts, so both sides are scaled until x is near 1.
        var exponent = Math.ILogB(x);
        return (Math.ILogB(y) - exponent) switch
        {
            > SidesBitsMax => Math.CopySign(HalfPi.High, y),
            < -SidesBitsMax => x > 0 ? y / x : Math.CopySign(2 * HalfPi.High, y),
            _ => Atan2Unguarded(Math.ScaleB(y, -exponent), Math.ScaleB(x, -exponent)),
        };
    }

    public static double Atan2Unguarded(double y, double x)
    {
        if (double.IsNaN(x) || double.IsNaN(y))
        {
            return double.NaN;
        }

        var isBehind = double.IsNegative(x);
        var angle = double.IsInfinity(x) && double.IsInfinity(y) ? HalfPi.Scale(0.5)
            : y == 0 || double.IsInfinity(x) ? 0
            : x == 0 || double.IsInfinity(y) ? HalfPi
            : AtanOf((Precise)Math.Abs(y) / Math.Abs(x));
        return Math.CopySign((isBehind ? HalfPi.Scale(2) - angle : angle).High, y);
    }

    public static double Asin(double x) => Math.Abs(x) < TinyAngle ? x : AsinUnguarded(x);

    public static double AsinUnguarded(double x) => QuickAngles.TryAsin(x, out var angle) ? angle : AsinBySeries(x);

    public static double Acos(double x)
    {
        if (!(Math.Abs(x) <= 1))
        {
            return double.NaN;
        }

        return x == -1 ? HalfPi.High * 2 : AtanOf(Precise.Sqrt((1 - (Precise)x) / (1 + (Precise)x))).High * 2;
    }

    internal static Precise SinBySeries(double x) => double.IsFinite(x) ? SinOfQuarter(Reduce(x, out var quarter), quarter) : double.NaN;

    internal static Precise CosBySeries(double x) => double.IsFinite(x) ? SinOfQuarter(Reduce(x, out var quarter), quarter + 1) : double.NaN;

    internal static double AsinBySeries(double x)
    {
        if (!(Math.Abs(x) <= 1))
        {
            return double.NaN;
        }

        var cosine = Precise.Sqrt((1 - (Precise)x) * (1 + (Precise)x));
        return x == 0 ? x : Math.Abs(x) == 1 ? Math.CopySign(HalfPi.High, x) : AtanOf(x / cosine).High;
    }

    private static bool IsRegular(double x) => x > 0 && double.IsFinite(x);

    private static double LogOfSpecial(double x) => x == 0 ? double.NegativeInfinity : x > 0 ? x : double.NaN;

    private static bool IsOdd(double whole) => Math.Abs(whole % 2) == 1;

    /// <summary>The cases of zeros, infinities and "not a number", as the C standard has them.</summary>
    private static double PowOfSpecial(double x, double y)
    {
        if (double.IsNaN(x) || double.IsNaN(y))
        {
            return double.NaN;
        }

        if (double.IsInfinity(y))
        {
            return Math.Abs(x) == 1 ? 1 : Math.Abs(x) > 1 == y > 0 ? double.PositiveInfinity : 0;
        }

        var magnitude = x == 0 == y > 0 ? 0 : double.PositiveInfinity;
        return double.IsNegative(x) && Math.Floor(y) == y && IsOdd(y) ? -magnitude : magnitude;
    }

    /// <summary>Most powers in scripts are small whole numbers, and multiplication has them exactly.</summary>
    private static bool TryPowExactly(double x, double y, out double power)
    {
        power = 1;
        if (y is < 0 or > 64 || Math.Floor(x) != x)
        {
            return false;
        }

        for (; y > 0 && Math.Abs(power) <= 1L << 53; y--)
        {
            power *= x;
        }

        return Math.Abs(power) <= 1L << 53;
    }

    /// <summary>A power of e, and the power of two that it must still be multiplied with.</summary>
    private static (Precise Value, int Exponent) ExpOf(Precise x)
    {
        // x = exponent * ln 2 + rest. The rest is divided by 2^8 for the series, and its power squared eight times.
        var exponent = Math.Round(x.High / Ln2.High);
        var rest = (x - (Ln2 * exponent)).Scale(1.0 / 256);
        Precise sum = 0;
        for (var i = 10; i > 0; i--)
        {
            sum = (sum + InverseFactorials[i]) * rest;
        }

        // The sum lacks the 1, which would cost it the lowest bits.
        for (var i = 0; i < 8; i++)
        {
            sum = sum.Scale(2) + (sum * sum);
        }

        return (sum + 1, (int)exponent);
    }

    private static double ToDouble((Precise Value, int Exponent) power) => Math.ScaleB(power.Value.High, power.Exponent);

    private static Precise LogOf(double x)
    {
        var exponent = Math.ILogB(x);
        var mantissa = Math.ScaleB(x, -exponent);
        if (mantissa > 1.4142135623730951)
        {
            mantissa /= 2;
            exponent++;
        }

        return (Ln2 * exponent) + LogNearOne(mantissa);
    }

    /// <summary>2 * (s + s^3/3 + s^5/5 ...) with s = (x - 1) / (x + 1)</summary>
    private static Precise LogNearOne(double x)
    {
        var s = ((Precise)x - 1) / ((Precise)x + 1);
        return (s * OddFractions(s * s)).Scale(2);
    }

    /// <summary>1 + x/3 + x^2/5 ...</summary>
    private static Precise OddFractions(Precise x)
    {
        Precise sum = 0;
        for (var i = SeriesTerms - 1; i >= 0; i--)
        {
            sum = (sum * x) + InverseOdds[i];
        }

        return sum;
    }

    /// <summary>x - quarter * pi/2, between -pi/4 and pi/4.</summary>
    private static Precise Reduce(double x, out int quarter)
    {
        quarter = 0;
        if (Math.Abs(x) < 0.78)
        {
            return x;
        }

        var exponent = Math.ILogB(x) - 52;
        var turns = (BigInteger)(long)Math.ScaleB(x, -exponent) * TwoByPi;
        var fractionBits = TwoByPiBits - exponent;
        var whole = (turns + (BigInteger.One << (fractionBits - 1))) >> fractionBits;
        quarter = (int)(whole & 3);
        return ToPrecise(turns - (whole << fractionBits), -fractionBits) * HalfPi;
    }

    private static Precise SinOfQuarter(Precise rest, int quarter)
    {
        var value = (quarter & 1) == 0 ? OddSeries(rest, sign: -1) : EvenSeries(rest, sign: -1);
        return (quarter & 2) == 0 ? value : -value;
    }

    /// <summary>x + sign * x^3/3! + x^5/5! ...: the sine for -1, its hyperbolic sister for 1.</summary>
    private static Precise OddSeries(Precise x, int sign)
    {
        // A zero keeps its sign.
        return x.High == 0 ? x : x * FactorialSeries((x * x).Scale(sign), first: 1);
    }

    private static Precise EvenSeries(Precise x, int sign) => FactorialSeries((x * x).Scale(sign), first: 0);

    private static Precise FactorialSeries(Precise square, int first)
    {
        Precise sum = 0;
        for (var i = SeriesTerms - 2 + first; i >= first; i -= 2)
        {
            sum = (sum * square) + InverseFactorials[i];
        }

        return sum;
    }

    /// <summary>e^x + sign * e^-x</summary>
    private static Precise HyperbolicOf(double x, int sign)
    {
        var (value, exponent) = ExpOf(x);
        var power = value.Scale(Math.ScaleB(1, exponent));
        return power + ((Precise)1 / power).Scale(sign);
    }

    private static Precise AtanOf(Precise x)
    {
        if (Math.Abs(x.High) > 1)
        {
            var rest = double.IsInfinity(x.High) ? 0 : AtanOf(1 / x);
            return (x.High > 0 ? HalfPi : -HalfPi) - rest;
        }

        // Each step halves the angle, so that the series ends soon.
        const int Halvings = 3;
        for (var i = 0; i < Halvings; i++)
        {
            x /= 1 + Precise.Sqrt(1 + (x * x));
        }

        return (x * OddFractions(-(x * x))).Scale(1 << Halvings);
    }

    private static Precise[] MakeInverseFactorials()
    {
        var inverse = new Precise[SeriesTerms];
        inverse[0] = 1;
        for (var i = 1; i < SeriesTerms; i++)
        {
            inverse[i] = inverse[i - 1] / i;
        }

        return inverse;
    }

    /// <summary>pi * 2^bits, by Machin's formula: pi/4 = 4 atan(1/5) - atan(1/239).</summary>
    private static BigInteger ComputePi(int bits)
    {
        const int Guard = 32;
        return (4 * ((4 * InverseAtan(5, bits + Guard)) - InverseAtan(239, bits + Guard))) >> Guard;
    }

    /// <summary>atan(1/x) * 2^bits</summary>
    private static BigInteger InverseAtan(int x, int bits)
    {
        var power = (BigInteger.One << bits) / x;
        var sum = power;
        for (var i = 3; !power.IsZero; i += 2)
        {
            power /= -x * x;
            sum += power / i;
        }

        return sum;
    }

    /// <summary>value * 2^exponent</summary>
    private static Precise ToPrecise(BigInteger value, int exponent)
    {
        // 120 bits are enough. Each part of 40 bits is exact as a double.
        const int PartBits = 40;
        const double PartScale = 1L << PartBits;
        var surplus = Math.Max(0, (int)value.GetBitLength() - (3 * PartBits));
        value >>= surplus;
        var mask = (BigInteger.One << PartBits) - 1;
        var upper = ((Precise)(double)(value >> (2 * PartBits)) * PartScale) + (double)((value >> PartBits) & mask);
        return ((upper * PartScale) + (double)(value & mask)).Scale(Math.ScaleB(1, exponent + surplus));
    }
}
