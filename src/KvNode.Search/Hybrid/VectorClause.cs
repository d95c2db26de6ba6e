using KvNode.Search.Queries;
using KvNode.Search.Schemas;

namespace KvNode.Search.Hybrid;

/// <summary><c>VSIM @field vector [KNN count K k … | RANGE count RADIUS radius …] [FILTER [count] query …] [YIELD_SCORE_AS name]</c></summary>
internal sealed class VectorClause : HybridClause
{
    private const int DefaultNeighbors = 10;

    private readonly Field _field;
    private readonly VectorForm _form;
    private readonly byte[] _vector;
    private long _most = DefaultNeighbors;
    private double _radius = double.PositiveInfinity;
    private byte[] _filter = [(byte)'*'];
    private Query _query = null!;

    public VectorClause(IndexView index, SearchArgs args)
    {
        var name = args.Next();
        if (!name.StartsWith('@'))
        {
            throw new SearchException("Missing @ prefix for vector field name");
        }

        _field = index.Find(name[1..]) ?? throw new SearchException($"Unknown field `{SearchException.Show(name[1..])}`");
        _form = _field.Vector ?? throw new SearchException($"Expected a VECTOR field `{SearchException.Show(_field.Name)}`");
        _vector = args.Bytes();
        if (args.Take("KNN"))
        {
            ReadMethod(args.Counted(), "KNN", required: "K");

            // go-redis does not count it.
            if (args.Take("SHARD_K_RATIO"))
            {
                _ = args.Number();
            }
        }
        else if (args.Take("RANGE"))
        {
            ReadMethod(args.Counted(), "RANGE", required: "RADIUS");
        }

        // As in Redis, a FILTER behind the alias is a step.
        if (args.Take("FILTER"))
        {
            ReadFilter(args);
        }

        _ = TryReadAlias(args);
    }

    // The vector itself may stand in place of a parameter, and its first byte may be a dollar sign.
    private bool IsParameter => _vector is [(byte)'$', ..] && (_vector.Length != _form.Bytes || !_vector.AsSpan().ContainsAnyExceptInRange((byte)'!', (byte)'~'));

    /// <param name="text">It has the parameters.</param>
    public void Parse(Query text, int window)
    {
        _query = text.WithText(_filter);
        ParseWithoutVectors(_query, "VSIM FILTER");
        var bytes = IsParameter ? text.Parameter(_vector.AsSpan(1).ToText()) : _vector;
        _query.Nearest = new VectorSearch(_field, FieldParser.VectorOf(_form, bytes)) { Most = Math.Min(_most, window), Radius = _radius };
    }

    public void Run()
    {
        var matches = _query.Run(needsScores: false);
        var distances = _query.Nearest!.Distances;
        _query.Index.Budget.Hold(matches.Count * Hit.Bytes);
        Hits = [.. matches.Numbers.OrderBy(number => distances[number]).Select(number => new Hit(number, SimilarityOf(distances[number])))];
    }

    private double SimilarityOf(double distance) => _form.Metric == VectorMetric.L2 ? 1 / (1 + distance) : 1 - (distance / 2);

    private void ReadMethod(SearchArgs args, string method, string required)
    {
        while (args.HasMore)
        {
            if (TryReadAlias(args))
            {
                continue;
            }

            var option = NextOption(args);
            switch (method, option)
            {
                case ("KNN", "K"):
                    _most = args.Integer(1, long.MaxValue);
                    break;
                case ("RANGE", "RADIUS"):
                    _radius = args.Number();
                    _most = long.MaxValue;
                    break;
                case ("KNN", "EF_RUNTIME" or "SHARD_K_RATIO") or ("RANGE", "EPSILON"):
                    _ = args.Number();
                    break;
                default:
                    throw Unknown(option, method);
            }
        }

        if (!Has(required))
        {
            throw new SearchException($"Missing required argument {required}");
        }
    }

    private void ReadFilter(SearchArgs args)
    {
        if (!args.IsAtCount)
        {
            _filter = args.Bytes();
            return;
        }

        var words = args.Counted();
        _filter = words.Bytes();
        while (words.HasMore)
        {
            var option = NextOption(words);
            if (option == "BATCH_SIZE")
            {
                _ = words.Integer(1, long.MaxValue);
            }
            else if (option != "POLICY")
            {
                throw Unknown(option, "FILTER");
            }
            else if (!words.Take("ADHOC") && !words.Take("BATCHES"))
            {
                throw words.Bad("Expected ADHOC or BATCHES");
            }
        }
    }
}
