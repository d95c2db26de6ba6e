using System.Runtime.InteropServices;
using KvNode.Search.Records;
using Scored = (double Score, long Number);

namespace KvNode.Search.Queries.Scores;

/// <summary>The scores of a query's matches, and the best of them.</summary>
/// <remarks>The postings alone give each match a score that it cannot exceed. Only those whose bound may reach the best need their norms or their text.</remarks>
/// <param name="isNearest">The matches are those of a KNN behind the query.</param>
internal sealed class Ranking(IndexView index, Clause query, Scorer scorer, Matches matches, bool isNearest)
{
    private const int ResultBytes = 96;
    private const int ScoringBytes = 32;

    // Bounds pay with more than so many matches for a result, and more than so many documents for a match.
    private const int SparseRatio = 4;

    // Of all documents it lists so many at first, and then so many times more.
    private const int FirstListed = 64;
    private const int Growth = 16;

    private List<long> _numbers = [];
    private double[] _scores = [];
    private double? _highest;
    private WordDistance? _distance;

    [Flags]
    private enum Traits
    {
        None = 0,
        Word = 1,
        Tag = 2,
        Star = 4,
        Weight = 8,
        Optional = 16,
        UnionWithTag = 32,
        Choice = 64,
    }

    private bool NeedsDistance => scorer.DividesByDistance && !isNearest;

    /// <summary>Whether the scores decide the order. A filter's scores tell only the lengths of its documents, so it ranks only on request.</summary>
    public static bool Orders(IndexView index, Clause query, Scorer scorer, bool isRequested)
    {
        var traits = TraitsOf(query);
        if (scorer.IgnoresTags)
        {
            traits &= ~Traits.Tag;
        }

        if (scorer.Kind == ScorerKind.DocScore || (scorer.IsStandard && !Has(Traits.Word | Traits.Tag | Traits.Star)))
        {
            return false;
        }

        if (Has(Traits.Word | Traits.Optional))
        {
            return true;
        }

        var hasText = index.State.Words > 0;
        if (isRequested)
        {
            return hasText || Has(Traits.Choice);
        }

        return Has(Traits.UnionWithTag) && (hasText || Has(Traits.Weight));

        bool Has(Traits any) => (traits & any) != Traits.None;
    }

    /// <summary>Lets the terms of a query keep the postings that they read from now on. A ranking needs that.</summary>
    public static void KeepHits(Clause clause)
    {
        if (clause is PostingRange { Kind: Items.Word or Items.Tag } range)
        {
            range.IsScored = true;
        }

        foreach (var part in clause.Ranked)
        {
            KeepHits(part);
        }
    }

    /// <summary>It scores all matches, unless <see cref="Best"/> or <see cref="Prepare"/> has had this one.</summary>
    public double ScoreOf(long number)
    {
        if (scorer.Kind == ScorerKind.Bm25StdNorm && _highest is null)
        {
            _highest = new Ranking(index, query, scorer, matches, isNearest).FindBest(1)[0].Score;
        }

        var at = _numbers.BinarySearch(number);
        while (at < 0)
        {
            Invariant.Check(_numbers.Count < matches.Count, "only a match has a score");
            ScoreExactly(matches.Listed ?? ListFirst(FirstListed + ((long)Growth * _numbers.Count)));
            at = _numbers.BinarySearch(number);
        }

        return _highest > 0 ? _scores[at] / _highest.Value : _scores[at];
    }

    /// <summary>Scores just these matches.</summary>
    public void Prepare(List<long> numbers)
    {
        if (numbers.Exists(number => _numbers.BinarySearch(number) < 0))
        {
            ScoreExactly(Clause.SortDistinct([.. numbers]));
        }
    }

    /// <summary>The highest score comes first. Of equal scores the older document does.</summary>
    public List<long> Best(long count)
    {
        var best = count > 0 ? FindBest(count) : [];
        if (scorer.Kind == ScorerKind.Bm25StdNorm && best.Count > 0)
        {
            _highest = best[0].Score;
        }

        return best.ConvertAll(static result => result.Number);
    }

    private static Traits TraitsOf(Clause clause)
    {
        var traits = clause.Weight == 1 ? Traits.None : Traits.Weight;
        foreach (var part in clause.Ranked)
        {
            traits |= TraitsOf(part);
        }

        return traits | clause switch
        {
            PostingRange { Kind: Items.Word } => Traits.Word,
            PostingRange { Kind: Items.Tag, HasHits: true } => Traits.Tag | Traits.Choice,
            PostingRange { Kind: Items.Tag } => Traits.Tag,
            Everything { Ranked: [] } => Traits.Star,
            Everything => Traits.Optional,
            Union when traits.HasFlag(Traits.Tag) => Traits.UnionWithTag | Traits.Choice,
            Union => Traits.Choice,
            _ => Traits.None,
        };
    }

    private static int Order(Scored left, Scored right)
    {
        var order = right.Score.CompareTo(left.Score);
        return order != 0 ? order : left.Number.CompareTo(right.Number);
    }

