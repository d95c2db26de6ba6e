namespace KvNode.Search.Queries;

internal enum QueryOperator
{
    Leaf,
    And,
    Or,
    Not,
    Optional,
}

/// <summary>A part of a query as it is written, at any depth. Its <see cref="Clause"/> is flat enough for recursion.</summary>
internal sealed class QueryNode
{
    private readonly QueryOperator _operator;
    private readonly QueryNode[] _parts = [];
    private readonly int _partsWithWords;

    public QueryNode(Clause leaf, bool hasWords)
    {
        Leaf = leaf;
        _partsWithWords = hasWords ? 1 : 0;
    }

    private QueryNode(QueryOperator kind, QueryNode[] parts)
    {
        _operator = kind;
        _parts = parts;
        if (kind != QueryOperator.Not)
        {
            _partsWithWords = parts.Count(static part => part._partsWithWords > 0);
        }
    }

    public Clause? Leaf { get; }

    public double Weight { get; set; } = 1;

    /// <summary>Null: that of the whole query.</summary>
    public Proximity? Proximity { get; set; }

    /// <summary>Its parts come from one token, such as 3.5. SLOP counts them as words of the enclosing intersection.</summary>
    public bool IsOneToken { get; set; }

    /// <returns>Null: there are no parts.</returns>
    public static QueryNode? Of(QueryOperator kind, ReadOnlySpan<QueryNode> parts) => parts switch
    {
        [] => null,
        [var only] when kind is QueryOperator.And or QueryOperator.Or => only,
        _ => new QueryNode(kind, parts.ToArray()),
    };

    /// <param name="ofQuery">The options SLOP and INORDER.</param>
    public Clause ToClause(Proximity ofQuery, int depth = 0)
    {
        if (depth > SearchLimits.OperatorDepthMax)
        {
            throw new SearchException($"ERR the query is nested deeper than {SearchLimits.OperatorDepthMax} levels of different operators");
        }

        var clause = _operator switch
        {
            QueryOperator.And => new Intersection(Flatten(ofQuery, depth)) { Proximity = Proximity ?? ofQuery },
            QueryOperator.Or => new Union(Flatten(ofQuery, depth)),
            QueryOperator.Not => new Negation(_parts[0].ToClause(ofQuery, depth + 1)),
            QueryOperator.Optional => new Everything(_parts[0].ToClause(ofQuery, depth + 1)),
            _ => Leaf!,
        };
        clause.Weight *= Weight;
        return clause;
    }

    /// <summary>Libraries join a list by pairs, as in <c>((a|b)|c)|d</c>. That becomes one union.</summary>
    private List<Clause> Flatten(Proximity ofQuery, int depth)
    {
        var clauses = new List<Clause>(_parts.Length);
        var pending = new Stack<QueryNode>();
        pending.Push(this);
        while (pending.TryPop(out var node))
        {
            if (node != this && !CanAbsorb(node, ofQuery))
            {
                clauses.Add(node.ToClause(ofQuery, depth + 1));
                continue;
            }

            for (var i = node._parts.Length - 1; i >= 0; i--)
            {
                pending.Push(node._parts[i]);
            }
        }

        return clauses;
    }

    private bool CanAbsorb(QueryNode part, Proximity ofQuery)
    {
        if (part._operator != _operator || part.Weight != 1 || part.Proximity is not null)
        {
            return false;
        }

        // SLOP and INORDER take the words in a bracket as one part.
        var usesPositions = _operator == QueryOperator.And && (Proximity is not null || ofQuery != default);
        return !usesPositions || part._partsWithWords < 2 || part.IsOneToken;
    }
}
