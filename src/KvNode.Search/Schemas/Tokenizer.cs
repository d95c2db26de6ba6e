using System.Buffers;
using System.Text;

namespace KvNode.Search.Schemas;

/// <summary>Splits English text into words, and gives these words and all tags the form that an index has. PERSISTED.</summary>
internal static class Tokenizer
{
    public static bool IsLetter(int octet) => octet > sbyte.MaxValue || octet == '_' || char.IsAsciiLetterOrDigit((char)octet);

    /// <summary>A backslash makes the next character a part of the word.</summary>
    /// <returns>False at the end of the text.</returns>
    public static bool TryTakeWord(ref ReadOnlySpan<byte> text, out ReadOnlySpan<byte> word)
    {
        var start = 0;
        while (start < text.Length && !IsLetter(text[start]) && !IsEscape(text, start))
        {
            start++;
        }

        word = text.Slice(start, LengthOfWord(text[start..]));
        text = text[(start + word.Length)..];
        return !word.IsEmpty;
    }

    public static int LengthOfWord(ReadOnlySpan<byte> text)
    {
        var end = 0;
        while (end < text.Length && (IsLetter(text[end]) || IsEscape(text, end)))
        {
            end += text[end] == '\\' ? 2 : 1;
        }

        return end;
    }

    public static ReadOnlySpan<byte> Trim(ReadOnlySpan<byte> tag) => tag.Trim(" \t\r\n\v\f"u8);

    /// <summary>The result has no byte 00, which ends a term in a record.</summary>
    public static void Normalize(ReadOnlySpan<byte> text, List<byte> target, bool unescapes, bool keepsCase = false)
    {
        Span<byte> folded = stackalloc byte[4];
        for (var at = 0; at < text.Length; at++)
        {
            if (unescapes && IsEscape(text, at))
            {
                at++;
            }

            var octet = text[at];
            if (octet <= 1)
            {
                target.AddRange([1, (byte)(octet + 1)]);
            }
            else if (octet > sbyte.MaxValue && !keepsCase && Rune.DecodeFromUtf8(text[at..], out var rune, out var length) == OperationStatus.Done)
            {
                target.AddRange(folded[..new Rune(LowerCase.Of(rune.Value)).EncodeToUtf8(folded)]);
                at += length - 1;
            }
            else
            {
                target.Add(!keepsCase && char.IsAsciiLetterUpper((char)octet) ? (byte)(octet | 0x20) : octet);
            }
        }
    }

    /// <inheritdoc cref="Normalize"/>
    public static byte[] Of(ReadOnlySpan<byte> text, bool unescapes, bool keepsCase = false)
    {
        var term = new List<byte>(text.Length);
        Normalize(text, term, unescapes, keepsCase);
        return [.. term];
    }

    /// <summary>A term with its bytes 00 and 01 as they came.</summary>
    public static byte[] Show(byte[] term) =>
        term.ToText().Replace("\u0001\u0001", "\0", StringComparison.Ordinal).Replace("\u0001\u0002", "\u0001", StringComparison.Ordinal).ToBytes();

    private static bool IsEscape(ReadOnlySpan<byte> text, int at) => text[at] == '\\' && at + 1 < text.Length;
}
