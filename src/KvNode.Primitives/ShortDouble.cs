using System.Buffers.Text;
using System.Numerics;

namespace KvNode;

/// <summary>Writes a double as Redis does since 7.2: a short text that reads back as the same number.</summary>
/// <remarks>PERSISTED, because scripts store these texts. The digits are those of Loitsch's Grisu2, as in Redis. For a few numbers in a thousand
/// they are not the shortest or the nearest ones, so .NET's own formatting cannot replace this.</remarks>
public static class ShortDouble
{
    /// <summary>Room for any text.</summary>
    public const int BytesMax = 32;

    private const int FractionBits = 52;
    private const int ExponentBias = 1075;

    // Whole numbers up to 2^62 show all their digits.
    private const double WholeMax = 1L << 62;

    private const int FirstPower = -348;
    private const int PowerStep = 8;

    // A scaled number has so many bits behind its binary point.
    private const int PointMin = 32;
    private const int PointMax = 60;

    /// <summary>The highest 64 bits of 10^-348, 10^-340 and so on, rounded.</summary>
    private static ReadOnlySpan<ulong> Powers =>
    [
        0xFA8FD5A0081C0288, 0xBAAEE17FA23EBF76, 0x8B16FB203055AC76, 0xCF42894A5DCE35EA, 0x9A6BB0AA55653B2D, 0xE61ACF033D1A45DF, 0xAB70FE17C79AC6CA,
        0xFF77B1FCBEBCDC4F, 0xBE5691EF416BD60C, 0x8DD01FAD907FFC3C, 0xD3515C2831559A83, 0x9D71AC8FADA6C9B5, 0xEA9C227723EE8BCB, 0xAECC49914078536D,
        0x823C12795DB6CE57, 0xC21094364DFB5637, 0x9096EA6F3848984F, 0xD77485CB25823AC7, 0xA086CFCD97BF97F4, 0xEF340A98172AACE5, 0xB23867FB2A35B28E,
        0x84C8D4DFD2C63F3B, 0xC5DD44271AD3CDBA, 0x936B9FCEBB25C996, 0xDBAC6C247D62A584, 0xA3AB66580D5FDAF6, 0xF3E2F893DEC3F126, 0xB5B5ADA8AAFF80B8,
        0x87625F056C7C4A8B, 0xC9BCFF6034C13053, 0x964E858C91BA2655, 0xDFF9772470297EBD, 0xA6DFBD9FB8E5B88F, 0xF8A95FCF88747D94, 0xB94470938FA89BCF,
        0x8A08F0F8BF0F156B, 0xCDB02555653131B6, 0x993FE2C6D07B7FAC, 0xE45C10C42A2B3B06, 0xAA242499697392D3, 0xFD87B5F28300CA0E, 0xBCE5086492111AEB,
        0x8CBCCC096F5088CC, 0xD1B71758E219652C, 0x9C40000000000000, 0xE8D4A51000000000, 0xAD78EBC5AC620000, 0x813F3978F8940984, 0xC097CE7BC90715B3,
        0x8F7E32CE7BEA5C70, 0xD5D238A4ABE98068, 0x9F4F2726179A2245, 0xED63A231D4C4FB27, 0xB0DE65388CC8ADA8, 0x83C7088E1AAB65DB, 0xC45D1DF942711D9A,
        0x924D692CA61BE758, 0xDA01EE641A708DEA, 0xA26DA3999AEF774A, 0xF209787BB47D6B85, 0xB454E4A179DD1877, 0x865B86925B9BC5C2, 0xC83553C5C8965D3D,
        0x952AB45CFA97A0B3, 0xDE469FBD99A05FE3, 0xA59BC234DB398C25, 0xF6C69A72A3989F5C, 0xB7DCBF5354E9BECE, 0x88FCF317F22241E2, 0xCC20CE9BD35C78A5,
        0x98165AF37B2153DF, 0xE2A0B5DC971F303A, 0xA8D9D1535CE3B396, 0xFB9B7CD9A4A7443C, 0xBB764C4CA7A44410, 0x8BAB8EEFB6409C1A, 0xD01FEF10A657842C,
        0x9B10A4E5E9913129, 0xE7109BFBA19C0C9D, 0xAC2820D9623BF429, 0x80444B5E7AA7CF85, 0xBF21E44003ACDD2D, 0x8E679C2F5E44FF8F, 0xD433179D9C8CB841,
        0x9E19DB92B4E31BA9, 0xEB96BF6EBADF77D9, 0xAF87023B9BF0EE6B,
    ];

    private static ReadOnlySpan<uint> Tens => [1, 10, 100, 1000, 10_000, 100_000, 1_000_000, 10_000_000, 100_000_000, 1_000_000_000];

