using System.Buffers;
using System.Globalization;
using System.Text;

namespace KvNode.Search.Expressions;

/// <summary>The functions of expressions that cut, search and make texts. Offsets and lengths count bytes, as in Redis.</summary>
internal static class TextFunctions
{
    private const int ComparisonsPerStep = 1024;

    /// <summary>Bytes that are no UTF-8 stay as they are.</summary>
    public static Value ChangeCase(ReadOnlySpan<byte> text, Func<Rune, Rune> change)
    {
        var changed = new List<byte>(text.Length);
        Span<byte> encoded = stackalloc byte[4];
        while (!text.IsEmpty)
        {
            if (Rune.DecodeFromUtf8(text, out var letter, out var length) == OperationStatus.Done)
            {
                changed.AddRange(encoded[..change(letter).EncodeToUtf8(encoded)]);
            }
            else
            {
                changed.AddRange(text[..length]);
            }

            text = text[length..];
        }

        return new Value(changed.ToArray());
    }

    /// <summary>Occurrences may overlap.</summary>
    public static int Count(ReadOnlySpan<byte> text, ReadOnlySpan<byte> part, IBudget budget)
    {
        if (part.IsEmpty)
        {
            return text.Length + 1;
        }

        budget.Spend((long)text.Length * part.Length / ComparisonsPerStep);
        var count = 0;
        for (var at = text.IndexOf(part); at >= 0; at = text.IndexOf(part))
        {
            budget.Spend(1 + (part.Length / ComparisonsPerStep));
            count++;
            text = text[(at + 1)..];
        }

        return count;
    }

    /// <summary>A negative offset counts from the end, and a negative length leaves out so many bytes there.</summary>
    public static Value Substring(byte[] text, int offset, int length)
    {
        if (offset < 0)
        {
            offset += text.Length;
        }

        var rest = text.AsSpan(Math.Clamp(offset, 0, text.Length));
        var kept = length switch
        {
            // Redis's manual defines it so, and Redis OM sends it for the rest of a string.
            -1 => rest.Length,
            < 0 => rest.Length + length,
            _ => length,
        };
        return new Value(rest[..Math.Clamp(kept, 0, rest.Length)].ToArray());
    }

    public static Value Split(ReadOnlySpan<byte> text, byte[] separators, byte[] stripped, IBudget budget)
    {
        var parts = new List<Value>();
        var bytes = 0L;
        stripped = [.. stripped.Distinct()];
        foreach (var range in text.SplitAny([.. separators.Distinct()]))
        {
            var part = text[range].Trim(stripped);
            if (!part.IsEmpty)
            {
                parts.Add(new Value(part.ToArray()));
                bytes += 2 * parts[^1].Bytes;
                budget.Fit(bytes);
            }
        }

        return new Value(List: [.. parts]);
    }

    public static Value Format(byte[] format, Value[] values)
    {
        var next = 0;
        return Fill(format, letter =>
        {
            if (letter != 's')
            {
                throw UnknownFormat(letter);
            }

            if (next == values.Length)
            {
                throw new SearchException("Not enough arguments for format");
            }

            var value = values[next++];
            return value.IsNull ? [.. "(null)"u8] : value.Printed;
        });
    }

    public static Value FormatTime(byte[] format, DateTimeOffset time) => Fill(format, letter => time.ToString(TimePatternOf(letter), CultureInfo.InvariantCulture).ToBytes());

    /// <summary>The pattern of .NET for a letter of strftime.</summary>
    private static string TimePatternOf(char letter) => letter switch
    {
        'Y' => "yyyy",
        'y' => "yy",
        'm' => "MM",
        'd' => "dd",
        'H' => "HH",
        'M' => "mm",
        'S' => "ss",
        'F' => "yyyy-MM-dd",
        'T' => "HH:mm:ss",
        'D' => "MM/dd/yy",
        'b' => "MMM",
        'B' => "MMMM",
        'a' => "ddd",
        'A' => "dddd",
        _ => throw UnknownFormat(letter),
    };

    private static SearchException UnknownFormat(char letter) => SearchException.Lacks($"the format %{letter}");

    /// <summary>Replaces each letter behind a <c>%</c>.</summary>
    private static Value Fill(ReadOnlySpan<byte> format, Func<char, byte[]> replace)
    {
        var text = new List<byte>();
        for (var at = 0; at < format.Length; at++)
        {
            if (format[at] != '%' || at + 1 == format.Length)
            {
                text.Add(format[at]);
                continue;
            }

            at++;
            text.AddRange(format[at] == '%' ? "%"u8 : replace((char)format[at]));
        }

        return new Value(text.ToArray());
    }
}
