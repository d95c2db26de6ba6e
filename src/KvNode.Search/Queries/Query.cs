using KvNode.Search.Expressions;
using KvNode.Search.Queries.Scores;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>The part that FT.SEARCH and FT.AGGREGATE share. The caller reads the options, then calls <see cref="Parse"/> and <see cref="Run"/>.</summary>
internal sealed class Query(IndexView index, byte[] text)
{
    private Dictionary<string, byte[]> _parameters = new(StringComparer.Ordinal);
    private Clause _filter = null!;
    private Ranking _ranking = null!;
    private Scorer _scorer = Scorer.Default;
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
    public Clause[] Sought => TextWords.SoughtBy(_filter);

    /// <summary>It stems the query's words. The documents keep the stems of their index's language.</summary>
    public Language Language { get; private set; } = index.Schema.Language;

    /// <summary>The client reads the scores, or has named a scorer. Set it before <see cref="Parse"/>.</summary>
    public bool AsksForScores { get; set; }

    /// <inheritdoc cref="Scorer.IgnoresTags"/>
    public bool IgnoresTags
    {
        get => _scorer.IgnoresTags;
        init => _scorer = _scorer with { IgnoresTags = value };
    }

    /// <inheritdoc cref="Ranking.Orders"/>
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
                var timeoutMs = args.Integer(0, long.MaxValue);
                index.Budget.TimeoutMs = timeoutMs > 0 ? timeoutMs : long.MaxValue;
                return true;
            case "LANGUAGE":
                Language = Language.Read(args);
                return true;
            case "SCORER":
                ReadScorer(args.Option());
                return true;
            case "BM25STD_TANH_FACTOR":
                _scorer = _scorer with { TanhFactor = args.Integer(1, Scorer.TanhFactorMax) };
                return true;
            case "PARAMS":
                ReadParameters(args.Counted());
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
        if (Conditions.Count > 0)
        {
            _filter = new Intersection([.. Conditions, _filter]);
        }

        IsRanked = Ranking.Orders(index, _filter, _scorer, AsksForScores);
    }

    /// <param name="needsScores">The caller will ask for scores or for the best. Otherwise the scorer does not matter.</param>
    public Matches Run(bool needsScores)
    {
        if (needsScores)
        {
            RequireScorer();
        }

        // A KNN leaves few matches, so their postings are cheaper to look up than those of its filter are to keep.
        if (needsScores && Nearest is null)
        {
            Ranking.KeepHits(_filter);
        }

        var matches = new Matches(index, _filter);
        if (Nearest is not null)
        {
            matches = new Matches(index, Nearest.Find(index, matches));
        }

        if (needsScores)
        {
            Ranking.KeepHits(_filter);
            _ranking = new Ranking(index, _filter, _scorer, matches, isNearest: Nearest is not null);
        }

        return matches;
    }

    /// <summary>The number of matches. A caller that needs no results calls this in place of <see cref="Run"/>.</summary>
    public long Count()
    {
        RequireScorer();
        return Nearest is null ? Matches.CountOf(index, _filter) : Run(needsScores: false).Count;
    }

    /// <inheritdoc cref="Ranking.Best"/>
    public List<long> Best(long count) => _ranking.Best(count);

    /// <inheritdoc cref="Ranking.Prepare"/>
    public void PrepareScores(List<long> numbers) => _ranking.Prepare(numbers);

    /// <inheritdoc cref="Ranking.ScoreOf"/>
    public double ScoreOf(long number) => _ranking.ScoreOf(number);

    /// <summary>Finds the distance of a result; null: the query has none of this name.</summary>
    public Func<long, Value>? DistanceNamed(string name)
    {
        var named = Vectors.Find(vector => vector.Alias == name);
        if (named is null)
        {
            return null;
        }

        return number => named.Distances.TryGetValue(number, out var distance) ? distance : default(Value);
    }

    private void RequireScorer()
    {
        if (_lackingScorer is not null)
        {
            throw SearchException.Lacks($"the scorer {_lackingScorer}");
        }
    }

    private void ReadScorer(string name)
    {
        var kind = Scorer.KindOf(name);
        _lackingScorer = kind is null ? name : null;
        _scorer = _scorer with { Kind = kind ?? ScorerKind.Bm25Std };
        AsksForScores = true;
    }

    private void ReadParameters(SearchArgs pairs)
    {
        while (pairs.HasMore)
        {
            var name = pairs.Next();
            if (!_parameters.TryAdd(name, pairs.Bytes()))
            {
                throw new SearchException($"Duplicate parameter `{SearchException.Show(name)}`");
            }
        }
    }
}
