using System.Numerics;
using System.Runtime.InteropServices;

namespace KvNode.Commands.Types.Strings.Bitmaps;

/// <summary>Bits of a string, numbered from 0: the highest bit of the first byte. Both ends belong to a range.</summary>
internal readonly record struct BitRange(long First, long Last)
{
    public bool IsEmpty => First > Last;

    /// <summary>A range as clients write it, of a string of so many bytes.</summary>
    public static BitRange Of(long start, long end, bool isInBits, int length)
    {
        if (!ByteRange.TryFit(ref start, ref end, isInBits ? length * 8L : length))
        {
            return new BitRange(0, -1);
        }

        return isInBits ? new BitRange(start, end) : new BitRange(start * 8, (end * 8) + 7);
    }

    public static bool Get(ReadOnlySpan<byte> text, long bit) =>
        bit >> 3 < text.Length && ((text[(int)(bit >> 3)] >> (int)(7 - (bit & 7))) & 1) != 0;

    /// <summary>How many bits of the range are 1.</summary>
    public long Count(ReadOnlySpan<byte> text)
    {
        if (IsEmpty)
        {
            return 0;
        }

        var bytes = text[(int)(First >> 3)..((int)(Last >> 3) + 1)];
        var before = bytes[0] & ~(0xFF >> (int)(First & 7)) & 0xFF;
        var behind = bytes[^1] & (0xFF >> (int)(Last & 7) >> 1);
        var count = -(long)(BitOperations.PopCount((uint)before) + BitOperations.PopCount((uint)behind));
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

    /// <summary>The first bit of the range that is 1, or 0; -1 for none.</summary>
    public long Find(ReadOnlySpan<byte> text, bool isSet)
    {
        if (IsEmpty)
        {
            return -1;
        }

        // Bytes that hold no such bit.
        var skipped = (byte)(isSet ? 0 : 0xFF);
        var at = (int)(First >> 3);
        var wanted = (text[at] ^ skipped) & (0xFF >> (int)(First & 7));
        if (wanted == 0)
        {
            var next = text[(at + 1)..((int)(Last >> 3) + 1)].IndexOfAnyExcept(skipped);
            if (next < 0)
            {
                return -1;
            }

            at += 1 + next;
            wanted = text[at] ^ skipped;
        }

        var found = ((long)at * 8) + BitOperations.LeadingZeroCount((uint)wanted) - 24;
        return found <= Last ? found : -1;
    }
}
