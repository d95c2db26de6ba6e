using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Reads the operators and the words of a query. A null clause has only stop words, and counts as not written.</summary>
/// <remarks><code>
/// query    expression ['=>' '[' KNN … ']' [attributes]]
/// operand  '-' operand | '~' operand | '(' expression ')' | '@' fields ':' operand | '*' | word | pattern | phrase, and then [attributes]
/// </code>
/// From dialect 2 on, <c>|</c> binds weaker than a blank. In dialect 1 it binds stronger than a blank and a field, a sign takes all up to the
/// next one, and a run of plain words is one operand.</remarks>
internal sealed class QueryParser(Query query, Scanner text)
{
    private const int DistanceMax = 3;

    private readonly FieldParser _fields = new(query, text);

    public Clause Read()
    {
        var filter = text.Peek() < 0 ? null : ReadExpression(query.TextFields);
        if (text.Take("=>"))
        {
            _fields.ReadAttributes(query.Nearest = _fields.ReadNearest());
        }

        return Peek() < 0 ? filter ?? new Union([]) : throw text.Error();
    }

    private Clause? Join(List<Clause?> read, bool isUnion) => read.OfType<Clause>().ToList() switch
    {
        [] => null,
        [var only] => only,
        var parts => isUnion ? new Union(parts) : new Intersection(parts) { Proximity = query.Proximity },
    };

    private Clause? ReadExpression(Field[] fields) =>
        query.Dialect > 1 ? ReadAny(() => ReadAll(() => ReadOperand(fields))) : ReadAll(() => ReadAny(() => ReadOperand(fields)));

    private Clause? ReadSigned(Field[] fields) => query.Dialect > 1 ? ReadOperand(fields) : ReadAll(() => ReadAny(() => ReadOperand(fields)), isSigned: true);

    private Clause? ReadAny(Func<Clause?> read, bool isOfField = false)
    {
        List<Clause?> parts = [read()];
        while (Peek() == '|' && !(isOfField && Tokenizer.Trim(text.Rest[1..]).StartsWith("@"u8)) && text.Take("|"))
        {
            parts.Add(read());
        }

        return Join(parts, isUnion: true);
    }

    private Clause? ReadAll(Func<Clause?> read, bool isSigned = false)
    {
        List<Clause?> parts = [read()];
        while (Peek() is not (-1 or '|' or ')' or '=') && !(isSigned && text.Here is '-' or '~' or '"'))
        {
            parts.Add(read());
        }

        return Join(parts, isUnion: false);
    }

    /// <summary>The next character that is no punctuation between words.</summary>
    private int Peek()
    {
        while (text.Peek() is '#' or '.' or ',' or '&' or '!' or '^' or '+' or '<' or '>' or '?' or '/' or '`' || (text.Here == '=' && !text.Rest.StartsWith("=>"u8))
            || (query.Dialect == 1 ? text.Here == '\'' : text.IsAtApostrophe))
        {
            text.At++;
        }

        return text.Here;
    }

    private Clause? ReadOperand(Field[] fields) => text.Nested(() =>
    {
        var clause = Peek() switch
        {
            '-' when text.Take("-") => ReadSigned(fields) is { } part ? new Negation(part) : null,
            '~' when text.Take("~") => ReadSigned(fields) is { } part ? new Everything(part) : null,
            '(' when text.Take("(") => Closed(ReadExpression(fields), ")"),
            '@' => ReadField(),
            '"' or '\'' => ReadPhrase(fields),
            '%' => ReadFuzzy(fields),
            '*' when text.Rest is not [_, (byte)'$', ..] && Tokenizer.LengthOfWord(text.Rest[1..]) == 0 && fields == query.TextFields && text.Take("*") => new Everything(),
            _ when text.Take("ismissing(") => Closed(_fields.ReadMissing(), ")"),
            _ => _fields.TryReadWildcard(keepsCase: false) is { } wildcard ? PostingRange.OfWord(fields, wildcard) : ReadWords(fields),
        };
        _fields.ReadAttributes(clause);
        return clause;
    });

    private Clause? Closed(Clause? clause, string end) => Peek() >= 0 && text.Take(end) ? clause : throw text.Error();

    private Clause? ReadField()
    {
        List<Field> fields = [_fields.ReadName()];
        while (text.TakeHere("|"))
        {
            fields.Add(_fields.ReadName());
        }

        if (fields is [{ Kind: not FieldKind.Text } field])
        {
            return _fields.ReadCondition(field);
        }

        text.Expect(":");
        return text.Peek() is '{' or '[' || fields.Exists(static field => field.Kind != FieldKind.Text)
            ? throw _fields.WrongKind()
            : query.Dialect > 1 ? ReadOperand([.. fields.Distinct()]) : ReadAny(() => ReadOperand([.. fields.Distinct()]), isOfField: true);
    }

    private Clause? ReadWords(Field[] fields)
    {
        var hasHead = text.TakeHere("*");
        var word = ReadWord();
        if (text.TakeHere("*") is var hasTail && (hasHead || hasTail))
        {
            return PostingRange.OfWord(fields, TermPattern.Affix(word, hasHead, hasTail));
        }

        List<Clause?> words = [FormsOf(fields, word)];
        while (query.Dialect == 1 && Peek() >= 0 && Tokenizer.LengthOfWord(text.Rest) is > 0 and var length && text.Rest[length..] is not [(byte)'*', ..])
        {
            words.Add(text.Nested(() => FormsOf(fields, ReadWord())));
        }

        return Join(words, isUnion: false);
    }

    private byte[] ReadWord() => text.TakeHere("$") ? Tokenizer.Of(query.Parameter(text.Name()), unescapes: false) : Tokenizer.Of(text.Word(), unescapes: true);

    private PostingRange? FormsOf(Field[] fields, byte[] word) => query.Index.Schema.IsStopWord(word) ? null
        : PostingRange.OfWord(fields, query.IsVerbatim || !Array.Exists(fields, static field => field.IsStemmed) ? TermPattern.Exact(word) : TermPattern.Forms(word));

    private Clause? ReadFuzzy(Field[] fields)
    {
        var distance = 0;
        while (distance < DistanceMax && text.TakeHere("%"))
        {
            distance++;
        }

        return Closed(PostingRange.OfWord(fields, TermPattern.Fuzzy(ReadWord(), distance)), new string('%', distance));
    }

    private Clause? ReadPhrase(Field[] fields)
    {
        var rest = text.Quoted();
        if (rest.IsEmpty)
        {
            return Array.Exists(fields, static field => field.IndexesEmpty) ? PostingRange.OfWord(fields, TermPattern.Exact([])) : throw FieldParser.NoEmptyValues();
        }

        var words = new List<byte[]>();
        while (Tokenizer.TryTakeWord(ref rest, out var word))
        {
            if (Tokenizer.Of(word, unescapes: true) is var term && !query.Index.Schema.IsStopWord(term))
            {
                words.Add(text.Nested(() => term));
            }
        }

        return words switch { [] => new Union([]), [var only] => PostingRange.OfWord(fields, TermPattern.Exact(only)), _ => new Phrase(fields, words) };
    }
}
