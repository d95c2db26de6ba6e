using System.Text;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>A number among the words of a query. As in Redis, its sign and its point are no operators.</summary>
/// <remarks><code>
/// number  [sign] (digits ['.' digits] | '.' digits) ['e' [sign] digits] | [sign] 'inf'
/// </code>
/// In dialect 1 it begins with neither <c>+</c> nor a point.</remarks>
internal static class NumberToken
{
    // The parser looks ahead many times, so each look is short.
    private const int BytesMax = 400;

    /// <returns>0: the text begins with no number, or with a longer word such as 3d.</returns>
    public static int LengthOf(ReadOnlySpan<byte> text, int dialect)
    {
        if (dialect == 1 && text is [(byte)'+' or (byte)'.', ..])
        {
            return 0;
        }

        var length = EndOfNumber(text[..Math.Min(text.Length, BytesMax)]);
        var isPartOfWord = length < text.Length && (Tokenizer.IsLetter(text[length]) || text[length] == '\\');
        return isPartOfWord ? 0 : length;
    }

    private static int EndOfNumber(ReadOnlySpan<byte> text)
    {
        var start = EndOfSign(text, 0);
        if (text.Length >= start + 3 && Ascii.EqualsIgnoreCase(text.Slice(start, 3), "inf"u8))
        {
            return start + 3;
        }

        var end = EndOfDigits(text, start);
        if (text[end..] is [(byte)'.', >= (byte)'0' and <= (byte)'9', ..])
        {
            end = EndOfDigits(text, end + 1);
        }

        if (end == start)
        {
            return 0;
        }

        if (text[end..] is not [(byte)'e' or (byte)'E', ..])
        {
            return end;
        }

        var exponentStart = EndOfSign(text, end + 1);
        var exponentEnd = EndOfDigits(text, exponentStart);
        return exponentEnd > exponentStart ? exponentEnd : end;
    }

    private static int EndOfSign(ReadOnlySpan<byte> text, int at) => text[at..] is [(byte)'-' or (byte)'+', ..] ? at + 1 : at;

    private static int EndOfDigits(ReadOnlySpan<byte> text, int at)
    {
        var count = text[at..].IndexOfAnyExceptInRange((byte)'0', (byte)'9');
        return count < 0 ? text.Length : at + count;
    }
}
