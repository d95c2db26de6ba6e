using KvNode.Search.Records;

namespace KvNode.Search.Queries;

/// <summary>Okapi BM25, from the postings alone. The forms of a word, and the words of a pattern, count as one word.</summary>
internal static class Ranking
{
    private const double Saturation = 1.2;
    private const double LengthWeight = 0.75;

    /// <returns>The score of each of the documents.</returns>
    public static double[] Score(IndexView index, Clause query, List<long> numbers)
    {
        index.Budget.Hold((long)numbers.Count * sizeof(double));
        var scores = new double[numbers.Count];
        Add(query, index.Schema.Score);
        return scores;

        void Add(Clause clause, double weight)
        {
            if (clause is PostingRange { TextFields: not null } word && numbers.Count > 0)
            {
                AddWord(index, Count(index, word), weight * word.Weight, numbers, scores);
            }

            foreach (var part in clause.Ranked)
            {
                Add(part, weight * clause.Weight);
            }
        }
    }

    /// <summary>A binary search that first tries the position behind the last result.</summary>
    public static int Find(List<long> numbers, long number, int last) =>
        last >= 0 && last + 1 < numbers.Count && numbers[last + 1] == number ? last + 1 : numbers.BinarySearch(number);

    private static void AddWord(IndexView index, List<Occurrence> all, double weight, List<long> numbers, double[] scores)
    {
        var documents = index.State.Documents;
        var rarity = Math.Log(1 + ((documents - all.Count + 0.5) / (all.Count + 0.5)));
        var (meanWords, at) = ((double)index.State.Words / documents, -1);
        foreach (var (number, frequency, words) in all)
        {
            if ((at = Find(numbers, number, at)) >= 0)
            {
                scores[at] += weight * rarity * frequency * (Saturation + 1) / (frequency + (Saturation * (1 - LengthWeight + (LengthWeight * words / meanWords))));
            }
        }
    }

    /// <summary>One occurrence for each document that has the word.</summary>
    private static List<Occurrence> Count(IndexView index, PostingRange word)
    {
        var (all, isSorted, count) = (new List<Occurrence>(), true, 0);
        foreach (var posting in word.Walk(index, long.MaxValue))
        {
            var name = posting.Name;
            var value = posting.Value;
            if (word.FrequencyOf(name[..^Items.NumberBytes], value) is { } frequency)
            {
                index.Budget.Add(all, new Occurrence(Items.NumberOf(name), (float)frequency, (int)new Packed(value).Number()));
                isSorted &= all.Count == 1 || all[^2].Number < all[^1].Number;
            }
        }

        if (isSorted)
        {
            return all;
        }

        all.Sort(static (left, right) => left.Number.CompareTo(right.Number));
        for (var i = 0; i < all.Count; i++)
        {
            var earlier = count > 0 && all[count - 1].Number == all[i].Number ? all[--count].Frequency : 0;
            all[count++] = all[i] with { Frequency = all[i].Frequency + earlier };
        }

        all.RemoveRange(count, all.Count - count);
        return all;
    }

    private readonly record struct Occurrence(long Number, float Frequency, int Words);
}
