using System.Numerics;

namespace KvNode.Search.Records.Texts;

/// <summary>The documents of a segment whose words have changed since it was packed. Its blocks say nothing about these.</summary>
/// <remarks>PERSISTED: a bit for each document, the lowest first. A segment without marks has no record.</remarks>
internal readonly ref struct SegmentMarks(ReadOnlySpan<byte> bits)
{
    /// <summary>A segment has so many neighboring numbers.</summary>
    public const int Documents = 256;

    public const int Bytes = Documents / 8;

    private readonly ReadOnlySpan<byte> _bits = bits;

    public int Count
    {
        get
        {
            var count = 0;
            foreach (var some in _bits)
            {
                count += BitOperations.PopCount(some);
            }

            return count;
        }
    }

    public static void Set(Span<byte> bits, long number) => bits[(int)(number % Documents / 8)] |= (byte)(1 << (int)(number % 8));

    /// <returns>The first marked offset from this one on; <see cref="Documents"/> if there is none.</returns>
    public int FindFrom(int offset)
    {
        for (; offset < 8 * _bits.Length; offset++)
        {
            if ((_bits[offset / 8] & (1 << (offset % 8))) != 0)
            {
                return offset;
            }
        }

        return Documents;
    }
}
