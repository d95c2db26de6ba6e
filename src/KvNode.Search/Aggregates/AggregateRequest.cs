using KvNode.Search.Queries;
using KvNode.Search.Schemas;

namespace KvNode.Search.Aggregates;

/// <summary>One FT.AGGREGATE. Rows flow through its steps one by one, so only groups, sorted rows and the result take memory.</summary>
internal sealed class AggregateRequest(Query query)
{
    private const string Key = "__key";
    private const string Score = "__score";

    // As in Redis: a SORTBY without MAX and LIMIT keeps so many rows.
    private const int SortedRows = 10;

    private readonly IndexView _index = query.Index;

    // PARAMS and DIALECT may come last, so the steps are made when all options are read.
    private readonly List<Func<IEnumerable<Row>, IEnumerable<Row>>> _steps = [];
    private readonly HashSet<string> _properties = new(StringComparer.Ordinal);
    private Arrangement? _arrangement;
    private bool _isGrouped;
    private bool _hasAllFields;
    private bool _hasScores;
    private bool _readsDocuments;

    /// <summary>The number of matches, or of the last groups.</summary>
    public long Total { get; private set; }

    /// <summary>0: the client wants no cursor.</summary>
    public int CursorRows { get; private set; }

    public int CursorIdleMs { get; private set; } = SearchLimits.CursorIdleMillisecondsMax;

    /// <returns>The rows are made as the caller takes them. <see cref="Total"/> holds after the last one.</returns>
    public IEnumerable<Row> Run(SearchArgs args)
    {
        while (args.HasMore)
        {
            ReadOption(_steps.Count < SearchLimits.DepthMax ? args : throw new SearchException($"ERR FT.AGGREGATE has at most {SearchLimits.DepthMax} steps"));
        }

        query.Parse();
        List<(string Name, Func<long, Value> Read)> given = [.. query.DistanceNames.Select(name => (name, query.DistanceNamed(name)!))];
        given.AddRange(_hasScores ? [(Score, number => query.ScoreOf(number))] : []);
        _properties.UnionWith(given.Select(static property => property.Name));
        return _steps.Aggregate(Documents(given), static (rows, step) => step(rows));
    }

    private static IEnumerable<Row> Each(IEnumerable<Row> rows, Action<Row> change)
    {
        foreach (var row in rows)
        {
            change(row);
            yield return row;
        }
    }

    private void ReadOption(SearchArgs args)
    {
        switch (args.Option())
        {
            case "LOAD":
                _readsDocuments = true;
                ReadLoad(args);
                break;
            case "APPLY":
                var applied = args.Bytes();
                var name = args.Take("AS") ? args.Next() : applied.ToText();
                _steps.Add(rows => Set(rows, name, Compile(applied)));
                break;
            case "FILTER":
                var filter = args.Bytes();
                _steps.Add(rows => Filter(rows, Compile(filter)));
                break;
            case "GROUPBY":
                ReadGroups(args);
                break;
            case "SORTBY":
                ReadOrder(args, Arrange());
                break;
            case "LIMIT":
                (Arrange().Offset, Arrange().Count) = (args.Integer(0, int.MaxValue), args.Integer(0, int.MaxValue));
                break;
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
                CursorIdleMs = (int)Math.Min(args.Number() is > 0 and var idleMs ? idleMs : int.MaxValue, SearchLimits.CursorIdleMillisecondsMax);
                break;
            case var option when !query.TryReadOption(option, args):
                throw args.Unknown("WITHSCHEMA", "FORMAT", "SLOP", "INORDER", "INKEYS", "INFIELDS", "EXPANDER");
        }
    }

    private void ReadLoad(SearchArgs args)
    {
        var (isAll, loads) = (args.Take("*"), new List<(string Name, string Source, Field? Field)>());
        for (var names = isAll ? null : args.Counted(); names is { HasMore: true };)
        {
            var source = names.Next().TrimStart('@');
            loads.Add((names.Take("AS") ? names.Next() : source, source, _index.FindAny(source)));
        }

        _steps.Add(rows =>
        {
            _hasAllFields |= _isGrouped ? throw new SearchException("LOAD cannot be applied after projectors or reducers") : isAll;
            _properties.UnionWith(loads.Select(static load => load.Name));
            return Each(rows, row =>
            {
                var key = _index.KeyOf(row.Number);
                var document = _index.Open(key);
                foreach (var (name, value) in isAll ? _index.ReadAll(document) : [])
                {
                    row[name] = value;
                }

                foreach (var (name, source, field) in loads)
                {
                    _ = row.Load(name, source == Key ? new Value(key.ToArray()) : field is null ? default : _index.Read(document, field));
                }
            });
        });
    }

