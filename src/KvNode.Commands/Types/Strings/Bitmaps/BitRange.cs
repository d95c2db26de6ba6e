using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings.Bitmaps;

/// <summary>Bits of a string, numbered from 0: the highest bit of the first byte. Both ends belong to a range.</summary>
internal readonly record struct BitRange(long First, long Last)
{
    public bool IsEmpty => First > Last;

    /// <summary>Of the byte that has the first bit.</summary>
    public int Offset => (int)(First >> 3);

    /// <summary>So many bytes have bits of the range.</summary>
    public int Bytes => IsEmpty ? 0 : (int)(Last >> 3) - Offset + 1;

    /// <summary>A range as clients write it, of a string of so many bytes.</summary>
    public static BitRange Of(long start, long end, bool isInBits, int length)
    {
        if (!ByteRange.TryFit(ref start, ref end, isInBits ? length * 8L : length))
        {
            return new BitRange(0, -1);
        }

        return isInBits ? new BitRange(start, end) : new BitRange(start * 8, (end * 8) + 7);
    }

    /// <summary>A bit within its byte.</summary>
    public static int MaskOf(long bit) => 0x80 >> (int)(bit & 7);

    /// <summary>How many bits of the range are 1.</summary>
    public long Count(StringValue text)
    {
        if (IsEmpty)
        {
            return 0;
        }

        var before = text.At(Offset) & ~(0xFF >> (int)(First & 7)) & 0xFF;
        var behind = text.At((int)(Last >> 3)) & (0xFF >> (int)(Last & 7) >> 1);
        var count = -(long)(BitOperations.PopCount((uint)before) + BitOperations.PopCount((uint)behind));
        using var parts = text.Walk(Offset, Bytes);
        while (parts.MoveNext())
        {
            count += Count(parts.Bytes);
        }

        return count;
    }

    /// <summary>The first bit of the range that is 1, or 0; -1 for none.</summary>
    public long Find(StringValue text, bool isSet)
    {
        if (IsEmpty)
        {
            return -1;
        }

        // Bytes that hold no such bit.
        var skipped = (byte)(isSet ? 0 : 0xFF);
        var at = Offset;
        var wanted = (text.At(at) ^ skipped) & (0xFF >> (int)(First & 7));
        if (wanted == 0)
        {
            at = IndexOfOther(text, at + 1, Bytes - 1, skipped);
            if (at < 0)
            {
                return -1;
            }

            wanted = text.At(at) ^ skipped;
        }

        var found = ((long)at * 8) + BitOperations.LeadingZeroCount((uint)wanted) - 24;
        return found <= Last ? found : -1;
    }

    /// <summary>The method of Harley and Seal: adders keep a count for each bit of a vector, so only the carries of eight vectors need counting.</summary>
    private static long Count(ReadOnlySpan<byte> bytes)
    {
        const int BlockBytes = 8 * 16;
        const int PageBytes = 4096;
        Vector128<ulong> ones = default, twos = default, fours = default;
        var eights = 0L;
        for (; bytes.Length >= BlockBytes; bytes = bytes[BlockBytes..])
        {
            // The next chunk mostly has the next page, and the processor does not fetch beyond a page by itself.
            CacheLine.Prefetch(bytes[..BlockBytes], ahead: PageBytes);
            var block = MemoryMarshal.Cast<byte, Vector128<ulong>>(bytes[..BlockBytes]);
            var front = Add(ref twos, Add(ref ones, block[0], block[1]), Add(ref ones, block[2], block[3]));
            var back = Add(ref twos, Add(ref ones, block[4], block[5]), Add(ref ones, block[6], block[7]));
            eights += Count(Add(ref fours, front, back));
        }

        var count = (8 * eights) + (4 * Count(fours)) + (2 * Count(twos)) + Count(ones);
        var words = MemoryMarshal.Cast<byte, ulong>(bytes);
        foreach (var word in words)
        {
            count += BitOperations.PopCount(word);
        }

        foreach (var single in bytes[(words.Length * sizeof(ulong))..])
        {
            count += BitOperations.PopCount(single);
        }

        return count;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Count(Vector128<ulong> bits) => BitOperations.PopCount(bits[0]) + BitOperations.PopCount(bits[1]);

    /// <summary>Adds two bits to each bit of a sum.</summary>
    /// <returns>The carries.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<ulong> Add(ref Vector128<ulong> sum, Vector128<ulong> left, Vector128<ulong> right)
    {
        var odd = left ^ right;
        var carries = (left & right) | (odd & sum);
        sum ^= odd;
        return carries;
    }

    /// <summary>The offset of the first byte in a range that has another value; -1 for none.</summary>
    private static int IndexOfOther(StringValue text, int offset, int count, byte skipped)
    {
        // The zeros in a gap between two parts count too.
        var next = offset;
        using var parts = text.Walk(offset, count);
        while (parts.MoveNext() && (skipped == 0 || parts.Offset == next))
        {
            if (parts.Bytes.IndexOfAnyExcept(skipped) is >= 0 and var index)
            {
                return parts.Offset + index;
            }

            next = parts.Offset + parts.Bytes.Length;
        }

        return skipped != 0 && next < offset + count ? next : -1;
    }
}
