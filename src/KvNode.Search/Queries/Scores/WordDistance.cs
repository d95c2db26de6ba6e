using KvNode.Search.Schemas;

namespace KvNode.Search.Queries.Scores;

/// <summary>The divisor of TFIDF and of the older BM25: how far apart the outermost parts of a query are in a document.</summary>
/// <remarks>It is the root of the squared least distances between each part and the next. Like <see cref="Proximity"/>, this reads the documents.</remarks>
internal sealed class WordDistance
{
    private readonly IndexView _index;
    private readonly Field[] _fields;
    private readonly Clause[] _parts;
    private readonly Clause[][] _words;
    private readonly bool _isUnion;

    public WordDistance(IndexView index, Clause query)
    {
        var isPhrase = false;
        while (query.Ranked is [var only])
        {
            isPhrase |= query is Phrase or PairedPhrase;
            query = only;
        }

        _index = index;
        _fields = Array.FindAll(index.Fields, static field => field is { Kind: FieldKind.Text, IsIndexed: true });
        _isUnion = query is Union;
        _parts = [.. query.Ranked];
        if (!isPhrase && query is Intersection { Proximity.IsInOrder: false } && _parts.Length > 2)
        {
            // Redis puts the rarest part of an intersection first.
            _parts = [.. _parts.OrderBy(part => part is Everything ? long.MaxValue : part.Words.Sum(word => word.CountPostings(index)))];
        }

        _words = Array.ConvertAll(_parts, TextWords.SoughtBy);
    }

    public void Divide(List<long> numbers, double[] scores)
    {
        var parts = new int[numbers.Count];
        var partsWithWords = new int[numbers.Count];
        for (var part = 0; part < _parts.Length; part++)
        {
            var matches = _isUnion ? _parts[part].Narrow(_index, numbers) : numbers;
            var all = new NumberCursor(numbers);
            _index.Budget.Spend(matches.Count);
            foreach (var number in matches)
            {
                _ = all.TrySeek(number);
                parts[all.Position]++;
                partsWithWords[all.Position] += Math.Sign(_words[part].Length);
            }
        }

        var squares = new double[numbers.Count];
        foreach (var number in _index.Ahead.Documents(numbers.Where((_, at) => partsWithWords[at] > 1)))
        {
            squares[numbers.BinarySearch(number)] = SquaresOf(number);
        }

        for (var i = 0; i < scores.Length; i++)
        {
            scores[i] /= squares[i] > 0 ? Math.Floor(Math.Sqrt(squares[i])) : Math.Max(1, parts[i] - 1);
        }
    }

    /// <summary>As in Redis, the search ends at the first pair of neighbors.</summary>
    private static long LeastDistance(long[] first, long[] second)
    {
        var least = long.MaxValue;
        var left = 0;
        var right = 0;
        while (least > 1 && left < first.Length && right < second.Length)
        {
            least = Math.Min(least, Math.Abs(first[left] - second[right]));
            if (first[left] < second[right])
            {
                left++;
            }
            else
            {
                right++;
            }
        }

        return least;
    }

    private double SquaresOf(long number)
    {
        var sum = 0.0;
        long[]? previous = null;
        var parts = Proximity.Occurrences(_index, number, _fields, _words).GroupBy(static word => word.Part, static word => word.Position);
        foreach (var part in parts.OrderBy(static part => part.Key))
        {
            long[] positions = [.. part];
            if (previous is not null)
            {
                double distance = LeastDistance(previous, positions);
                sum += distance * distance;
            }

            previous = positions;
        }

        return sum;
    }
}
