using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Strings;

/// <summary>A piece of the subsequence that stands in both strings without a gap: where it begins in each, and its length.</summary>
internal readonly record struct CommonRange(int First, int Second, int Length);

/// <summary>The longest common subsequence of two strings; of several that are equally long, the one that Redis finds.</summary>
/// <remarks>Time is the product of the lengths. It keeps one bit for each pair of positions, where Redis keeps four bytes.</remarks>
internal static class LongestCommonSubsequence
{
    /// <summary>The length alone, which needs no memory to speak of.</summary>
    public static int Length(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) =>
        first.Length < second.Length ? Fill(first: second, second: first, default) : Fill(first, second, default);

    /// <summary>The pieces of the subsequence, from the last to the first.</summary>
    public static List<CommonRange> Find(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        var words = (int)((((long)first.Length * second.Length) + 63) / 64);
        var goesUp = BufferPool.Rent<ulong>(words);
        goesUp.AsSpan(0, words).Clear();
        _ = Fill(first, second, goesUp);
        var ranges = new List<CommonRange>();
        var (i, j, length) = (first.Length, second.Length, 0);
        while (i > 0 && j > 0)
        {
            if (first[i - 1] == second[j - 1])
            {
                i--;
                j--;
                length++;
                continue;
            }

            Add(ranges, i, j, ref length);
            var cell = ((long)(i - 1) * second.Length) + j - 1;
            if ((goesUp[cell >> 6] >> (int)(cell & 63) & 1) != 0)
            {
                i--;
            }
            else
            {
                j--;
            }
        }

        Add(ranges, i, j, ref length);
        BufferPool.Return(goesUp);
        return ranges;
    }

    private static void Add(List<CommonRange> ranges, int first, int second, ref int length)
    {
        if (length > 0)
        {
            ranges.Add(new CommonRange(first, second, length));
            length = 0;
        }
    }

    /// <summary>Computes the lengths for all beginnings of both strings, row by row.</summary>
    /// <param name="goesUp">Gets a bit for each pair of positions where leaving out the first string's byte keeps more than leaving out
    /// the second's. Empty: nobody asks.</param>
    private static int Fill(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second, Span<ulong> goesUp)
    {
        ReadQuota.Report(ReadMemory.Scratch, (sizeof(int) + 1L) * second.Length);
        var row = BufferPool.Rent<int>(second.Length + 1);
        row.AsSpan(0, second.Length + 1).Clear();
        for (var i = 0; i < first.Length; i++)
        {
            FillRow(row.AsSpan(1, second.Length), first[i], second, goesUp, cell: (long)i * second.Length);
        }

        var length = row[second.Length];
        BufferPool.Return(row);
        return length;
    }

    /// <summary>Turns the lengths of one row into those of the next.</summary>
    /// <param name="added">The byte of the first string that the next row has more.</param>
    /// <param name="cell">The place of the row's first bit in <paramref name="goesUp"/>.</param>
    private static void FillRow(Span<int> row, byte added, ReadOnlySpan<byte> second, Span<ulong> goesUp, long cell)
    {
        var (diagonal, left) = (0, 0);
        for (var j = 0; j < row.Length;)
        {
            var word = (int)((cell + j) >> 6);
            var bits = 0UL;
            for (var bit = (int)((cell + j) & 63); bit < 64 && j < row.Length; bit++, j++)
            {
                // The lengths above and to the left exceed the diagonal one by 0 or 1. A branch on them would often be mispredicted.
                var up = row[j];
                bits |= (ulong)((left - up) >>> 31) << bit;
                left = diagonal + ((up - diagonal) | (left - diagonal) | (added == second[j] ? 1 : 0));
                diagonal = up;
                row[j] = left;
            }

            if (!goesUp.IsEmpty)
            {
                goesUp[word] |= bits;
            }
        }
    }
}
