using KvNode.Search.Expressions;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Reads the operands of a query that search text fields: words, numbers, patterns and phrases.</summary>
internal sealed class TextParser(Query query, Scanner text)
{
    private const int DistanceMax = 3;

    public bool IsAtNegation => text.Here == '-' && NumberLength == 0;

    /// <summary>The next operand stands behind a <c>~</c>.</summary>
    public bool OnlyRanks { get; set; }

    private int NumberLength => NumberToken.LengthOf(text.Rest, query.Dialect);

    private Schema Schema => query.Index.Schema;

    private int TokenLength => Math.Max(NumberLength, Schema.Language.SplitsBeyondAscii ? QueryWords.LengthOfToken(text.Rest) : Tokenizer.LengthOfWord(text.Rest));

    private bool IsAtQuote => text.Here is '"' or '\'' && !IsAtSeparator;

    private bool IsAtSeparator => text.Here switch
    {
        '#' or ',' or '&' or '!' or '^' or '<' or '>' or '?' or '/' or '`' => true,
        '.' or '+' => NumberLength == 0,
        '=' => !text.Rest.StartsWith("=>"u8),
        '\'' => query.Dialect == 1 || text.IsAtApostrophe,

        // The hyphen of gpt-4o.
        '-' => text.IsBehindLetter && text.Rest is [_, >= (byte)'0' and <= (byte)'9', ..] && NumberLength == 0,
        _ => false,
    };

    /// <summary>The next character that is no punctuation between words.</summary>
    public int Peek()
    {
        while (text.Peek() >= 0 && IsAtSeparator)
        {
            text.At++;
        }

        return text.Here;
    }

    /// <summary>Takes a token behind such punctuation.</summary>
    public void Expect(string token)
    {
        _ = Peek();
        text.Expect(token);
    }

    /// <summary>Whether the star that comes next begins a pattern.</summary>
    public bool IsAtSuffix()
    {
        text.At++;
        var isSuffix = text.Here == '$' || TokenLength > 0 || (query.Dialect > 1 && IsAtQuote);
        text.At--;
        return isSuffix;
    }

    /// <returns>Null: it has only stop words.</returns>
    public QueryNode? Read(Field[] fields)
    {
        if (text.Here == '%')
        {
            return NodeOf(ReadFuzzy(fields));
        }

        if (Wildcard.TryRead(query, text, written => QueryWords.PatternOf(written, Schema.Language)) is { } wildcard)
        {
            return NodeOf(PostingRange.OfWord(fields, wildcard));
        }

        var hasHead = text.TakeHere("*");
        if (IsAtQuote)
        {
            return NodeOf(ReadQuoted(fields, hasHead));
        }

        var words = new List<QueryNode>();
        var isParameter = text.Here == '$';
        var isPattern = ReadToken(fields, hasHead, words);
        if (isParameter && words.Count == 0)
        {
            // Redis drops only the stop words that the query itself spells. It looks a parameter up, and no document has that word.
            words.Add(NodeOf(new Union([])));
        }

        var wordsOfToken = words.Count;
        while (query.Dialect == 1 && !isPattern && IsAtPlainToken())
        {
            text.CountOperand();
            _ = ReadToken(fields, hasHead: false, words);
        }

        var node = QueryNode.Of(QueryOperator.And, [.. words]);
        node?.IsOneToken = words.Count == wordsOfToken;
        return node;
    }

    private static QueryNode NodeOf(Clause clause) => new(clause, hasWords: true);

    private static Clause AnyOf(List<Clause> clauses) => clauses is [var only] ? only : new Union(clauses);

    private bool IsAtPlainToken()
    {
        _ = Peek();
        var length = TokenLength;
        return length > 0 && !text.Rest[length..].StartsWith("*"u8);
    }

    /// <summary>Reads a word, a number or a parameter, and the star behind it. It adds a node for each word that a document must have.</summary>
    /// <returns>Whether it is a pattern.</returns>
    private bool ReadToken(Field[] fields, bool hasHead, List<QueryNode> words)
    {
        if (Schema.Language.SplitsBeyondAscii && NumberLength <= Tokenizer.LengthOfWord(text.Rest))
        {
            return ReadAndSplitToken(fields, hasHead, words);
        }

        // A text loses the sign of -4, so the word 4 does not match it. The hyphen of gpt-4 is no sign.
        var isNegative = text.Here == '-' && !text.IsBehindLetter;
        var isSplitNumber = NumberLength > Tokenizer.LengthOfWord(text.Rest) && !isNegative;
        var terms = ReadTerms();
        var hasTail = text.TakeHere("*");
        if (isSplitNumber)
        {
            AddNumber(fields, terms[0], hasHead, hasTail, words);
            return hasHead || hasTail;
        }

        List<Clause> readings = [.. terms.Select(term => ClauseOf(fields, term, hasHead, hasTail)).OfType<Clause>()];
        if (readings.Count > 0)
        {
            words.Add(NodeOf(AnyOf(readings)));
        }

        return hasHead || hasTail;
    }

