using System.Numerics;
using System.Runtime.InteropServices;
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

    private static long Count(ReadOnlySpan<byte> bytes)
    {
        var count = 0L;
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
