using System.Runtime.InteropServices;
using KvNode.Search.Records;

namespace KvNode.Search.Queries.Scores;

/// <summary>Adds up the terms of a query for some of its matches, one term at a time. A part that a document does not match adds nothing.</summary>
/// <param name="norms">One for each of the numbers.</param>
internal sealed class ScoreSums(IndexView index, Scorer scorer, List<long> numbers, uint[] norms)
{
    // So many additions take as long as a step of a walk.
    private const int AdditionsPerStep = 8;

    public double[] Of(Clause query)
    {
        var sums = new double[numbers.Count];
        Add(query, numbers, areMatches: true, outerWeight: 1, sums);
        return sums;
    }

    /// <param name="areMatches">All candidates are known to match the clause.</param>
    private void Add(Clause clause, List<long> candidates, bool areMatches, double outerWeight, double[] sums)
    {
        if (candidates.Count == 0 || (scorer.IgnoresTags && clause is PostingRange { Kind: Items.Tag }))
        {
            return;
        }

        var weight = outerWeight * clause.Weight;
        switch (clause)
        {
            case PostingRange { HasHits: true } terms:
                AddTerms(terms, candidates, outerWeight, sums);
                break;
            case PostingRange { Kind: Items.Tag } tag:
                AddOnce(Matching(), weight * scorer.IdfOf(tag.CountTag(index), index.State.Documents), sums);
                break;
            case PostingRange { Kind: Items.Numeric or Items.Geo } when !scorer.IsStandard:
            case Everything { Ranked: [] }:
                AddOnce(Matching(), weight, sums);
                break;
            case Union or Everything:
                AddAlternatives(clause.Ranked, (part, target) => Add(part, candidates, areMatches: false, weight, target), sums);
                break;
            case { Ranked.Count: > 0 }:
                var matches = Matching();
                var heldBytes = areMatches ? 0 : (long)matches.Capacity * sizeof(long);
                index.Budget.Hold(heldBytes);
                foreach (var part in clause.Ranked)
                {
                    Add(part, matches, areMatches: true, weight, sums);
                }

                index.Budget.Hold(-heldBytes);
                break;
        }

        List<long> Matching() => areMatches ? candidates : clause.Narrow(index, candidates);
    }

    /// <summary>DISMAX takes the best of them, and the other scorers all.</summary>
    private void AddAlternatives<T>(IReadOnlyList<T> parts, Action<T, double[]> add, double[] sums)
    {
        if (scorer.Kind != ScorerKind.DisMax)
        {
            foreach (var part in parts)
            {
                add(part, sums);
            }

            return;
        }

        var heldBytes = 2L * sizeof(double) * sums.Length;
        index.Budget.Hold(heldBytes);
        double[] before = [.. sums];
        var own = new double[sums.Length];
        foreach (var part in parts)
        {
            index.Budget.Spend(sums.Length / AdditionsPerStep);
            before.CopyTo(own, 0);
            add(part, own);
            for (var i = 0; i < sums.Length; i++)
            {
                sums[i] = Math.Max(sums[i], own[i]);
            }
        }

        index.Budget.Hold(-heldBytes);
    }

    /// <summary>As in Redis, the weight of a single word does not reach its stem.</summary>
    private void AddTerms(PostingRange terms, List<long> candidates, double outerWeight, double[] sums)
    {
        var hits = terms.HitsOf(index, candidates);
        (List<TermHit> Found, double Weight)[] parts = [(hits.OfWord, outerWeight * terms.Weight), (hits.OfForms, outerWeight), (hits.OfBareStem, outerWeight)];
        AddAlternatives(parts, (part, target) => AddHits(part.Found, hits.Documents, candidates, part.Weight, target), sums);
    }

    private void AddHits(List<TermHit> hits, List<long> documents, List<long> candidates, double weight, double[] sums)
    {
        index.Budget.Spend(1 + (hits.Count / AdditionsPerStep));
        var meanLength = index.Statistics.MeanLength;
        var wanted = new NumberCursor(candidates);
        var all = new NumberCursor(numbers);
        var term = -1;
        var factor = 0.0;
        foreach (ref readonly var hit in CollectionsMarshal.AsSpan(hits))
        {
            if (!all.TrySeek(hit.Number) || (candidates != numbers && !wanted.TrySeek(hit.Number)))
            {
                continue;
            }

            if (hit.Term != term)
            {
                term = hit.Term;
                factor = weight * scorer.IdfOf(documents[term], index.State.Documents);
            }

            sums[all.Position] += scorer.OfTerm(factor, hit.Frequency, norms[all.Position], meanLength);
        }
    }

    /// <summary>Adds a term that each of the documents has once.</summary>
    private void AddOnce(List<long> matches, double factor, double[] sums)
    {
        index.Budget.Spend(1 + (matches.Count / AdditionsPerStep));
        var meanLength = index.Statistics.MeanLength;
        var all = new NumberCursor(numbers);
        foreach (var number in matches)
        {
            _ = all.TrySeek(number);
            sums[all.Position] += scorer.OfTerm(factor, frequency: 1, norms[all.Position], meanLength);
        }
    }
}
