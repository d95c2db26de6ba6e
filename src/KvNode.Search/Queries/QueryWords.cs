using System.Text;
using KvNode.Search.Expressions;
using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>A token or a phrase of a query, split as the index splits a text.</summary>
internal sealed class QueryWords
{
    // A shorter run of paired characters is taken as one word.
    private const int SeveralWordsMin = 4;

    private readonly Schema _schema;
    private readonly List<Word> _words;

    /// <param name="text">It counts the words.</param>
    /// <param name="hasHead">A star stands before it.</param>
    /// <param name="hasTail">One stands behind it.</param>
    public QueryWords(Schema schema, Scanner text, ReadOnlySpan<byte> written, bool hasHead = false, bool hasTail = false)
        : this(schema, [])
    {
        var reader = new WordReader(written, schema.Language);
        for (var term = new List<byte>(); reader.TryRead(term); term.Clear())
        {
            text.CountOperand();
            var rest = written[reader.End..];
            _words.Add(new Word([.. term], reader.Start, reader.End, reader.PairedCount)
            {
                HasHead = hasHead && reader.Start == 0,
                HasTail = hasTail && rest.IsEmpty,
                IsElided = BeginsWithApostrophe(rest) && schema.Language.Elided.Contains(term.AsSpan().ToText()),
            });
        }

        IsOneWord = _words is [{ Start: 0 } only] && only.End == written.Length;

        // Clients escape the question mark in 法律?, which makes it a word that no text has.
        if (HasPaired)
        {
            _ = _words.RemoveAll(static word => !Array.Exists(word.Term, static octet => Tokenizer.IsLetter(octet)));
        }
    }

    private QueryWords(Schema schema, List<Word> words)
    {
        _schema = schema;
        _words = words;
    }

    /// <summary>It has no punctuation either.</summary>
    public bool IsOneWord { get; }

    public bool HasPaired => _words.Exists(static word => word.PairedCount > 0);

    /// <summary>The length of a word together with those that apostrophes join to it, as in l'homme.</summary>
    public static int LengthOfToken(ReadOnlySpan<byte> text)
    {
        var length = Tokenizer.LengthOfWord(text);
        while (length > 0 && text[length..] is [(byte)'\'', var next, ..] && Tokenizer.IsLetter(next))
        {
            length += 1 + Tokenizer.LengthOfWord(text[(length + 1)..]);
        }

        return length;
    }

    /// <summary>A fuzzy word or a wildcard, as terms are spelled. Both compare whole words, whose bounds a script without blanks does not show.</summary>
    public static byte[] PatternOf(ReadOnlySpan<byte> written, Language language)
    {
        var pattern = WordReader.Fold(written, language);
        for (var at = 0; at < pattern.Length; at++)
        {
            if (language.IsPaired(pattern.AsSpan(at)))
            {
                throw SearchException.Lacks("fuzzy words and wildcards in scripts without blanks");
            }
        }

        return pattern;
    }

    /// <summary>The words in their order, and each in its own form.</summary>
    public Clause ToPhrase(Field[] fields)
    {
        if (HasPaired)
        {
            return ToPairedPhrase(fields);
        }

        List<byte[]> terms = [.. _words.Select(static word => word.Term).Where(term => !_schema.IsStopWord(term))];
        return terms switch
        {
            [] => new Union([]),
            [var only] => PostingRange.OfWord(fields, TermPattern.InAnyCase(only, TermPattern.Exact)),
            _ => new Phrase(fields, terms),
        };
    }

    /// <summary>One clause for each stretch between punctuation.</summary>
    /// <param name="written">The same as for the constructor.</param>
    /// <param name="clauseOf">For a word without paired characters. Null: it is a stop word.</param>
    /// <param name="onlyRanks">The token may be a whole question, so each of its pairs, and each word between escaped punctuation, gets a clause too.</param>
    public List<Clause> ToClauses(Field[] fields, ReadOnlySpan<byte> written, Func<Word, Clause?> clauseOf, bool onlyRanks)
    {
        var clauses = new List<Clause>();
        var first = 0;
        for (var last = 0; last < _words.Count; last++)
        {
            if (TouchesNext(last))
            {
                continue;
            }

            var word = _words[last];
            var stretch = new QueryWords(_schema, _words[first..(last + 1)]);
            if (stretch.HasPaired)
            {
                if (!_schema.ListsStopWord(WordReader.Fold(written[_words[first].Start..word.End], _schema.Language)))
                {
                    clauses.Add(stretch.ToPairedClause(fields, clauseOf, onlyRanks));
                }
            }
            else if (!(word.IsElided && last + 1 < _words.Count) && clauseOf(word) is { } clause)
            {
                clauses.Add(clause);
                if (onlyRanks)
                {
                    clauses.AddRange(PartsOf(word).Select(clauseOf).OfType<Clause>());
                }
            }

            first = last + 1;
        }

        return clauses;
    }

