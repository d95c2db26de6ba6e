using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace KvNode.Search.Records.Vectors;

/// <summary>A fixed, pseudo-random rotation. It spreads any vector over all coordinates, so that each sign tells as much as the others.</summary>
/// <remarks>PERSISTED, with the rules of <see cref="FixedMath"/>.</remarks>
internal static class Rotation
{
    // For each coordinate. The first round takes the highest bit, and so on.
    private static readonly uint[] Flips = DrawFlips();

    /// <summary>Keeps lengths and angles. A round needs a power of two, so other lengths have rounds on two parts that overlap.</summary>
    public static void Apply(Span<float> vector)
    {
        var fours = FixedMath.Fours(vector);
        var part = 1 << BitOperations.Log2((uint)fours.Length);
        Mix(fours[..part], round: 0);
        Mix(fours[^part..], round: 1);
        if (part == fours.Length)
        {
            return;
        }

        // The overlap may be small, so the halves exchange their values too.
        var half = fours.Length / 2;
        for (var i = 0; i < half; i++)
        {
            Butterfly(ref fours[i], ref fours[half + i]);
        }

        FixedMath.Scale(vector, MathF.Sqrt(0.5f));
        Mix(fours[..part], round: 2);
        Mix(fours[^part..], round: 3);
    }

    /// <summary>Flips signs at random, and applies the Walsh-Hadamard transform.</summary>
    private static void Mix(Span<Vector128<float>> fours, int round)
    {
        var flips = MemoryMarshal.Cast<uint, Vector128<uint>>(Flips);
        var scale = Vector128.Create(1 / MathF.Sqrt(4 * fours.Length));
        for (var i = 0; i < fours.Length; i++)
        {
            var four = (fours[i] * scale) ^ ((flips[i] << round).AsSingle() & Vector128.Create(-0f));
            four = Vector128.Shuffle(four, Vector128.Create(1, 0, 3, 2)) + (four ^ Vector128.Create(0f, -0f, 0f, -0f));
            fours[i] = Vector128.Shuffle(four, Vector128.Create(2, 3, 0, 1)) + (four ^ Vector128.Create(0f, 0f, -0f, -0f));
        }

        TransformAcross(fours);
    }

    /// <summary>Completes a Walsh-Hadamard transform whose two levels within each four are done.</summary>
    public static void TransformAcross(Span<Vector128<float>> fours)
    {
        // Two levels at a time halve the loads and stores.
        var stride = 1;
        for (; 4 * stride <= fours.Length; stride *= 4)
        {
            for (var start = 0; start < fours.Length; start += 4 * stride)
            {
                for (var i = start; i < start + stride; i++)
                {
                    Butterfly(ref fours[i], ref fours[i + stride], ref fours[i + (2 * stride)], ref fours[i + (3 * stride)]);
                }
            }
        }

        for (var i = stride; i < fours.Length; i++)
        {
            Butterfly(ref fours[i - stride], ref fours[i]);
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Butterfly(ref Vector128<float> first, ref Vector128<float> second)
    {
        var difference = first - second;
        first += second;
        second = difference;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Butterfly(ref Vector128<float> first, ref Vector128<float> second, ref Vector128<float> third, ref Vector128<float> fourth)
    {
        var lowSum = first + second;
        var lowDifference = first - second;
        var highSum = third + fourth;
        var highDifference = third - fourth;
        first = lowSum + highSum;
        second = lowDifference + highDifference;
        third = lowSum - highSum;
        fourth = lowDifference - highDifference;
    }

    private static uint[] DrawFlips()
    {
        var random = new SeededRandom(1);
        var flips = new uint[SearchLimits.DimensionsMax];
        foreach (ref var flip in flips.AsSpan())
        {
            flip = (uint)random.Next();
        }

        return flips;
    }
}
