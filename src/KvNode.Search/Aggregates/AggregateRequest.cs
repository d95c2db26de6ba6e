using KvNode.Search.Queries;

namespace KvNode.Search.Aggregates;

/// <summary>One FT.AGGREGATE: a query whose matches go through a <see cref="Pipeline"/>.</summary>
internal sealed class AggregateRequest(Query query)
{
    private readonly Pipeline _pipeline = new(query, "FT.AGGREGATE");
    private bool _hasScores;

    /// <inheritdoc cref="Pipeline.Total"/>
    public long Total => _pipeline.Total;

    /// <summary>0: the client wants no cursor.</summary>
    public int CursorRows { get; private set; }

    public int CursorIdleMs { get; private set; } = SearchLimits.CursorIdleMillisecondsMax;

    /// <returns>The rows are made as the caller takes them.</returns>
    public IEnumerable<Row> Run(SearchArgs args)
    {
        while (args.HasMore)
        {
            ReadOption(args);
        }

        query.Parse();
        var shown = query.DistanceNames.Select(name => new ComputedProperty(name, query.DistanceNamed(name)!)).ToList();
        if (_hasScores)
        {
            shown.Add(new ComputedProperty(Pipeline.Score, number => query.ScoreOf(number)));
        }

        return _pipeline.Run(shown, Find);
    }

    private void ReadOption(SearchArgs args)
    {
        var option = args.Option();
        switch (option)
        {
            case "ADDSCORES":
                _hasScores = true;
                break;
            case "WITHCURSOR":
                CursorRows = SearchLimits.CursorRows;
                break;
            case "COUNT" when CursorRows > 0:
                CursorRows = (int)args.Integer(1, int.MaxValue);
                break;
            case "MAXIDLE" when CursorRows > 0:
                var idleMs = args.Number();
                CursorIdleMs = idleMs is > 0 and < SearchLimits.CursorIdleMillisecondsMax ? (int)idleMs : SearchLimits.CursorIdleMillisecondsMax;
                break;
            default:
                if (!_pipeline.TryReadStep(option, args) && !query.TryReadOption(option, args))
                {
                    throw args.Unknown("WITHSCHEMA", "FORMAT", "INKEYS", "INFIELDS", "EXPANDER");
                }

                break;
        }
    }

    private (long Count, IEnumerable<long> Numbers) Find()
    {
        var matches = query.Run(_hasScores);
        if (query.Nearest is { } nearest)
        {
            return (matches.Count, matches.Numbers.OrderBy(number => nearest.Distances[number]));
        }

        return (matches.Count, matches.Numbers);
    }
}
