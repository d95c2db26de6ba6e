namespace KvNode.Storage;

/// <summary>
/// The keys that a glob can match: their common literal start, and the smallest range that holds them all.
/// <see cref="KeyMatcher"/> has the grammar and decides on each key.
/// </summary>
/// <remarks>All members are pure, and only <see cref="PrefixOf"/> allocates; any thread.</remarks>
public static class KeyPattern
{
    /// <summary>All keys that match the pattern begin so.</summary>
    public static byte[] PrefixOf(ReadOnlySpan<byte> pattern)
    {
        var prefix = new byte[pattern.Length];
        var length = LiteralPrefix(pattern, prefix);
        Array.Resize(ref prefix, length);
        return prefix;
    }

    /// <summary>No wildcard: the pattern can match one key only, which <see cref="LiteralPrefix"/> gives.</summary>
    public static bool IsLiteral(ReadOnlySpan<byte> pattern)
    {
        for (var p = 0; p < pattern.Length; p++)
        {
            if (pattern[p] is (byte)'*' or (byte)'?' or (byte)'[')
            {
                return false;
            }

            if (pattern[p] == '\\')
            {
                p++;
            }
        }

        return true;
    }

    /// <summary>Nothing but stars, and at least one.</summary>
    public static bool MatchesAll(ReadOnlySpan<byte> pattern) => !pattern.IsEmpty && pattern.IndexOfAnyExcept((byte)'*') < 0;

    /// <summary>The bytes that every match begins with: the pattern up to its first wildcard, escapes resolved.</summary>
    /// <param name="buffer">At least as long as the pattern.</param>
    /// <returns>The length of the prefix in <paramref name="buffer"/>.</returns>
    public static int LiteralPrefix(ReadOnlySpan<byte> pattern, Span<byte> buffer) =>
        TakePrefix(pattern, buffer, out _);

    /// <summary>As <see cref="LiteralPrefix"/>.</summary>
    /// <param name="end">Position in the pattern after the prefix.</param>
    internal static int TakePrefix(ReadOnlySpan<byte> pattern, Span<byte> buffer, out int end)
    {
        var length = 0;
        end = 0;
        while (end < pattern.Length && pattern[end] is not ((byte)'*' or (byte)'?' or (byte)'['))
        {
            buffer[length++] = TakeLiteral(pattern, ref end);
        }

        return length;
    }

    /// <summary>How long a buffer <see cref="RangeOf"/> needs for this pattern.</summary>
    public static int RangeBytes(ReadOnlySpan<byte> pattern) => (2 * pattern.Length) + 1;

    /// <summary>
    /// The smallest range from one key to another that holds every key the pattern can match. Ascending; set the
    /// direction and narrow it (PIVOT) as you need. An end is missing where matches have none (<c>*</c>, and prefixes of
    /// FF bytes only).
    /// </summary>
    /// <remarks>
    /// Up to the first star each element stands for one byte between a least and a greatest. The least ones together
    /// are the first possible key. Without a star the greatest ones together are the last possible key, and the end is
    /// the key right behind it; with a star it is the first key that does not begin with the greatest ones.
    /// A class that matches nothing gives an empty range: the end is there and equals the start.
    /// </remarks>
    /// <param name="buffer">At least <see cref="RangeBytes"/> long; the range's bounds point into it.</param>
    public static KeyRange RangeOf(ReadOnlySpan<byte> pattern, Span<byte> buffer)
    {
        var least = buffer[..pattern.Length];
        var greatest = buffer[pattern.Length..];
        var length = 0;
        var p = 0;
        while (p < pattern.Length && pattern[p] != '*')
        {
            if (pattern[p] is (byte)'?' or (byte)'[')
            {
                if (!TryTakeBounds(pattern, ref p, out least[length], out greatest[length]))
                {
                    return new KeyRange { Start = least[..length], End = least[..length], HasEnd = true };
                }
            }
            else
            {
                least[length] = TakeLiteral(pattern, ref p);
                greatest[length] = least[length];
            }

            length++;
        }

        if (p == pattern.Length)
        {
            greatest[length] = 0;
            return new KeyRange { Start = least[..length], End = greatest[..(length + 1)], HasEnd = true };
        }

        var end = greatest[..length].LastIndexOfAnyExcept((byte)0xFF);
        if (end < 0)
        {
            return new KeyRange { Start = least[..length] };
        }

        greatest[end]++;
        return new KeyRange { Start = least[..length], End = greatest[..(end + 1)], HasEnd = true };
    }

    /// <summary>Takes a <c>?</c> or a class, and notes which bytes it matches.</summary>
    /// <param name="members">256 of them; overwritten.</param>
    internal static void TakeWildcard(ReadOnlySpan<byte> pattern, ref int p, Span<bool> members)
    {
        if (pattern[p] == '?')
        {
            p++;
            members.Fill(true);
        }
        else
        {
            TakeClass(pattern, ref p, members);
        }
    }

    internal static byte TakeLiteral(ReadOnlySpan<byte> pattern, ref int p)
    {
        if (pattern[p] == '\\' && p + 1 < pattern.Length)
        {
            p++;
        }

        return pattern[p++];
    }

    private static void TakeClass(ReadOnlySpan<byte> pattern, ref int p, Span<bool> members)
    {
        p++;
        var negated = p < pattern.Length && pattern[p] == '^';
        p += negated ? 1 : 0;
        members.Fill(negated);
        while (TryTakeClassItem(pattern, ref p, out var low, out var high))
        {
            members[low..(high + 1)].Fill(!negated);
        }
    }

    /// <summary>One byte or range of a class. False at the class's end, which is then behind <paramref name="p"/>.</summary>
    private static bool TryTakeClassItem(ReadOnlySpan<byte> pattern, ref int p, out byte low, out byte high)
    {
        low = 0;
        high = 0;
        var left = pattern.Length - p;
        if (left == 0)
        {
            return false;
        }

        if (pattern[p] == ']')
        {
            p++;
            return false;
        }

        if (left >= 2 && pattern[p] == '\\')
        {
            low = high = pattern[p + 1];
            p += 2;
        }
        else if (left >= 3 && pattern[p + 1] == '-')
        {
            low = Math.Min(pattern[p], pattern[p + 2]);
            high = Math.Max(pattern[p], pattern[p + 2]);
            p += 3;
        }
        else
        {
            low = high = pattern[p];
            p++;
        }

        return true;
    }

    /// <summary>The least and the greatest byte that <c>?</c> or a class matches; false when it matches none.</summary>
    private static bool TryTakeBounds(ReadOnlySpan<byte> pattern, ref int p, out byte least, out byte greatest)
    {
        Span<bool> members = stackalloc bool[256];
        TakeWildcard(pattern, ref p, members);
        least = (byte)Math.Max(members.IndexOf(true), 0);
        greatest = (byte)Math.Max(members.LastIndexOf(true), 0);
        return members[least];
    }
}