    private void ReadGroups(SearchArgs args)
    {
        var (names, found) = (new List<string>(), new List<Expression>());
        var grouping = new Grouping(args, name =>
        {
            var at = names.Count;
            names.Add(name);
            return row => found[at](row);
        }, _index.Budget);
        _arrangement = null;
        _steps.Add(rows =>
        {
            found.AddRange(names.Select(Property));
            _properties.Clear();
            _properties.UnionWith(grouping.Names);
            var groups = grouping.Run(rows);
            (_isGrouped, Total) = (true, groups.Count);
            return groups;
        });
    }

    private static void ReadOrder(SearchArgs args, Arrangement arrangement)
    {
        var keys = arrangement.Keys.Count == 0 ? args.Counted() : throw new SearchException("Multiple SORTBY steps are not allowed. Sort multiple fields in a single step");
        while (keys.HasMore)
        {
            arrangement.Keys.Add((keys.Next().TrimStart('@'), keys.TakeDescending()));
        }

        arrangement.Count = args.Take("MAX") && args.Integer(0, int.MaxValue) is > 0 and var most ? most : arrangement.Count;
    }

    /// <summary>As in Redis, the SORTBY and the LIMIT between two GROUPBYs are one step, in the place of the first.</summary>
    private Arrangement Arrange()
    {
        if (_arrangement is null)
        {
            var arrangement = _arrangement = new Arrangement();
            _steps.Add(rows => Page(arrangement.Keys.Count == 0 ? rows : Sort(rows, arrangement), arrangement));
        }

        return _arrangement;

        // Take would not begin the query for a count of 0, and the total would be missing.
        static IEnumerable<Row> Page(IEnumerable<Row> rows, Arrangement arrangement) => rows.Skip((int)arrangement.Offset).TakeWhile((_, at) => at < arrangement.Count);
    }

    private List<Row> Sort(IEnumerable<Row> rows, Arrangement arrangement)
    {
        var keys = arrangement.Keys.ConvertAll(key => Property(key.Name));
        var best = new TopK<(Value[] Keys, Row Row, int At)>(arrangement.Offset + arrangement.Count, (left, right) =>
        {
            var order = 0;
            for (var i = 0; order == 0 && i < keys.Count; i++)
            {
                order = Value.Order(left.Keys[i], right.Keys[i], arrangement.Keys[i].IsDescending);
            }

            return order != 0 ? order : left.At - right.At;
        }, _index.Budget, static sorted => sorted.Row.Bytes + (64L * sorted.Keys.Length));
        foreach (var (at, row) in rows.Index())
        {
            best.Offer(([.. keys.Select(key => key(row))], row, at));
        }

        return best.Sorted().ConvertAll(static sorted => sorted.Row);
    }

    private IEnumerable<Row> Set(IEnumerable<Row> rows, string name, Expression value)
    {
        _ = _properties.Add(name);
        return Each(rows, row => row[name] = value(row));
    }

    private IEnumerable<Row> Filter(IEnumerable<Row> rows, Expression condition) => rows.Where(row =>
    {
        var isKept = Functions.IsTrue(condition(row));
        Total -= isKept ? 0 : 1;
        return isKept;
    });

    private Expression Compile(byte[] expression) => new ExpressionParser(query, new Scanner(expression, _index.Budget), Property).Read();

    /// <summary>A field of the schema needs no LOAD. It joins the row when a step reads it.</summary>
    private Expression Property(string name)
    {
        var field = _isGrouped || _properties.Contains(name) ? null : _index.Find(name);
        if (field is null)
        {
            return _properties.Contains(name) || (_hasAllFields && !_isGrouped) ? row => row[name]
                : throw new SearchException($"Property `{SearchException.Show(name)}` not loaded nor in {(_isGrouped ? "pipeline" : "schema")}");
        }

        var isInRow = field.Kind == FieldKind.Numeric || (field.IsSortable && !_hasAllFields && !_index.Schema.IsJson);
        _readsDocuments |= !isInRow;
        return row => row.Load(name, isInRow ? _index.SortValueOf(row.Number, field) : _index.Read(_index.Open(_index.KeyOf(row.Number)), field));
    }

    private IEnumerable<Row> Documents(List<(string Name, Func<long, Value> Read)> given)
    {
        var matches = query.Run(_hasScores);
        Total = matches.Count;
        var numbers = query.Nearest is { } nearest ? matches.Numbers.OrderBy(number => nearest.Distances[number]) : matches.Numbers;
        foreach (var number in _readsDocuments ? _index.Ahead.Documents(numbers) : _index.Ahead.Rows(numbers))
        {
            var row = new Row(number, _index.Budget);
            _index.Budget.Spend(2);
            given.ForEach(property => row.Load(property.Name, property.Read(number)));
            yield return row;
        }
    }

    private sealed class Arrangement
    {
        public List<(string Name, bool IsDescending)> Keys { get; } = [];

        public long Offset { get; set; }

        public long Count { get; set; } = SortedRows;
    }
}
