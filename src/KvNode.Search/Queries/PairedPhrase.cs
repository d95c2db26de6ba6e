using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>A word or a phrase with characters of a script without blanks. It counts as one word for SLOP and HIGHLIGHT.</summary>
/// <remarks>The postings of its pairs give the candidates. Unless it is a single pair, it then checks them.</remarks>
internal sealed class PairedPhrase(Field[] fields, List<PairedPhrase.Part> parts) : Clause
{
    private readonly Intersection _all = new([.. parts.Where(static part => !part.EndsPair).Select(static part => part.Postings).OfType<Clause>()]);
    private readonly Field[] _indexed = Array.FindAll(fields, static field => field.IsIndexed);

    public override IReadOnlyList<Clause> Ranked => [_all];

    public override List<long>? Select(IndexView index, long until) => _all.Select(index, until) is { } found ? Check(index, found) : null;

    public override List<long> Narrow(IndexView index, List<long> candidates) => Check(index, _all.Narrow(index, candidates));

    /// <returns>The offset in the text behind an occurrence that begins with this word; 0: there is none.</returns>
    public int EndAt(IndexView index, Field field, scoped in TextWords first)
    {
        if (!parts[0].Matches(index, field, first))
        {
            return 0;
        }

        var word = first.Following();
        for (var matched = 1; matched < parts.Count;)
        {
            if (!word.MoveNext())
            {
                return 0;
            }

            if (parts[matched].Matches(index, field, word))
            {
                matched++;
            }
            else if (!index.Schema.IsStopWord(word.Term))
            {
                return 0;
            }
        }

        return word.End;
    }

    private List<long> Check(IndexView index, List<long> numbers)
    {
        if (parts is [_, { EndsPair: true }])
        {
            return numbers;
        }

        // The term behind a pair always begins with the pair's second character. Any other pattern, and a stop word, needs the text.
        if (parts.TrueForAll(static part => part.EndsPair || part.Postings?.OnlyTerm is not null))
        {
            return new PhraseCheck(fields, parts.Select(static part => part.EndsPair ? null : part.Term)).Narrow(index, numbers, number => IsIn(index, number));
        }

        return [.. index.Ahead.Documents(numbers).Where(number => IsIn(index, number))];
    }

    private bool IsIn(IndexView index, long number)
    {
        var isThere = false;
        index.ReadTexts(number, _indexed, (field, text) =>
        {
            var word = new TextWords(text, index);
            while (!isThere && word.MoveNext())
            {
                isThere = EndAt(index, field, word) > 0;
            }
        });
        return isThere;
    }

    /// <summary>One character, or a word between characters.</summary>
    /// <param name="Postings">Null for a stop word, as in 维生素A.</param>
    /// <param name="EndsPair">The term before it has this character too, and no further one follows.</param>
    internal readonly record struct Part(byte[] Term, PostingRange? Postings, bool EndsPair)
    {
        public bool Matches(IndexView index, Field field, scoped in TextWords word) => Postings?.Matches(index, field, word) ?? word.Term.SequenceEqual(Term);
    }
}
