using System.Text;
using KvNode.Search.Schemas;

namespace KvNode.Search.Expressions;

/// <summary>Reads the text of a query or an expression from left to right.</summary>
internal sealed class Scanner
{
    // The memory of a parsed operand.
    private const int OperandBytes = 256;
    private const int BlanksPerStep = 16;

    private readonly byte[] _text;
    private readonly IBudget _budget;

    public Scanner(byte[] text, IBudget budget)
    {
        if (text.Length > SearchLimits.QueryBytesMax)
        {
            throw new SearchException($"ERR a query has at most {SearchLimits.QueryBytesMax} bytes");
        }

        _text = text;
        _budget = budget;
    }

    public int At { get; set; }

    public ReadOnlySpan<byte> Rest => _text.AsSpan(At);

    /// <summary>The next character; -1 at the end.</summary>
    public int Here => At < _text.Length ? _text[At] : -1;

    public bool IsBehindLetter => At > 0 && Tokenizer.IsLetter(_text[At - 1]);

    /// <summary>The next character is an apostrophe of a word, and opens no quote.</summary>
    public bool IsAtApostrophe => Here == '\'' && (IsBehindLetter || !Rest[1..].Contains((byte)'\''));

    /// <summary>The next character behind blanks.</summary>
    public int Peek()
    {
        var start = At;
        while (Here is >= 0 and <= ' ')
        {
            At++;
        }

        _budget.Spend((At - start) / BlanksPerStep);
        return Here;
    }

    /// <summary>Takes a sign or a whole word in any case, if it comes behind the blanks.</summary>
    public bool Take(string token) => Peek() >= 0 && TakeHere(token);

    /// <summary>The same without blanks.</summary>
    public bool TakeHere(string token)
    {
        var rest = Rest;
        if (rest.Length < token.Length || !Ascii.EqualsIgnoreCase(rest[..token.Length], token))
        {
            return false;
        }

        var isPartOfWord = Tokenizer.IsLetter(token[^1]) && rest.Length > token.Length && Tokenizer.IsLetter(rest[token.Length]);
        if (isPartOfWord)
        {
            return false;
        }

        At += token.Length;
        return true;
    }

    /// <summary>Whether these two tokens come next.</summary>
    public bool IsAt(string first, string second)
    {
        var start = At;
        var isThere = Take(first) && Take(second);
        At = start;
        return isThere;
    }

    public void Expect(string token)
    {
        if (!Take(token))
        {
            throw Error();
        }
    }

    /// <summary>Takes a word, with its backslashes.</summary>
    public ReadOnlySpan<byte> Word() => Next(Tokenizer.LengthOfWord(Rest));

    public string Name() => Escapes.RemoveAll(Word()).ToText();

    /// <summary>Takes so many bytes, and at least one.</summary>
    public ReadOnlySpan<byte> Next(int length)
    {
        if (length == 0)
        {
            throw Error();
        }

        var next = Rest[..length];
        At += length;
        return next;
    }

    /// <summary>Takes all before the first of these characters that has no backslash. There must be one.</summary>
    public ReadOnlySpan<byte> Until(scoped ReadOnlySpan<byte> ends)
    {
        var rest = Rest;
        var length = 0;
        while (length < rest.Length && !ends.Contains(rest[length]))
        {
            length += rest[length] == '\\' ? 2 : 1;
        }

        if (length >= rest.Length)
        {
            throw Error();
        }

        At += length;
        return rest[..length];
    }

    /// <summary>Takes the text between the next character and its repetition, with its backslashes.</summary>
    public ReadOnlySpan<byte> Quoted()
    {
        var quoted = Until(Next(1));
        At++;
        return quoted;
    }

    /// <summary>Charges the time and the memory of one more word, tag, sign or bracket.</summary>
    public void CountOperand()
    {
        _budget.Spend(SearchLimits.LookupSteps);
        _budget.Hold(OperandBytes);
    }

    public SearchException Error(string what = "Syntax error")
    {
        var near = Rest.TrimStart((byte)'@');
        if (At == _text.Length)
        {
            var lastBlank = _text.AsSpan().TrimEnd((byte)' ').LastIndexOf((byte)' ');
            near = _text.AsSpan(lastBlank + 1);
        }

        var wordLength = Tokenizer.LengthOfWord(near);
        if (wordLength > 0)
        {
            near = near[..wordLength];
        }

        return new SearchException($"{what} at offset {At} near {SearchException.Show(near.ToText())}");
    }
}
