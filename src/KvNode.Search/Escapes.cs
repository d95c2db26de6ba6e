namespace KvNode.Search;

/// <summary>Removes the backslashes that escape a character. Any other backslash stands for itself.</summary>
internal static class Escapes
{
    /// <summary>Redis's rule for tags and strings: a backslash escapes only ASCII punctuation and blanks.</summary>
    public static byte[] RemoveBeforePunctuation(ReadOnlySpan<byte> text) =>
        Remove(text, static next => next is (>= ' ' and <= '~') or (>= '\t' and <= '\r') && !char.IsAsciiLetterOrDigit(next));

    /// <summary>Undoes the work of an application that escapes all but ASCII letters and digits.</summary>
    public static byte[] RemoveBeforeNonAlphanumeric(ReadOnlySpan<byte> text) => Remove(text, static next => !char.IsAsciiLetterOrDigit(next));

    public static byte[] RemoveAll(ReadOnlySpan<byte> text) => Remove(text, static _ => true);

    /// <summary>Both readings of a value, or one if they are equal. A document matches by either.</summary>
    public static byte[][] Readings(byte[] first, byte[] second) => first.SequenceEqual(second) ? [first] : [first, second];

    private static byte[] Remove(ReadOnlySpan<byte> text, Func<char, bool> isEscaped)
    {
        var plain = new byte[text.Length];
        var length = 0;
        for (var at = 0; at < text.Length; at++)
        {
            if (text[at] == '\\' && at + 1 < text.Length && isEscaped((char)text[at + 1]))
            {
                at++;
            }

            plain[length++] = text[at];
        }

        Array.Resize(ref plain, length);
        return plain;
    }
}
