using KvNode.Search.Queries;

namespace KvNode.Search.Hybrid;

/// <summary>A document and its score. A higher score sorts first, and then a lower number.</summary>
internal readonly record struct Hit(long Number, double Score)
{
    /// <summary>Of one in the lists and tables of a query.</summary>
    public const int Bytes = 256;

    public static int Compare(Hit left, Hit right)
    {
        var order = right.Score.CompareTo(left.Score);
        return order != 0 ? order : left.Number.CompareTo(right.Number);
    }
}

/// <summary>SEARCH, VSIM or COMBINE. Each ranks documents, and may give its score a name.</summary>
internal abstract class HybridClause
{
    private const string Yield = "YIELD_SCORE_AS";

    private readonly HashSet<string> _given = new(StringComparer.Ordinal);
    private Dictionary<long, double>? _scores;

    /// <summary>Null: the score has no name.</summary>
    public string? Alias { get; private set; }

    /// <summary>The best first.</summary>
    public List<Hit> Hits { get; protected set; } = [];

    /// <summary>Null for a document that is not among the <see cref="Hits"/>.</summary>
    public Value ScoreOf(long number)
    {
        _scores ??= Hits.ToDictionary(static hit => hit.Number, static hit => hit.Score);
        return _scores.TryGetValue(number, out var score) ? score : default(Value);
    }

    protected static SearchException Unknown(string option, string place) => new($"Unknown argument `{SearchException.Show(option)}` in {place}");

    protected static void ParseWithoutVectors(Query query, string place)
    {
        query.Parse();
        if (query.Vectors.Count > 0)
        {
            throw new SearchException($"Vector expressions are not allowed in FT.HYBRID {place}");
        }
    }

    protected bool Has(string option) => _given.Contains(option);

    /// <summary>Takes the next word, which the clause may have only once.</summary>
    protected string NextOption(SearchArgs args)
    {
        var option = args.Option();
        if (!_given.Add(option))
        {
            throw new SearchException($"Duplicate {option} argument");
        }

        return option;
    }

    /// <summary>Clients put it inside of a counted list, or behind it.</summary>
    protected bool TryReadAlias(SearchArgs args)
    {
        if (!args.Take(Yield))
        {
            return false;
        }

        if (Alias is not null)
        {
            throw new SearchException($"Duplicate {Yield} argument");
        }

        Alias = args.Next();
        return true;
    }
}
