using KvNode.Search.Expressions;
using KvNode.Search.Queries;
using KvNode.Search.Schemas;

namespace KvNode.Search.Aggregates;

/// <summary>A value that the query computes for a document, such as its score.</summary>
internal readonly record struct ComputedProperty(string Name, Func<long, Value> Read);

/// <summary>The steps of FT.AGGREGATE and FT.HYBRID. Rows flow through them one by one, so only groups, sorted rows and the result take memory.</summary>
/// <param name="query">It has the parameters of the expressions.</param>
internal sealed class Pipeline(Query query, string command)
{
    public const string Key = "__key";
    public const string Score = "__score";

    private readonly IndexView _index = query.Index;

    // PARAMS and DIALECT may come last, so the steps are made when all options are read.
    private readonly List<Func<IEnumerable<Row>, IEnumerable<Row>>> _steps = [];
    private readonly HashSet<string> _properties = new(StringComparer.Ordinal);
    private Arrangement? _arrangement;
    private int _loads;
    private bool _isGrouped;
    private bool _isFiltered;
    private bool _hasAllFields;
    private bool _readsDocuments;

    /// <summary>Each LOAD runs before the other steps, wherever it stands.</summary>
    public bool LoadsFirst { get; init; }

    /// <summary>A FILTER also sees the rows that a later LIMIT leaves out, so that <see cref="Total"/> is exact.</summary>
    public bool FiltersAllRows { get; init; }

    /// <summary>A step reads these like fields, and in place of fields with the same names.</summary>
    public Dictionary<string, Func<long, Value>> Computed { get; } = new(StringComparer.Ordinal);

    public bool HasLoad => _loads > 0;

    /// <summary>The number of matches, or of the last groups. It holds after the last row.</summary>
    public long Total { get; private set; }

    /// <returns>False: the option is no step.</returns>
    public bool TryReadStep(string option, SearchArgs args)
    {
        switch (option)
        {
            case "LOAD":
                ReadLoad(args);
                break;
            case "APPLY":
                var applied = args.Bytes();
                var name = args.Take("AS") ? args.Next() : applied.ToText();
                _steps.Add(rows => Apply(rows, name, Compile(applied)));
                break;
            case "FILTER":
                var filter = args.Bytes();
                _steps.Add(rows => Filter(rows, Compile(filter)));
                break;
            case "GROUPBY":
                ReadGroups(args);
                break;
            case "SORTBY":
                Arrange().ReadOrder(args);
                break;
            case "LIMIT":
                Arrange().ReadLimit(args);
                break;
            default:
                return false;
        }

        if (_steps.Count > SearchLimits.DepthMax)
        {
            throw new SearchException($"ERR {command} has at most {SearchLimits.DepthMax} steps");
        }

        return true;
    }

    /// <summary>Adds the default LIMIT, unless the last rows have a SORTBY or a LIMIT.</summary>
    public void LimitByDefault() => _ = Arrange();

    /// <param name="shown">Each document's row begins with these.</param>
    /// <param name="find">Runs the query, when the first step needs its rows.</param>
    /// <returns>The rows are made as the caller takes them.</returns>
    public IEnumerable<Row> Run(List<ComputedProperty> shown, Func<(long Count, IEnumerable<long> Numbers)> find)
    {
        _properties.UnionWith(shown.Select(static property => property.Name));
        var rows = Documents(shown, find);
        foreach (var step in _steps)
        {
            rows = step(rows);
        }

        return rows;
    }

    private static IEnumerable<Row> Each(IEnumerable<Row> rows, Action<Row> change)
    {
        foreach (var row in rows)
        {
            change(row);
            yield return row;
        }
    }

    private void ReadLoad(SearchArgs args)
    {
        var isAll = args.Take("*");
        var loads = new List<LoadedField>();
        if (!isAll)
        {
            var names = args.Counted();
            while (names.HasMore)
            {
                var source = names.Next().TrimStart('@');
                var name = names.Take("AS") ? names.Next() : source;
                loads.Add(new LoadedField(name, source, _index.FindAny(source)));
            }
        }

        _steps.Insert(LoadsFirst ? _loads : _steps.Count, rows => Load(rows, loads, isAll));
        _loads++;
        _readsDocuments = true;
    }

