namespace KvNode.Commands.Types.Strings;

/// <summary>Ranges as clients write them: both ends belong to it, and a negative end counts from the end of the string.</summary>
internal static class ByteRange
{
    /// <summary>The end is before the start, both from the end of the string. GETRANGE and BITCOUNT find nothing there; BITPOS looks at
    /// the first byte if both are before the beginning.</summary>
    public static bool IsBackward(long start, long end) => start < 0 && end < 0 && start > end;

    /// <summary>Turns both ends into positions of a string of that length. False when nothing is between them.</summary>
    public static bool TryFit(ref long start, ref long end, long length)
    {
        // A position before the beginning counts as the first one, for both ends.
        start = Math.Max(start < 0 ? start + length : start, 0);
        end = Math.Min(Math.Max(end < 0 ? end + length : end, 0), length - 1);
        return start <= end;
    }
}
