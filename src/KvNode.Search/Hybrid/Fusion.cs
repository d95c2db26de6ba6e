using KvNode.Protocol.Resp;

namespace KvNode.Search.Hybrid;

/// <summary><c>[COMBINE RRF count [CONSTANT c] … | COMBINE LINEAR count [ALPHA a BETA b] …]</c>, with <c>[WINDOW n] [YIELD_SCORE_AS name]</c>.
/// The defaults are Redis's.</summary>
internal sealed class Fusion : HybridClause
{
    private readonly string _method = "RRF";
    private double _constant = 60;
    private double _textWeight = 0.3;
    private double _vectorWeight = 0.7;

    public Fusion(SearchArgs args)
    {
        if (!args.Take("COMBINE"))
        {
            return;
        }

        _method = args.Option();
        if (_method is not ("RRF" or "LINEAR"))
        {
            throw new SearchException($"Unknown COMBINE method `{SearchException.Show(_method)}`");
        }

        // redis-py and go-redis send no count for a method without options.
        if (args.IsAtCount)
        {
            ReadOptions(args.Counted());
        }

        _ = TryReadAlias(args);
    }

    /// <summary>So many of each query's best documents take part.</summary>
    public int Window { get; private set; } = 20;

    public void Run(List<Hit> text, List<Hit> vector)
    {
        var sums = new Dictionary<long, double>();
        Add(sums, text, _textWeight);
        Add(sums, vector, _vectorWeight);
        Hits = [.. sums.Select(static sum => new Hit(sum.Key, sum.Value))];
        Hits.Sort(Hit.Compare);
    }

    private static double ReadWeight(SearchArgs args)
    {
        if (!RespDouble.TryParse(args.Bytes(), out var weight) || !double.IsFinite(weight))
        {
            throw args.Bad("Expected a number");
        }

        return weight;
    }

    private void Add(Dictionary<long, double> sums, List<Hit> hits, double weight)
    {
        for (var rank = 1; rank <= hits.Count; rank++)
        {
            var hit = hits[rank - 1];
            var share = _method == "RRF" ? 1 / (_constant + rank) : weight * hit.Score;
            sums[hit.Number] = sums.GetValueOrDefault(hit.Number) + share;
        }
    }

    private void ReadOptions(SearchArgs args)
    {
        while (args.HasMore)
        {
            if (TryReadAlias(args))
            {
                continue;
            }

            var option = NextOption(args);
            switch (_method, option)
            {
                case (_, "WINDOW"):
                    Window = (int)args.Integer(1, SearchLimits.ResultsMax);
                    break;
                case ("RRF", "CONSTANT"):
                    _constant = args.Number();
                    break;
                case ("LINEAR", "ALPHA"):
                    _textWeight = ReadWeight(args);
                    break;
                case ("LINEAR", "BETA"):
                    _vectorWeight = ReadWeight(args);
                    break;
                default:
                    throw Unknown(option, _method);
            }
        }

        if (Has("ALPHA") != Has("BETA"))
        {
            throw new SearchException($"Missing value for {(Has("ALPHA") ? "BETA" : "ALPHA")}");
        }
    }
}