    private List<long> ListFirst(long count)
    {
        count = Math.Min(count, matches.Count);
        index.Budget.Fit(3 * sizeof(long) * count);
        return [.. matches.Numbers.Take((int)count)];
    }

    /// <summary>The best are among these. Under <c>~</c> all documents match, but only some score.</summary>
    private List<long> Contenders(long count)
    {
        if (matches.Listed is null && query is Everything { Ranked: [var optional] })
        {
            return Clause.SortDistinct([.. new Matches(index, optional).Numbers, .. ListFirst(count)]);
        }

        return matches.Listed ?? ListFirst(matches.Count);
    }

    private List<Scored> FindBest(long count)
    {
        var numbers = Contenders(count);
        if (numbers.Count / SparseRatio <= count || !(NeedsDistance || LengthsCostMuch(numbers)))
        {
            ScoreExactly(numbers);
            return Top(_numbers, _scores, count);
        }

        var bounds = Score(numbers, isExact: false);
        index.Budget.Hold((long)sizeof(double) * bounds.Length);
        ScoreExactly(Clause.SortDistinct(Top(numbers, bounds, count).ConvertAll(static result => result.Number)));
        var best = Top(_numbers, _scores, count);
        var rivals = new List<long>();
        for (var i = 0; i < bounds.Length; i++)
        {
            if (Order((bounds[i], numbers[i]), best[^1]) <= 0)
            {
                index.Budget.Add(rivals, numbers[i]);
            }
        }

        if (rivals.Count <= best.Count)
        {
            return best;
        }

        ScoreExactly(rivals);
        return Top(_numbers, _scores, count);
    }

    private bool LengthsCostMuch(List<long> numbers) =>
        scorer.IsStandard && (!index.Statistics.AreComplete || numbers.Count < index.State.LastNumber / SparseRatio) && query.Words.Any();

    private List<Scored> Top(List<long> numbers, double[] scores, long count)
    {
        var best = new TopK<Scored>(count, Order, index.Budget, static _ => ResultBytes);
        var least = double.NegativeInfinity;
        for (var i = 0; i < scores.Length; i++)
        {
            if (scores[i] > least)
            {
                best.Offer((scores[i], numbers[i]));
                least = best.IsFull ? best.Worst.Score : least;
            }
        }

        var sorted = best.Sorted();
        index.Budget.Hold((long)-ResultBytes * sorted.Count);
        return sorted;
    }

    private void ScoreExactly(List<long> numbers)
    {
        var scores = Score(numbers, isExact: true);
        index.Budget.Hold((long)sizeof(double) * (scores.Length - _scores.Length));
        _numbers = numbers;
        _scores = scores;
    }

    /// <param name="isExact">Otherwise a score may be too high.</param>
    private double[] Score(List<long> numbers, bool isExact)
    {
        var heldBytes = (long)ScoringBytes * numbers.Count;
        index.Budget.Hold(heldBytes);

        // The star before a KNN is no term.
        var hasTerms = scorer.Kind != ScorerKind.DocScore && !(isNearest && query is Everything { Ranked: [] });
        var norms = hasTerms ? NormsOf(numbers, isExact) : new uint[numbers.Count];
        var scores = hasTerms ? new ScoreSums(index, scorer, numbers, norms).Of(query) : new double[numbers.Count];
        for (var i = 0; i < scores.Length; i++)
        {
            // Weights may multiply to infinity, and then meet a 0.
            scores[i] = double.MaxNumber(0, scorer.OfDocument(scores[i], norms[i], (float)index.Schema.Score));
        }

        if (isExact && NeedsDistance)
        {
            _distance ??= new WordDistance(index, query);
            _distance.Divide(numbers, scores);
        }

        index.Budget.Hold(-heldBytes);
        return scores;
    }

    private uint[] NormsOf(List<long> numbers, bool isExact)
    {
        if (scorer.DividesByNorm || (scorer.IsStandard && isExact))
        {
            return index.Statistics.NormsOf(numbers, isLength: scorer.Kind != ScorerKind.TfIdf);
        }

        return scorer.IsStandard ? LengthBoundsOf(numbers) : new uint[numbers.Count];
    }

    /// <summary>A document without any word of the query gets 0.</summary>
    private uint[] LengthBoundsOf(List<long> numbers)
    {
        var bounds = new uint[numbers.Count];
        foreach (var word in query.Words)
        {
            var hits = word.HitsOf(index, numbers);
            foreach (var some in (ReadOnlySpan<List<TermHit>>)[hits.OfWord, hits.OfForms, hits.OfBareStem])
            {
                var all = new NumberCursor(numbers);
                foreach (ref readonly var hit in CollectionsMarshal.AsSpan(some))
                {
                    if (all.TrySeek(hit.Number))
                    {
                        bounds[all.Position] = hit.LengthBound;
                    }
                }
            }
        }

        return bounds;
    }
}