    private void ReadGroups(SearchArgs args)
    {
        var names = new List<string>();
        var found = new List<Expression>();
        var grouping = new Grouping(args, FindLater, _index.Budget);
        _arrangement = null;
        _steps.Add(rows =>
        {
            found.AddRange(names.Select(Property));
            _properties.Clear();
            _properties.UnionWith(grouping.Names);
            var groups = grouping.Run(rows);
            _isGrouped = true;
            Total = groups.Count;
            return groups;
        });

        Expression FindLater(string name)
        {
            var at = names.Count;
            names.Add(name);
            return row => found[at](row);
        }
    }

    /// <summary>As in Redis, the SORTBY and the LIMIT between two GROUPBYs are one step, in the place of the first.</summary>
    private Arrangement Arrange()
    {
        if (_arrangement is null)
        {
            var arrangement = new Arrangement(_index.Budget);
            _steps.Add(rows => arrangement.Run(rows, Property, takesAllRows: FiltersAllRows && _isFiltered));
            _arrangement = arrangement;
        }

        return _arrangement;
    }

    private IEnumerable<Row> Load(IEnumerable<Row> rows, List<LoadedField> loads, bool isAll)
    {
        if (_isGrouped)
        {
            throw new SearchException("LOAD cannot be applied after projectors or reducers");
        }

        _hasAllFields |= isAll;
        _properties.UnionWith(loads.Select(static load => load.Name));
        return Each(rows, row => LoadInto(row, loads, isAll));
    }

    private void LoadInto(Row row, List<LoadedField> loads, bool isAll)
    {
        var key = _index.KeyOf(row.Number);
        var document = _index.Open(key);
        if (isAll)
        {
            foreach (var (name, value) in _index.ReadAll(document))
            {
                if (!Computed.ContainsKey(name))
                {
                    row[name] = value;
                }
            }
        }

        foreach (var (name, source, field) in loads)
        {
            if (source == Key)
            {
                row[name] = new Value(key.ToArray());
            }
            else if (Computed.TryGetValue(source, out var compute))
            {
                _ = row.Load(name, compute(row.Number));
            }
            else if (field is not null)
            {
                _ = row.Load(name, _index.Read(document, field));
            }
        }
    }

    private IEnumerable<Row> Apply(IEnumerable<Row> rows, string name, Expression value)
    {
        _ = _properties.Add(name);
        return Each(rows, row => row[name] = value(row));
    }

    private IEnumerable<Row> Filter(IEnumerable<Row> rows, Expression condition)
    {
        _isFiltered = true;
        return rows.Where(row =>
        {
            if (Functions.IsTrue(condition(row)))
            {
                return true;
            }

            Total--;
            return false;
        });
    }

    private Expression Compile(byte[] expression) =>
        new ExpressionParser<Row>(new Scanner(expression, _index.Budget), _index.Budget, name => Property(name).Invoke, query.Parameter).Read().Invoke;

    /// <summary>A field of the schema needs no LOAD. It joins the row when a step reads it.</summary>
    private Expression Property(string name)
    {
        if (_properties.Contains(name))
        {
            return row => row[name];
        }

        if (_isGrouped)
        {
            throw new SearchException($"Property `{SearchException.Show(name)}` not loaded nor in pipeline");
        }

        if (Computed.TryGetValue(name, out var compute))
        {
            return row => compute(row.Number);
        }

        if (_index.Find(name) is { } field)
        {
            return PropertyOf(field);
        }

        if (!_hasAllFields)
        {
            throw new SearchException($"Property `{SearchException.Show(name)}` not loaded nor in schema");
        }

        return row => row[name];
    }

    private Expression PropertyOf(Field field)
    {
        var isInRow = field.Kind == FieldKind.Numeric || (field.IsSortable && !_hasAllFields && !_index.Schema.IsJson);
        if (isInRow && !_index.ShowsAllMatches)
        {
            return row => row.Load(field.Name, _index.SortValueOf(row.Number, field));
        }

        _readsDocuments = true;
        return row => row.Load(field.Name, _index.Read(_index.Open(_index.KeyOf(row.Number)), field));
    }

    private IEnumerable<Row> Documents(List<ComputedProperty> shown, Func<(long Count, IEnumerable<long> Numbers)> find)
    {
        var (count, numbers) = find();
        Total = count;
        var warmed = _readsDocuments ? _index.Ahead.Documents(numbers) : _index.Ahead.Rows(numbers);
        foreach (var number in warmed)
        {
            var row = new Row(number, _index.Budget);
            _index.Budget.Spend(2);
            foreach (var (name, read) in shown)
            {
                _ = row.Load(name, read(number));
            }

            yield return row;
        }
    }

    /// <param name="Field">Null: no document can have it.</param>
    private readonly record struct LoadedField(string Name, string Source, Field? Field);
}
