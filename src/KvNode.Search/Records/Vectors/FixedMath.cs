using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace KvNode.Search.Records.Vectors;

/// <summary>Arithmetic whose results are PERSISTED. It has four lanes, a fixed order and no FMA, so all CPUs get the same bits.</summary>
/// <remarks>The length of each span is a multiple of 32.</remarks>
internal static class FixedMath
{
    /// <summary>More than a length can lose when its squares underflow.</summary>
    public const float LengthMin = 1e-18f;

    // The sum of this and a small number has that number, rounded, in its lowest bits.
    private const float RoundingBias = 3 << 22;

    public static Span<Vector128<float>> Fours(Span<float> vector) => MemoryMarshal.Cast<float, Vector128<float>>(vector);

    public static ReadOnlySpan<Vector128<float>> Fours(ReadOnlySpan<float> vector) => MemoryMarshal.Cast<float, Vector128<float>>(vector);

    public static float Sum(Vector128<float> lanes) => lanes[0] + lanes[1] + lanes[2] + lanes[3];

    public static float LengthOf(float squares) => MathF.Sqrt(squares) + LengthMin;

    /// <summary>For numbers within ±2^22.</summary>
    public static Vector128<int> Round(Vector128<float> lanes) => (lanes + Vector128.Create(RoundingBias)).AsInt32() - Vector128.Create(RoundingBias).AsInt32();

    public static float Dot(ReadOnlySpan<float> left, ReadOnlySpan<float> right)
    {
        var lefts = Fours(left);
        var rights = Fours(right);
        var even = Vector128<float>.Zero;
        var odd = Vector128<float>.Zero;
        for (var i = 0; i < lefts.Length; i += 2)
        {
            even += lefts[i] * rights[i];
            odd += lefts[i + 1] * rights[i + 1];
        }

        return Sum(even + odd);
    }

    /// <summary>The largest absolute value, and at least <see cref="LengthMin"/>.</summary>
    public static float PeakOf(ReadOnlySpan<float> vector)
    {
        var peak = Vector128.Create(LengthMin);
        foreach (var four in Fours(vector))
        {
            // CPUs differ only for NaN and the sign of zero.
            peak = Vector128.MaxNative(peak, Vector128.Abs(four));
        }

        return Math.Max(Math.Max(peak[0], peak[1]), Math.Max(peak[2], peak[3]));
    }

    public static void Scale(Span<float> vector, float factor)
    {
        foreach (ref var four in Fours(vector))
        {
            four *= factor;
        }
    }

    /// <summary>Stores <c>left + factor × right</c>.</summary>
    public static void AddScaled(ReadOnlySpan<float> left, float factor, ReadOnlySpan<float> right, Span<float> target)
    {
        var lefts = Fours(left);
        var rights = Fours(right);
        var targets = Fours(target);
        var factors = Vector128.Create(factor);
        for (var i = 0; i < targets.Length; i++)
        {
            targets[i] = lefts[i] + (rights[i] * factors);
        }
    }
}
