using System.Text;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Reads the text of a query or an expression from left to right.</summary>
internal sealed class Scanner(byte[] text, QueryBudget budget)
{
    // The memory of a parsed operand.
    private const int OperandBytes = 256;

    private int _depth;

    public int At { get; set; } = text.Length <= SearchLimits.QueryBytesMax ? 0 : throw new SearchException($"ERR a query has at most {SearchLimits.QueryBytesMax} bytes");

    public ReadOnlySpan<byte> Rest => text.AsSpan(At);

    /// <summary>The next character; -1 at the end.</summary>
    public int Here => At < text.Length ? text[At] : -1;

    /// <summary>The next character is an apostrophe of a word, and opens no quote.</summary>
    public bool IsAtApostrophe => Here == '\'' && ((At > 0 && Tokenizer.IsLetter(text[At - 1])) || !Rest[1..].Contains((byte)'\''));

    /// <summary>The next character behind blanks.</summary>
    public int Peek()
    {
        while (Here is >= 0 and <= ' ')
        {
            At++;
        }

        return Here;
    }

    /// <summary>Takes a sign or a whole word in any case, if it comes behind the blanks.</summary>
    public bool Take(string token) => Peek() >= 0 && TakeHere(token);

    /// <summary>The same without blanks.</summary>
    public bool TakeHere(string token)
    {
        var isThere = Rest.Length >= token.Length && Ascii.EqualsIgnoreCase(Rest[..token.Length], token)
            && !(Tokenizer.IsLetter(token[^1]) && Rest.Length > token.Length && Tokenizer.IsLetter(Rest[token.Length]));
        At += isThere ? token.Length : 0;
        return isThere;
    }

    public void Expect(string token) => _ = Take(token) ? 0 : throw Error();

    /// <summary>Takes a word, with its backslashes.</summary>
    public ReadOnlySpan<byte> Word() => Next(Tokenizer.LengthOfWord(Rest));

    public string Name() => Unescape(Word()).ToText();

    public ReadOnlySpan<byte> Next(int length) => length > 0 ? text.AsSpan((At += length) - length, length) : throw Error();

    /// <summary>Takes all before the first of these characters that has no backslash. There must be one.</summary>
    public ReadOnlySpan<byte> Until(scoped ReadOnlySpan<byte> ends)
    {
        var end = At;
        while (end < text.Length && !ends.Contains(text[end]))
        {
            end += text[end] == '\\' ? 2 : 1;
        }

        return end >= text.Length ? throw Error() : end == At ? default : Next(end - At);
    }

    /// <summary>Takes the text between the next character and its repetition, with its backslashes.</summary>
    public ReadOnlySpan<byte> Quoted()
    {
        var quoted = Until(Next(1));
        At++;
        return quoted;
    }

    /// <summary>Reads an operand, which may have others within it.</summary>
    public T Nested<T>(Func<T> read)
    {
        budget.Spend(SearchLimits.LookupSteps);
        budget.Hold(OperandBytes);
        var operand = _depth++ <= SearchLimits.DepthMax ? read() : throw new SearchException($"ERR the query is nested deeper than {SearchLimits.DepthMax} levels");
        _depth--;
        return operand;
    }

    public SearchException Error(string what = "Syntax error")
    {
        var near = At < text.Length ? Rest.TrimStart((byte)'@') : text.AsSpan(text.AsSpan().TrimEnd((byte)' ').LastIndexOf((byte)' ') + 1);
        return new SearchException(
            $"{what} at offset {At} near {SearchException.Show(near[..(Tokenizer.LengthOfWord(near) is > 0 and var length ? length : near.Length)].ToText())}");
    }

    public static byte[] Unescape(ReadOnlySpan<byte> escaped)
    {
        var plain = new List<byte>(escaped.Length);
        for (var at = 0; at < escaped.Length; at++)
        {
            plain.Add(escaped[escaped[at] == '\\' && at + 1 < escaped.Length ? ++at : at]);
        }

        return [.. plain];
    }
}
