using System.Numerics;

namespace KvNode.Storage;

/// <summary>Sorts many numbers without comparisons, by the bits in which they differ.</summary>
/// <remarks>Keys are mostly text, in which few bits of a byte vary. A decimal digit has four, so a million numbered keys need three passes.</remarks>
internal static class RadixSort
{
    // A word of the sort is a digest of the number, and below it the number's position.
    private const int PositionBits = 32;
    private const int DigestBitsMax = 32;

    // The counters of one pass fit into the first cache.
    private const int PassBitsMax = 11;

    /// <summary>Replaces each number by a digest, and sorts both spans by it. A lower digest means a lower number. Equal digests may stand for
    /// different numbers, but these share at least their first four bytes.</summary>
    /// <param name="spare">Scratch of the same length.</param>
    public static void SortRoughly(Span<ulong> numbers, Span<nint> values, Span<ulong> spare)
    {
        var bits = Digest(numbers);
        var passes = (bits + PassBitsMax - 1) / PassBitsMax;
        var source = numbers;
        var target = spare;
        for (var pass = 0; pass < passes; pass++)
        {
            var passBits = (bits + passes - 1) / passes;
            Distribute(source, target, PositionBits + (pass * passBits), passBits);
            var sorted = target;
            target = source;
            source = sorted;
        }

        for (var i = 0; i < values.Length; i++)
        {
            var word = source[i];
            (numbers[i], spare[i]) = (word >> PositionBits, (ulong)values[(int)(uint)word]);
        }

        for (var i = 0; i < values.Length; i++)
        {
            values[i] = (nint)spare[i];
        }
    }

    /// <summary>Turns each number into a word of the sort. Of each byte it keeps the bits from the highest one that varies.</summary>
    /// <returns>The length of the digests in bits.</returns>
    private static int Digest(Span<ulong> numbers)
    {
        var varying = 0UL;
        foreach (var number in numbers)
        {
            varying |= number ^ numbers[0];
        }

        Span<Field> fields = stackalloc Field[sizeof(ulong)];
        var (count, bits) = (0, 0);
        for (var shift = 56; shift >= 0; shift -= 8)
        {
            var width = 32 - BitOperations.LeadingZeroCount((uint)(byte)(varying >> shift));
            if (bits + width > DigestBitsMax)
            {
                break;
            }

            if (width > 0)
            {
                fields[count++] = new Field(shift, width, (1U << width) - 1);
                bits += width;
            }
        }

        fields = fields[..count];
        for (var i = 0; i < numbers.Length; i++)
        {
            var (number, digest) = (numbers[i], 0UL);
            foreach (ref readonly var field in fields)
            {
                digest = (digest << field.Width) | ((number >> field.Shift) & field.Mask);
            }

            numbers[i] = (digest << PositionBits) | (uint)i;
        }

        return bits;
    }

    /// <summary>One stable pass, by so many bits from a position on.</summary>
    private static void Distribute(ReadOnlySpan<ulong> source, Span<ulong> target, int shift, int bits)
    {
        Span<int> starts = stackalloc int[1 << bits];
        starts.Clear();
        var mask = starts.Length - 1;
        foreach (var word in source)
        {
            starts[(int)(word >> shift) & mask]++;
        }

        var total = 0;
        foreach (ref var start in starts)
        {
            (start, total) = (total, total + start);
        }

        foreach (var word in source)
        {
            target[starts[(int)(word >> shift) & mask]++] = word;
        }
    }

    private readonly record struct Field(int Shift, int Width, uint Mask);
}
