using System.Diagnostics;
using KvNode.Protocol.Resp;
using KvNode.Search.Aggregates;
using KvNode.Search.Queries;

namespace KvNode.Search.Hybrid;

/// <summary>One FT.HYBRID: a text query and a vector query on one view. Their fused results go through a <see cref="Pipeline"/>, the best first.</summary>
internal sealed class HybridRequest
{
    private readonly long _began = Stopwatch.GetTimestamp();
    private readonly IndexView _index;
    private readonly TextClause _text;
    private readonly VectorClause _vector;
    private readonly Fusion _fusion;
    private readonly Pipeline _pipeline;

    public HybridRequest(IndexView index, SearchArgs args)
    {
        _index = index;
        _text = new TextClause(index, args);
        _vector = new VectorClause(index, args);
        _fusion = new Fusion(args);
        _pipeline = new Pipeline(_text.Query, "FT.HYBRID") { LoadsFirst = true, FiltersAllRows = true };
        ReadOptions(args);
    }

    public void Answer(RespWriter reply)
    {
        _text.Parse();
        _vector.Parse(_text.Query, _fusion.Window);
        var rows = Row.Collect(_pipeline.Run(DefineProperties(), Find), _index.Budget);
        reply.MapHeader(4);
        reply.SimpleString("total_results"u8);
        reply.Integer(_pipeline.Total);
        reply.SimpleString("results"u8);
        reply.ArrayHeader(rows.Count);
        foreach (var fields in rows)
        {
            ResultReply.WriteFields(reply, fields);
        }

        reply.SimpleString("warnings"u8);
        reply.ArrayHeader(0);
        reply.SimpleString("execution_time"u8);
        reply.Double(Stopwatch.GetElapsedTime(_began).TotalMilliseconds);
    }

    private void ReadOptions(SearchArgs args)
    {
        var hasSortBy = false;
        var hasNoSort = false;
        while (args.HasMore)
        {
            var option = args.Option();
            hasSortBy |= option == "SORTBY";
            switch (option)
            {
                case "NOSORT":
                    hasNoSort = true;
                    break;
                case "PARAMS" or "TIMEOUT":
                    _ = _text.Query.TryReadOption(option, args);
                    break;
                case "DIALECT":
                    throw new SearchException("DIALECT is not supported in FT.HYBRID or any of its subqueries");
                case "COMBINE":
                    throw args.Bad("It must follow VSIM and its options");
                case "WITHCURSOR":
                    throw SearchException.Lacks("WITHCURSOR in FT.HYBRID");
                default:
                    if (!_pipeline.TryReadStep(option, args))
                    {
                        throw args.Unknown("EXPLAINSCORE", "FORMAT");
                    }

                    break;
            }
        }

        if (!hasNoSort)
        {
            _pipeline.LimitByDefault();
        }
        else if (hasSortBy)
        {
            throw new SearchException("NOSORT is not allowed with SORTBY");
        }
    }

    /// <returns>The ones that each row shows: the named scores, and without LOAD the key and the combined score.</returns>
    private List<ComputedProperty> DefineProperties()
    {
        var computed = _pipeline.Computed;
        var shown = new List<string>();
        computed[Pipeline.Key] = number => new Value(_index.KeyOf(number).ToArray());
        if (!_pipeline.HasLoad)
        {
            shown.Add(Pipeline.Key);
        }

        if (!_pipeline.HasLoad && _fusion.Alias is null)
        {
            computed[Pipeline.Score] = _fusion.ScoreOf;
            shown.Add(Pipeline.Score);
        }

        foreach (var clause in (HybridClause[])[_text, _vector, _fusion])
        {
            if (clause.Alias is not { } alias)
            {
                continue;
            }

            if (!computed.TryAdd(alias, clause.ScoreOf))
            {
                throw new SearchException($"Could not create score alias, name already exists in query, score alias: {SearchException.Show(alias)}");
            }

            shown.Add(alias);
        }

        _ = computed.TryAdd(Pipeline.Score, _fusion.ScoreOf);
        return shown.ConvertAll(name => new ComputedProperty(name, computed[name]));
    }

    private (long Count, IEnumerable<long> Numbers) Find()
    {
        _text.Run(_fusion.Window);
        _vector.Run();
        _fusion.Run(_text.Hits, _vector.Hits);
        return (_fusion.Hits.Count, _fusion.Hits.Select(static hit => hit.Number));
    }
}
