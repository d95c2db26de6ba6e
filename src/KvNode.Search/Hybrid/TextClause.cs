using KvNode.Search.Queries;

namespace KvNode.Search.Hybrid;

/// <summary><c>SEARCH query [SCORER scorer] [YIELD_SCORE_AS name]</c></summary>
internal sealed class TextClause : HybridClause
{
    /// <summary>Reads up to the word VSIM, and takes that too.</summary>
    public TextClause(IndexView index, SearchArgs args)
    {
        // The number of queries is optional.
        _ = args.Take("2");
        if (!args.Take("SEARCH"))
        {
            throw new SearchException("SEARCH argument is required");
        }

        Query = new Query(index, args.Bytes()) { Dialect = 2, AsksForScores = true, IgnoresTags = true };
        while (!args.Take("VSIM"))
        {
            if (!args.HasMore)
            {
                throw new SearchException("VSIM argument is required");
            }

            if (TryReadAlias(args))
            {
                continue;
            }

            var option = NextOption(args);
            if (option is not ("SCORER" or "BM25STD_TANH_FACTOR") || !Query.TryReadOption(option, args))
            {
                throw Unknown(option, "SEARCH");
            }
        }
    }

    public Query Query { get; }

    public void Parse() => ParseWithoutVectors(Query, "SEARCH");

    public void Run(int window)
    {
        var matches = Query.Run(needsScores: true);
        Query.Index.Budget.Hold(Hit.Bytes * Math.Min(window, matches.Count));
        var best = Query.IsRanked ? Query.Best(window) : [.. matches.Numbers.Take(window)];
        Query.PrepareScores(best);
        Hits = best.ConvertAll(number => new Hit(number, Query.ScoreOf(number)));
    }
}
