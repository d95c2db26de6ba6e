using System.Runtime.InteropServices;

namespace KvNode.Commands.Stats;

/// <summary>A count-min sketch of how often keys are used, as in TinyLFU. It also remembers keys that were evicted.</summary>
/// <remarks>A key has one counter of 4 bits in each of four neighboring words, and the least one holds. A counter is exact up to 8. Each further
/// level stands for four times as many uses. The number of words is a power of two.</remarks>
internal static class FrequencySketch
{
    private const int Rows = 4;
    private const int ExactMax = 8;
    private const int LevelMax = 15;

    /// <summary>A level beyond <see cref="ExactMax"/> is worth so many halvings.</summary>
    private const int HalvingsOfLevel = 2;

    public static long UsesOf(ulong[] words, ulong hash) => UsesAt(LevelOf(RowsOf(words, hash), hash));

    /// <summary>Raises only the key's least counters, which keeps the errors of other keys small.</summary>
    public static void Add(ulong[] words, ulong hash)
    {
        var rows = RowsOf(words, hash);
        var level = LevelOf(rows, hash);
        if (level == LevelMax || (level >= ExactMax && Random.Shared.NextInt64(UsesAt(level + 1) - UsesAt(level)) != 0))
        {
            return;
        }

        for (var row = 0; row < Rows; row++)
        {
            // One read of the word: after a race, the sum must not carry into the next counter.
            var (word, shift) = (rows[row], ShiftOf(hash, row));
            if ((int)((word >> shift) & LevelMax) == level)
            {
                rows[row] = word + (1UL << shift);
            }
        }
    }

    /// <param name="round">The number of earlier calls.</param>
    public static void Halve(ulong[] words, int round)
    {
        Span<byte> halves = stackalloc byte[byte.MaxValue + 1];
        for (var pair = 0; pair < halves.Length; pair++)
        {
            halves[pair] = (byte)((Half(pair >> 4) << 4) | Half(pair & LevelMax));
        }

        foreach (ref var pair in MemoryMarshal.AsBytes(words.AsSpan()))
        {
            pair = halves[pair];
        }

        int Half(int level) => level <= ExactMax ? level / 2 : level - (round % HalvingsOfLevel == 0 ? 0 : 1);
    }

    private static long UsesAt(int level) => level <= ExactMax ? level : (long)ExactMax << (HalvingsOfLevel * (level - ExactMax));

    private static int LevelOf(ReadOnlySpan<ulong> rows, ulong hash)
    {
        var least = LevelMax;
        for (var row = 0; row < Rows; row++)
        {
            least = Math.Min(least, (int)(rows[row] >> ShiftOf(hash, row)) & LevelMax);
        }

        return least;
    }

    // The hash's highest 16 bits choose the counters, and its lowest ones the words.
    private static int ShiftOf(ulong hash, int row) => ((int)(hash >> (48 + (4 * row))) & 15) * 4;

    private static Span<ulong> RowsOf(ulong[] words, ulong hash) => words.AsSpan((int)hash & (words.Length - Rows), Rows);
}
