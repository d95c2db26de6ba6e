using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.SortedSets;
using KvNode.Commands.Types.SortedSets.Geo;
using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>The documents that have a posting in a range of names. Each word, tag, range of numbers and area of a query is one.</summary>
/// <param name="termAt">The term of a name begins here.</param>
/// <param name="test">Null: all terms of the range match.</param>
internal sealed class PostingRange(byte[] start, byte[] end, int termAt = 0, TermTest? test = null) : Clause
{
    // A walk passes so many postings of unwanted terms before it seeks.
    private const int PassedMax = 16;

    // A look at one document's postings takes as long as so many steps.
    private const int ProbeSteps = 3 * SearchLimits.LookupSteps;

    private CountedWords? _words;
    private TermHits? _kept;

    /// <summary>The letter of its <see cref="Items"/>.</summary>
    public byte Kind => start[0];

    /// <summary>The fields in which a word counts; null for other postings.</summary>
    public Field[]? TextFields { get; private init; }

    /// <inheritdoc cref="TermPattern.Stemmed"/>
    public StemmedWord? Forms { get; private init; }

    /// <summary>A ranking will need its postings, so it keeps those that it reads.</summary>
    public bool IsScored { get; set; }

    /// <summary>Its matches differ in their terms or frequencies, so a ranking needs <see cref="HitsOf"/>.</summary>
    public bool HasHits => Kind == Items.Word || (Kind == Items.Tag && !IsOneTerm);

    /// <summary>The name of its postings without a number, if it stands for just one tag or one form of a word.</summary>
    public byte[]? OnlyTerm => IsOneTerm && Forms is null && (Kind is Items.Tag or Items.Word) ? start : null;

    private bool IsOneTerm => test is null && start.Length > termAt && start[^1] == 0;

    public static PostingRange OfTag(Field field, TermPattern tag)
    {
        byte[] first = [.. Items.Of(Items.Tag, field), .. tag.Prefix];
        return new PostingRange(first, Items.EndOf(first), first.Length - tag.Prefix.Length, tag.Test);
    }

    public static PostingRange OfWord(Field[] fields, TermPattern word)
    {
        byte[] first = [Items.Word, .. word.Prefix];
        return new PostingRange(first, Items.EndOf(first), 1, word.Test) { TextFields = fields, Forms = word.Stemmed };
    }

    public static PostingRange OfMissing(Field field) => new(Items.Of(Items.Missing, field), Items.EndOf(Items.Of(Items.Missing, field)));

    public static PostingRange OfNumbers(Field field, ScoreRange range, byte kind = Items.Numeric, TermTest? test = null)
    {
        var prefix = Items.Of(kind, field);
        return new PostingRange(Bound(range.Min, isAbove: range.MinExclusive), Bound(range.Max, isAbove: !range.MaxExclusive), prefix.Length, test);

        byte[] Bound(double number, bool isAbove)
        {
            byte[] name = [.. prefix, .. new byte[ScoreBytes.Length]];
            ScoreBytes.Write(name.AsSpan(prefix.Length), number, isAbove ? 1u : 0);
            return name;
        }
    }

    public static Union OfArea(Field field, GeoArea area) => new([.. area.FindCells().Select(cell =>
        OfNumbers(field, cell.Scores, Items.Geo, term => area.Contains(GeoCell.PointOf(ScoreBytes.Read(term))) ? 0 : term.Length))]);

    public override List<long>? Select(IndexView index, long until)
    {
        var steps = until - index.Budget.Steps;
        if (_kept is { Among: null })
        {
            index.Budget.Spend(1);
            return _kept.Numbers.Count <= steps ? _kept.Numbers : null;
        }

        if (WordsOf(index) is { } words)
        {
            return words.Postings <= steps ? Keep(index, words.Read(candidates: null)).Numbers : null;
        }

        return TryReadAll(index, until)?.Numbers;
    }

    public override List<long> Narrow(IndexView index, List<long> candidates) =>
        Filter(index, candidates, Read(index, candidates, needsCounts: false).Numbers, areWanted: true);

    /// <summary>The hits of these documents, and maybe of others. It must be scored.</summary>
    public TermHits HitsOf(IndexView index, List<long> candidates) => Read(index, candidates, needsCounts: true);

    /// <summary>The documents that have its one tag.</summary>
    public long CountTag(IndexView index) =>
        _kept is not { Among: null } && index.Statistics.AreComplete ? index.Statistics.CountOf(start) : Select(index, long.MaxValue)!.Count;

    /// <inheritdoc cref="CountedWords.TryCount"/>
    public bool TryCountWord(IndexView index, HashSet<long> dead, out long count)
    {
        count = 0;
        return WordsOf(index) is { } words && words.TryCount(dead, out count);
    }

    /// <summary>The postings of all its words, in any field.</summary>
    public long CountPostings(IndexView index) => WordsOf(index)?.Postings ?? Walk(index, long.MaxValue).LongCount();