    private static bool BeginsWithApostrophe(ReadOnlySpan<byte> text) => text.StartsWith("'"u8) || text.StartsWith(@"\'"u8) || text.StartsWith("’"u8);

    /// <summary>The words between the escaped punctuation of this one; none for a plain word or a pattern.</summary>
    private static List<Word> PartsOf(Word word)
    {
        var parts = new List<Word>();
        ReadOnlySpan<byte> rest = word.Term;
        while (!word.HasHead && !word.HasTail && Tokenizer.TryTakeWord(ref rest, out var part) && part.Length < word.Term.Length)
        {
            parts.Add(word with { Term = part.ToArray() });
        }

        return parts;
    }

    private bool TouchesNext(int at) => at >= 0 && at + 1 < _words.Count && _words[at].End == _words[at + 1].Start;

    private bool EndsPair(int at) => _words[at].PairedCount == 1 && at > 0 && _words[at - 1].PairedCount == 2;

    private Clause ToPairedClause(Field[] fields, Func<Word, Clause?> clauseOf, bool onlyRanks)
    {
        var isPlain = _words.TrueForAll(static word => word is { PairedCount: > 0, HasHead: false, HasTail: false });
        if (_words.Count < SeveralWordsMin || !(isPlain || onlyRanks))
        {
            return ToPairedPhrase(fields);
        }

        var pieces = new List<Clause>();
        for (var at = 0; at < _words.Count; at++)
        {
            var word = _words[at];
            if (word.PairedCount == 0)
            {
                pieces.AddRange(PartsOf(word).Append(word).Select(clauseOf).OfType<Clause>());
            }
            else if (!EndsPair(at))
            {
                pieces.Add(new QueryWords(_schema, word.Alone()).ToPairedPhrase(fields));
            }
        }

        return onlyRanks ? new Union(pieces) : new PairedWords(pieces);
    }

    private Clause ToPairedPhrase(Field[] fields)
    {
        var parts = new List<PairedPhrase.Part>();
        for (var at = 0; at < _words.Count; at++)
        {
            var word = _words[at];
            if (word.HasHead || word.HasTail || !_schema.IsStopWord(word.Term))
            {
                parts.Add(new PairedPhrase.Part(word.Term, PostingRange.OfWord(fields, word.Pattern), EndsPair(at)));
            }
            else if (TouchesNext(at - 1) || TouchesNext(at))
            {
                parts.Add(new PairedPhrase.Part(word.Term, Postings: null, EndsPair: false));
            }
        }

        return parts is [{ Postings: { } character }] ? character : new PairedPhrase(fields, parts);
    }

    /// <inheritdoc cref="WordReader"/>
    internal readonly record struct Word(byte[] Term, int Start, int End, int PairedCount)
    {
        public bool HasHead { get; init; }

        public bool HasTail { get; init; }

        /// <summary>See <see cref="Language.Elided"/>.</summary>
        public bool IsElided { get; init; }

        /// <summary>A last character stands for all pairs that begin with it.</summary>
        public TermPattern Pattern => PairedCount switch
        {
            1 => TermPattern.Affix(Term, hasHead: false, hasTail: true),
            0 when HasHead || HasTail => TermPattern.Affix(Term, HasHead, HasTail),
            _ => TermPattern.Exact(Term),
        };

        /// <summary>The words of a query that has only this term's characters.</summary>
        public List<Word> Alone()
        {
            if (PairedCount < 2)
            {
                return [this];
            }

            _ = Rune.DecodeFromUtf8(Term, out _, out var firstBytes);
            return [this, new Word(Term[firstBytes..], End, End, PairedCount: 1)];
        }
    }
}
