using KvNode.Search.Queries;

namespace KvNode.Search.Aggregates;

/// <summary>A SORTBY, a LIMIT, or both. Rows with equal keys keep their order.</summary>
internal sealed class Arrangement(QueryBudget budget)
{
    // As in Redis: a SORTBY without MAX and LIMIT keeps so many rows.
    private const int DefaultRows = 10;
    private const long KeyBytes = 64;

    private readonly List<(string Name, bool IsDescending)> _keys = [];
    private long _offset;
    private long _count = DefaultRows;

    public void ReadOrder(SearchArgs args)
    {
        if (_keys.Count > 0)
        {
            throw new SearchException("Multiple SORTBY steps are not allowed. Sort multiple fields in a single step");
        }

        var keys = args.Counted();
        while (keys.HasMore)
        {
            _keys.Add((keys.Next().TrimStart('@'), keys.TakeDescending()));
        }

        var most = args.Take("MAX") ? args.Integer(0, int.MaxValue) : 0;
        if (most > 0)
        {
            _count = most;
        }
    }

    public void ReadLimit(SearchArgs args)
    {
        _offset = args.Integer(0, int.MaxValue);
        _count = args.Integer(0, int.MaxValue);
    }

    /// <param name="takesAllRows">The earlier steps also run for the rows behind the page.</param>
    public IEnumerable<Row> Run(IEnumerable<Row> rows, Func<string, Expression> property, bool takesAllRows)
    {
        if (_keys.Count > 0 || takesAllRows)
        {
            rows = Sort(rows, _keys.ConvertAll(key => property(key.Name)));
        }

        // Take would not begin the query for a count of 0, and the total would be missing.
        return rows.Skip((int)_offset).TakeWhile((_, at) => at < _count);
    }

    private List<Row> Sort(IEnumerable<Row> rows, List<Expression> keys)
    {
        var first = new TopK<SortedRow>(_offset + _count, Compare, budget, static sorted => sorted.Row.Bytes + (KeyBytes * sorted.Keys.Length));
        foreach (var (at, row) in rows.Index())
        {
            first.Offer(new SortedRow([.. keys.Select(key => key(row))], row, at));
        }

        return first.Sorted().ConvertAll(static sorted => sorted.Row);
    }

    private int Compare(SortedRow left, SortedRow right)
    {
        for (var i = 0; i < _keys.Count; i++)
        {
            var order = Value.Order(left.Keys[i], right.Keys[i], _keys[i].IsDescending);
            if (order != 0)
            {
                return order;
            }
        }

        return left.At - right.At;
    }

    private readonly record struct SortedRow(Value[] Keys, Row Row, int At);
}
