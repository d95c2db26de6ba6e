using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>The part that FT.SEARCH and FT.AGGREGATE share. The caller reads the options, then calls <see cref="Parse"/> and <see cref="Run"/>.</summary>
internal sealed class Query(IndexView index, byte[] text)
{
    private Dictionary<string, byte[]> _parameters = new(StringComparer.Ordinal);
    private Clause _filter = null!;
    private Matches _matches = null!;
    private double[]? _scores;
    private int _scoreAt;
    private string? _lackingScorer;

    public IndexView Index => index;

    public int Dialect { get; set; } = 1;

    public bool IsVerbatim { get; private set; }

    /// <summary>A word without a field is searched in these.</summary>
    public Field[] TextFields { get; set; } = Array.FindAll(index.Fields, static field => field.Kind == FieldKind.Text);

    /// <summary>Options add clauses that each result must match.</summary>
    public List<Clause> Conditions { get; } = [];

    /// <summary>The KNN behind the filter; null for most.</summary>
    public VectorSearch? Nearest { get; set; }

    /// <summary>That one, and each VECTOR_RANGE.</summary>
    public List<VectorSearch> Vectors { get; } = [];

    public IEnumerable<string> DistanceNames => Vectors.Select(static vector => vector.Alias).OfType<string>();

    /// <summary>Of each intersection that has no attributes of its own.</summary>
    public Proximity Proximity { get; private set; }

    /// <summary>The words that a result may have; negated ones are not among them.</summary>
    public IEnumerable<PostingRange> Words => _filter.Words;

    public bool IsRanked { get; private set; }

    /// <returns>False: it is no option of both commands.</returns>
    public bool TryReadOption(string option, SearchArgs args)
    {
        switch (option)
        {
            case "VERBATIM":
                IsVerbatim = true;
                return true;
            case "SLOP":
                Proximity = Proximity.WithSlop(args.Integer(-1, int.MaxValue));
                return true;
            case "INORDER":
                Proximity = Proximity with { IsInOrder = true };
                return true;
            case "DIALECT":
                Dialect = (int)args.Integer(1, 4);
                index.ShowsAllMatches = Dialect >= 3 && index.Schema.IsJson;
                return true;
            case "TIMEOUT":
                index.Budget.TimeoutMs = args.Integer(0, long.MaxValue) is > 0 and var timeoutMs ? timeoutMs : long.MaxValue;
                return true;
            case "LANGUAGE":
                Schema.ReadLanguage(args);
                return true;
            case "SCORER":
                _lackingScorer = args.Option() is not ("BM25" or "BM25STD") and var scorer ? scorer : null;
                return true;
            case "PARAMS":
                for (var pairs = args.Counted(); pairs.HasMore;)
                {
                    var name = pairs.Next();
                    _ = _parameters.TryAdd(name, pairs.Bytes()) ? 0 : throw new SearchException($"Duplicate parameter `{SearchException.Show(name)}`");
                }

                return true;
            default:
                return option is "WITHCOUNT" or "WITHOUTCOUNT";
        }
    }

    public byte[] Parameter(string name)
    {
        var value = _parameters.GetValueOrDefault(name) ?? throw new SearchException($"No such parameter `{SearchException.Show(name)}`");

        // A query may name a long one many times.
        index.Budget.Hold(4L * value.Length);
        index.Budget.Spend(value.Length / 16);
        return value;
    }

    /// <summary>Another query with the same parameters and dialect.</summary>
    public Query WithText(byte[] other) => new(index, other) { _parameters = _parameters, Dialect = Dialect };

    public void Parse()
    {
        index.RequireBuilt();
        _filter = new QueryParser(this, new Scanner(text, index.Budget)).Read();
        _filter = Conditions.Count == 0 ? _filter : new Intersection([.. Conditions, _filter]);
        IsRanked = Words.Any();
    }

    /// <param name="needsScores">Otherwise the scorer does not matter. redis-py names TFIDF in each FT.AGGREGATE.</param>
    public Matches Run(bool needsScores)
    {
        _matches = needsScores && _lackingScorer is not null ? throw SearchException.Lacks($"the scorer {_lackingScorer}") : new Matches(index, _filter);
        return _matches = Nearest is null ? _matches : new Matches(index, Nearest.Find(index, _matches));
    }

    public double ScoreOf(long number) =>
        IsRanked ? (_scores ??= Ranking.Score(index, _filter, _matches.Listed!))[_scoreAt = Ranking.Find(_matches.Listed!, number, _scoreAt)] : index.Schema.Score;

    /// <summary>Finds the distance of a result; null: the query has none of this name.</summary>
    public Func<long, Value>? DistanceNamed(string name) => Vectors.Find(vector => vector.Alias == name) is { } named
        ? number => named.Distances.TryGetValue(number, out var distance) ? distance : default(Value)
        : null;
}