    /// <inheritdoc cref="ReadToken"/>
    private bool ReadAndSplitToken(Field[] fields, bool hasHead, List<QueryNode> words)
    {
        var written = ReadWritten();
        var hasTail = text.TakeHere("*");
        var split = new QueryWords(Schema, text, written, hasHead, hasTail);
        var clauses = split.ToClauses(fields, written, word => ClauseOf(fields, word.Term, word.HasHead, word.HasTail), OnlyRanks);
        if (written.IsEmpty && ClauseOf(fields, [], hasHead, hasTail) is { } empty)
        {
            clauses.Add(empty);
        }

        if (OnlyRanks && clauses.Count > 1)
        {
            clauses = [new Union(clauses)];
        }

        words.AddRange(clauses.Select(NodeOf));
        return hasHead || hasTail;
    }

    private ReadOnlySpan<byte> ReadWritten() => text.TakeHere("$") ? query.Parameter(text.Name()) : text.Next(TokenLength);

    /// <summary>A text has 3.5 as the words 3 and 5, or as one word if it escapes the point. Both match.</summary>
    private void AddNumber(Field[] fields, byte[] number, bool hasHead, bool hasTail, List<QueryNode> words)
    {
        var parts = number.ToText().Split(['+', '-', '.'], StringSplitOptions.RemoveEmptyEntries);
        for (var i = 0; i < parts.Length; i++)
        {
            text.CountOperand();
            var part = ClauseOf(fields, parts[i].ToBytes(), hasHead && i == 0, hasTail && i == parts.Length - 1);
            var whole = ClauseOf(fields, number, hasHead, hasTail);
            if (part is not null && whole is not null)
            {
                whole.Weight /= parts.Length;
                words.Add(NodeOf(new Union([part, whole])));
            }
        }
    }

    /// <summary>The term of the next token. A parameter with a backslash has two, because applications send it both escaped and raw.</summary>
    private byte[][] ReadTerms()
    {
        if (!text.TakeHere("$"))
        {
            return [Tokenizer.Of(text.Next(TokenLength), unescapes: true)];
        }

        var value = query.Parameter(text.Name());
        return Escapes.Readings(Tokenizer.Of(value, unescapes: true), Tokenizer.Of(value, unescapes: false));
    }

    /// <returns>Null: it is a stop word.</returns>
    private Clause? ClauseOf(Field[] fields, byte[] term, bool hasHead, bool hasTail)
    {
        if (hasHead || hasTail)
        {
            return PostingRange.OfWord(fields, TermPattern.InAnyCase(term, part => TermPattern.Affix(part, hasHead, hasTail)));
        }

        return FormsOf(fields, term);
    }

    private PostingRange? FormsOf(Field[] fields, byte[] word)
    {
        if (query.Index.Schema.IsStopWord(word))
        {
            return null;
        }

        var isStemmed = !query.IsVerbatim && Array.Exists(fields, static field => field.IsStemmed);
        var pattern = TermPattern.InAnyCase(word, term => isStemmed ? TermPattern.Forms(term, query.Language, Schema.Language) : TermPattern.Exact(term));
        return PostingRange.OfWord(fields, pattern);
    }

    private Clause ReadFuzzy(Field[] fields)
    {
        var distance = 0;
        while (distance < DistanceMax && text.TakeHere("%"))
        {
            distance++;
        }

        byte[][] terms = Schema.Language.SplitsBeyondAscii ? [QueryWords.PatternOf(Escapes.RemoveAll(ReadWritten()), Schema.Language)] : ReadTerms();
        var clause = AnyOf([.. terms.Select(term => PostingRange.OfWord(fields, TermPattern.InAnyCase(term, word => TermPattern.Fuzzy(word, distance))))]);
        Expect(new string('%', distance));
        return clause;
    }

    /// <summary>A phrase. From dialect 2 on, a star beside the quotes makes it a pattern whose punctuation needs no backslashes.</summary>
    private Clause ReadQuoted(Field[] fields, bool hasHead)
    {
        var quoted = text.Quoted();
        var hasTail = query.Dialect > 1 && text.TakeHere("*");
        if (quoted.IsEmpty || !(hasHead || hasTail))
        {
            return PhraseOf(fields, quoted);
        }

        var words = new QueryWords(Schema, text, quoted, hasHead, hasTail);
        if (words.HasPaired)
        {
            return words.ToPhrase(fields);
        }

        var pattern = ClauseOf(fields, WordReader.Fold(Escapes.RemoveAll(quoted), Schema.Language), hasHead, hasTail)!;
        return words.IsOneWord ? pattern : new Union([pattern, words.ToPhrase(fields)]);
    }

    private Clause PhraseOf(Field[] fields, ReadOnlySpan<byte> quoted)
    {
        if (quoted.IsEmpty)
        {
            if (!Array.Exists(fields, static field => field.IndexesEmpty))
            {
                throw FieldParser.NoEmptyValues();
            }

            return PostingRange.OfWord(fields, TermPattern.Exact([]));
        }

        return new QueryWords(Schema, text, quoted).ToPhrase(fields);
    }
}
