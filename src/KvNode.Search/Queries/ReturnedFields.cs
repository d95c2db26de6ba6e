using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>The names and values that FT.SEARCH shows of each document: the distances, and then the fields of RETURN or all.</summary>
internal sealed class ReturnedFields(Query query)
{
    private const string Key = "__key";

    private readonly IndexView _index = query.Index;
    private readonly List<(string Name, Value Value)> _loaded = [];
    private readonly HashSet<string> _loadedNames = new(StringComparer.Ordinal);
    private long _loadedBytes;

    // Null: the query has no RETURN.
    private List<(string Name, string Source, Field? Field)>? _wanted;
    private Snippets? _snippets;

    public bool IsEmpty => _wanted is [];

    /// <summary><c>field [AS name]…</c></summary>
    public void ReadNames(SearchArgs names)
    {
        _wanted ??= [];
        while (names.HasMore)
        {
            var source = names.Next();
            var name = names.Take("AS") ? names.Next() : source;
            _wanted.Add((name, source, _index.FindAny(source)));
        }
    }

    public Snippets UseSnippets() => _snippets ??= new Snippets(query);

    public void CheckOptions()
    {
        if (_snippets is not null && _index.Schema.IsJson && _wanted is null)
        {
            throw new SearchException("ERR HIGHLIGHT and SUMMARIZE on JSON need RETURN with the text fields");
        }
    }

    /// <returns>The list is valid until the next call.</returns>
    public List<(string Name, Value Value)> Load(ReadOnlySpan<byte> key, long number, Field? sortField)
    {
        _loaded.Clear();
        _loadedNames.Clear();
        _loadedBytes = 0;
        var document = _index.Open(key);
        AddDistances(number);
        if (_wanted is null)
        {
            AddAll(document, sortField);
            return _loaded;
        }

        foreach (var (name, source, field) in _wanted)
        {
            if (field is not null && query.DistanceNamed(source) is null)
            {
                var value = _index.Read(document, field);
                Add(name, _snippets?.Of(field.Source, value) ?? value);
            }

            if (source == Key)
            {
                Add(name, new Value(key.ToArray()));
            }
        }

        return _loaded;
    }

    private void AddDistances(long number)
    {
        foreach (var alias in query.DistanceNames)
        {
            var names = _wanted?.Where(wanted => wanted.Source == alias).Select(static wanted => wanted.Name) ?? [alias];
            foreach (var name in names)
            {
                Add(name, query.DistanceNamed(alias)!(number));
            }
        }
    }

    private void AddAll(in Document document, Field? sortField)
    {
        // The reply has the field of SORTBY under its name in the schema too, unless the document has that name itself.
        var all = _index.ReadAll(document);
        if (sortField is not null && !all.Exists(field => field.Name == sortField.Name))
        {
            Add(sortField.Name, _index.Read(document, sortField));
        }

        foreach (var (name, value) in all)
        {
            Add(name, _snippets?.Of(name.ToBytes(), value) ?? value);
        }
    }

    /// <summary>Of a name that RETURN has twice, the first value stays.</summary>
    private void Add(string name, Value value)
    {
        if (value.IsAbsent || (_wanted is not null && !_loadedNames.Add(name)))
        {
            return;
        }

        _loadedBytes += value.Bytes;
        _index.Budget.Fit(_loadedBytes);
        _loaded.Add((name, value));
    }
}