    /// <summary>A minus zero is <c>0</c>.</summary>
    /// <returns>The length of the text.</returns>
    public static int Write(double value, Span<byte> target)
    {
        var whole = double.ConvertToIntegerNative<long>(value);
        if (Math.Abs(value) <= WholeMax && value == whole)
        {
            _ = Utf8Formatter.TryFormat(whole, target, out var length);
            return length;
        }

        if (!double.IsFinite(value))
        {
            return NumberFormatter.WriteNotFinite(value, target);
        }

        var sign = value < 0 ? 1 : 0;
        target[0] = (byte)'-';
        var digits = FindDigits(Math.Abs(value), out var exponent);
        return sign + Arrange(digits, exponent, target[sign..]);
    }

    /// <summary>The number is near the result times 10^<paramref name="exponent"/>.</summary>
    private static ulong FindDigits(double magnitude, out int exponent)
    {
        const ulong Hidden = 1UL << FractionBits;
        var bits = BitConverter.DoubleToUInt64Bits(magnitude);
        var biased = (int)(bits >> FractionBits);
        var fraction = biased == 0 ? bits : (bits & (Hidden - 1)) | Hidden;

        // The bounds lie halfway to the neighbors. Below a power of two the neighbor is nearer.
        var shift = BitOperations.LeadingZeroCount(fraction);
        var (middle, half) = (fraction << shift, 1UL << (shift - 1));
        var (lower, upper) = (middle - (fraction == Hidden ? half / 2 : half), middle + half);

        var index = ChoosePower(Math.Max(biased, 1) - ExponentBias - shift, out var point);
        var power = Powers[index];
        exponent = -(FirstPower + (index * PowerStep));

        // Each product may be wrong by one, so the bounds move inward.
        var top = Scale(upper, power) - 1;
        return Shorten(top, top - (Scale(lower, power) + 1), top - Scale(middle, power), point, ref exponent);
    }

    /// <summary>Two powers may fit, and they can give other digits. So the search begins where Redis's does.</summary>
    private static int ChoosePower(int binaryExponent, out int point)
    {
        const double LogOfTwo = 0.30102999566398114;
        var index = ((int)(-(binaryExponent + Powers.Length) * LogOfTwo) - FirstPower) / PowerStep;
        while (true)
        {
            // The factor is the binary logarithm of 10, times 2^19.
            point = -(binaryExponent + (((FirstPower + (index * PowerStep)) * 1_741_647) >> 19) + 1);
            if (point is >= PointMin and <= PointMax)
            {
                return index;
            }

            index += point > PointMax ? 1 : -1;
        }
    }

    private static ulong Scale(ulong number, ulong power) => Math.BigMul(number, power, out var low) + (low >> 63);

    /// <summary>Takes digits of the upper bound until the rest is within the width of the interval.</summary>
    /// <param name="distance">From the upper bound down to the number.</param>
    private static ulong Shorten(ulong top, ulong width, ulong distance, int point, ref int exponent)
    {
        var one = 1UL << point;
        var (digits, rest) = (top >> point, top & (one - 1));
        if (rest <= width)
        {
            var (whole, dropped) = ((uint)digits, Tens.Length - 1);
            while (((ulong)(whole % Tens[dropped]) << point) + rest > width)
            {
                dropped--;
            }

            exponent += dropped;
            return Approach(whole / Tens[dropped], ((ulong)(whole % Tens[dropped]) << point) + rest, (ulong)Tens[dropped] << point, width, distance);
        }

        do
        {
            (rest, width, distance) = (rest * 10, width * 10, distance * 10);
            digits = (digits * 10) + (rest >> point);
            rest &= one - 1;
            exponent--;
        }
        while (rest >= width);

        return Approach(digits, rest, one, width, distance);
    }

    /// <summary>Lowers the last digit while that stays within the interval and comes nearer to the number.</summary>
    private static ulong Approach(ulong digits, ulong rest, ulong unit, ulong width, ulong distance)
    {
        for (; rest < distance && width - rest >= unit && (rest + unit < distance || distance - rest > rest + unit - distance); rest += unit)
        {
            digits--;
        }

        return digits;
    }

    private static int Arrange(ulong number, int exponent, Span<byte> target)
    {
        const int ZerosMax = 7;
        const int DecimalsMax = 6;
        const int PlainMagnitudeMax = 3;
        Span<byte> digits = stackalloc byte[20];
        _ = Utf8Formatter.TryFormat(number, digits, out var count);
        var first = exponent + count - 1;
        return (exponent >= 0 ? exponent <= ZerosMax : exponent >= -DecimalsMax || Math.Abs(first) <= PlainMagnitudeMax)
            ? NumberFormatter.WriteFixed(digits[..count], first, target)
            : NumberFormatter.WriteScientific(digits[..count], first, target, exponentDigits: 1);
    }
}