    /// <summary>Stands on each posting whose term matches.</summary>
    /// <inheritdoc cref="Clause.Select"/>
    public IEnumerable<IndexCursor> Walk(IndexView index, long until)
    {
        // The beginning that the last test has decided for.
        var decided = new List<byte>();
        var isWanted = test is null;
        for (var from = start; from is not null && from.SequenceCompareTo(end) < 0;)
        {
            using var postings = index.Scan(from, end);
            from = null;
            for (var passed = 0; from is null && index.Budget.Steps <= until && postings.MoveNext(); passed++)
            {
                index.Budget.Spend(1);
                if (test is not null && (decided.Count == 0 || !postings.Name.StartsWith(decided.AsSpan())))
                {
                    var name = postings.Name[..^Items.NumberBytes];
                    var unwanted = Test(index, name);
                    isWanted = unwanted == 0;
                    decided.Clear();
                    decided.AddRange(isWanted ? name : name[..(termAt + unwanted)]);
                    passed = 0;
                }

                if (isWanted)
                {
                    yield return postings;
                }
                else if (passed == PassedMax)
                {
                    from = Items.EndOf(decided.AsSpan());
                }
            }
        }
    }

    /// <summary>Whether this word of the query stands for a word of a document's field.</summary>
    public bool Matches(IndexView index, Field field, scoped in TextWords word)
    {
        index.Budget.Spend(1);
        if (!word.Name.StartsWith(start) || !TextFields!.Contains(field) || index.Schema.IsStopWord(word.Term))
        {
            return false;
        }

        return Forms is null || field.IsStemmed ? Test(index, word.Name) == 0 : word.Term.SequenceEqual(Forms.Word);
    }

    private int Test(IndexView index, ReadOnlySpan<byte> name)
    {
        index.Budget.Spend(name.Length);
        return test?.Invoke(name[termAt..^1]) ?? 0;
    }

    /// <summary>Null: only a walk finds its terms.</summary>
    private CountedWords? WordsOf(IndexView index)
    {
        if (_words is null && Kind == Items.Word && (Forms is not null || IsOneTerm) && index.Statistics.AreComplete)
        {
            _words = new CountedWords(index, this, Forms?.Word ?? start[termAt..^1]);
        }

        return _words;
    }

    private TermHits Read(IndexView index, List<long> candidates, bool needsCounts)
    {
        if (_kept is not null && (_kept.Among is not { } among || Filter(index, candidates, among, areWanted: false).Count == 0))
        {
            return _kept;
        }

        if (WordsOf(index) is { } words)
        {
            return Keep(index, words.Read(candidates));
        }

        var until = needsCounts && !index.Statistics.AreComplete ? long.MaxValue : index.Budget.Steps + ((long)ProbeSteps * candidates.Count);
        return TryReadAll(index, until) ?? Probe(index, candidates);
    }

    private TermHits Keep(IndexView index, TermHits hits)
    {
        if (IsScored && index.Budget.TryCache(hits.Bytes - (_kept?.Bytes ?? 0)))
        {
            _kept = hits;
        }

        return hits;
    }

    /// <inheritdoc cref="Clause.Select"/>
    private TermHits? TryReadAll(IndexView index, long until)
    {
        var areScored = IsScored && HasHits;
        var hits = new TermHits(index, this, areScored);
        var term = areScored || Kind == Items.Word ? new List<byte>() : null;
        foreach (var posting in Walk(index, until))
        {
            var name = posting.Name;
            var number = Items.NumberOf(name);
            if (term is null)
            {
                hits.AddMatch(number);
                continue;
            }

            if (!name[..^Items.NumberBytes].SequenceEqual(term.AsSpan()))
            {
                term.Clear();
                term.AddRange(name[..^Items.NumberBytes]);
                hits.BeginTerm(term.AsSpan());
            }

            _ = hits.Add(number, posting.Value);
        }

        return index.Budget.Steps > until ? null : Keep(index, hits.End());
    }

    /// <summary>Finds the first matching term in each candidate's own list of postings.</summary>
    private TermHits Probe(IndexView index, List<long> candidates)
    {
        var areScored = IsScored && HasHits && index.Statistics.AreComplete;
        var hits = new TermHits(index, this, areScored) { Among = candidates };
        foreach (var number in index.Ahead.Postings(candidates))
        {
            var name = AddFirstMatch(index, hits, number);
            if (areScored && !name.IsEmpty)
            {
                hits.EndTerm(index.Statistics.CountOf(name));
            }
        }

        return areScored || !HasHits ? Keep(index, hits) : hits;
    }

    /// <returns>The name of the posting. Empty: none matches.</returns>
    private ReadOnlySpan<byte> AddFirstMatch(IndexView index, TermHits hits, long number)
    {
        var postings = index.PostingsOf(number);
        for (var name = postings.String(); !name.IsEmpty && name.SequenceCompareTo(end) < 0; name = postings.String())
        {
            var value = postings.String();
            if (name.SequenceCompareTo(start) >= 0 && Test(index, name) == 0)
            {
                hits.BeginTerm(name);
                if (hits.Add(number, value))
                {
                    return name;
                }
            }
        }

        return default;
    }
}
