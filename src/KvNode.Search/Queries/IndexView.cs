using KvNode.Commands;
using KvNode.Commands.Types.Json;
using KvNode.Search.Records;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Queries;

/// <summary>An index and its documents, at the moment of one query. The view has database 0 selected.</summary>
internal sealed class IndexView(KeyspaceView view, Schema schema, QueryBudget budget)
{
    private const int BytesPerStep = 64;

    private readonly IndexItems _items = new(view, schema.Name);
    private readonly IndexPatch? _patch = StaleDocuments.PatchFor(view, schema, budget);
    private readonly List<byte> _name = [];
    private WorkMeter? _paths;
    private IndexState? _state;
    private bool _lacksField;
    private bool _mustBeBuilt;

    public Schema Schema => schema;

    public QueryBudget Budget => budget;

    /// <summary>From dialect 3 on, a value of JSON has <see cref="Value.AllMatches"/>.</summary>
    public bool ShowsAllMatches { get; set; }

    public IndexState State => _state ??= IndexState.Read(RecordOf(Items.State));

    public QueryWarmer Ahead => field ??= new QueryWarmer(view, this);

    public IndexStatistics Statistics => field ??= new IndexStatistics(this);

    public long Records => _items.Count - 1;

    /// <summary>The ones that the backfill has completed.</summary>
    public Field[] Fields => field ??= schema.Fields[..State.ReadyFields];

    /// <summary>Null: the schema has none of this name.</summary>
    public Field? Find(string name)
    {
        budget.Spend(1 + (schema.Fields.Length / SearchLimits.LookupSteps));
        var found = Array.Find(schema.Fields, known => known.Name == name);
        _lacksField |= found?.Number >= State.ReadyFields;
        if (_mustBeBuilt)
        {
            RequireBuilt();
        }

        return found;
    }

    /// <summary>Throws if the backfill has not completed a field that the query names, now or later. A query first reads its options, for its TIMEOUT.</summary>
    public void RequireBuilt()
    {
        _mustBeBuilt = true;
        if (_lacksField || State.ReadyFields == 0)
        {
            throw SearchException.NotReady();
        }
    }

    /// <summary>A field of the schema, or else any field of a hash or path of a document. Null: no document can have it.</summary>
    public Field? FindAny(string name) => Find(name) ?? (schema.IsJson && !name.StartsWith('$') ? null : new Field(name, schema.IsJson));

    public IndexCursor Scan(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool isDescending = false)
    {
        budget.Spend(2 * SearchLimits.LookupSteps);
        return new IndexCursor(_items.Scan(start, end, isDescending), _patch?.Scan(start.ToArray(), end.ToArray(), isDescending), isDescending);
    }

    /// <summary>Walks the records whose names are this and a number, from the first number on and below the end.</summary>
    public IndexCursor Scan(scoped ReadOnlySpan<byte> start, long first, long end) => Scan(_name.Numbered(start, first).ToArray(), _name.Numbered(start, end).ToArray());

    /// <summary>Empty: there is no such record.</summary>
    public ReadOnlySpan<byte> Get(ReadOnlySpan<byte> name)
    {
        var value = RecordOf(name);
        budget.Spend(SearchLimits.LookupSteps + (value.Length / BytesPerStep));
        return value;
    }

    /// <inheritdoc cref="Get(ReadOnlySpan{byte})"/>
    public ReadOnlySpan<byte> Get(scoped ReadOnlySpan<byte> start, long number) => Get(_name.Numbered(start, number));

    /// <summary>For a posting without a value.</summary>
    public bool Contains(ReadOnlySpan<byte> start, long number)
    {
        var name = _name.Numbered(start, number);
        budget.Spend(SearchLimits.LookupSteps);
        return _patch?.Contains(name) ?? _items.Contains(name);
    }

    public ReadOnlySpan<byte> KeyOf(long number) => new Packed(Get([Items.Row], number)).String();

    /// <summary>0: the key is no document of the index.</summary>
    public long NumberOf(byte[] key) => Get(_name.OfKey(key)) is [_, ..] record ? new Packed(record).Number() : 0;

    /// <summary>The names and values of a document's postings.</summary>
    public Packed PostingsOf(long number)
    {
        var record = new Packed(Get(_name.OfKey(KeyOf(number))));
        _ = (record.Number(), record.Number());
        return record;
    }

    /// <summary>The numbers of all documents in order, also of those whose keys are gone.</summary>
    public IEnumerable<long> Numbers()
    {
        using var rows = Scan([Items.Row], [Items.Row + 1]);
        while (rows.MoveNext())
        {
            budget.Spend(1);
            yield return Items.NumberOf(rows.Name);
        }
    }

    /// <summary>The documents whose keys are gone, and whose records wait for their removal.</summary>
    /// <returns>Null: they may be many, so the caller asks <see cref="IsAlive"/> for each of its own.</returns>
    public HashSet<long>? FindDead()
    {
        var times = IndexCatalog.TimesOf(schema.Name);
        if (times.FindNext(view) is { } next)
        {
            // The view notes its time of expiry, so the query runs again if the state's clock is behind it.
            _ = view.Exists(next);
        }

        var due = times.FindDue(view, view.ClockMs, CommandLimits.FollowStepKeysMax);
        return due.Count == CommandLimits.FollowStepKeysMax || due.Sum(static key => key.Length) >= CommandLimits.FollowStepBytesMax || _items.NextOfSweep is not null
            ? null : [.. due.Select(NumberOf).Where(static number => number != 0)];
    }

    public bool IsAlive(long number) => Open(KeyOf(number)).Exists;

    public Document Open(ReadOnlySpan<byte> key)
    {
        var document = new Document(view, key, schema.IsJson, _paths ??= new WorkMeter());
        budget.Spend((2 * SearchLimits.LookupSteps) + (document.Json.Bytes.Length / BytesPerStep));
        return document;
    }

    /// <summary>A query may name any path, so the walk has a budget.</summary>
    public List<JsonRange> Match(in Document document, Field field, bool flattens)
    {
        _paths!.Start(view.IsPrompt ? SearchLimits.PromptStepsMax * WorkMeter.VisitPrice : SearchLimits.PathWorkMax, budget.BytesMax);
        try
        {
            return flattens ? document.Flatten(document.Find(field)) : document.Find(field);
        }
        catch (OverBudgetException) when (view.IsPrompt)
        {
            throw new LongWalkException("a path is long");
        }
        catch (OverBudgetException)
        {
            throw new SearchException($"ERR the path of {SearchException.Show(field.Name)} takes too long");
        }
        finally
        {
            _paths.Stop();
            budget.Spend(_paths.Work / WorkMeter.VisitPrice);
        }
    }

    /// <summary>Calls back with each value of these fields.</summary>
    public void ReadTexts(long number, Field[] fields, Action<Field, ReadOnlySpan<byte>> take)
    {
        var document = Open(KeyOf(number));
        foreach (var field in document.Exists ? fields : [])
        {
            if (!schema.IsJson)
            {
                take(field, document.Hash.TryGet(field.Source, out var value) ? value : default);
                continue;
            }

            foreach (var value in Match(document, field, flattens: true))
            {
                take(field, document.TextOf(value));
            }
        }
    }

    /// <summary>The value of a field, or the first match of a path.</summary>
    /// <param name="flattens">An array stands for its first element.</param>
    public Value Read(in Document document, Field field, bool flattens = false)
    {
        if (!schema.IsJson)
        {
            return document.Hash.TryGet(field.Source, out var value) ? ValueOf(value, field.Kind == FieldKind.Numeric) : default;
        }

        var matches = Match(document, field, flattens);
        if (matches.Count == 0)
        {
            return default;
        }

        return ShowsAllMatches && !flattens ? ValueOfAll(document, field, matches) : ValueOf(document, matches[0]);
    }

    /// <summary>All fields of a hash, or the text of JSON as <c>$</c>.</summary>
    public List<(string Name, Value Value)> ReadAll(in Document document)
    {
        if (schema.IsJson)
        {
            var root = ValueOf(document.Json.Bytes, isNumber: false);
            if (ShowsAllMatches)
            {
                root = root with { AllMatches = [(byte)'[', .. document.Json.Bytes, (byte)']'] };
            }

            return [("$", root)];
        }

        var all = new List<(string Name, Value Value)>();
        var bytes = 0L;
        using var fields = document.Hash.ScanInOrder();
        while (fields.MoveNext())
        {
            all.Add((fields.Name.ToText(), ValueOf(fields.Value, isNumber: false)));
            bytes += (2 * fields.Name.Length) + all[^1].Value.Bytes;
            budget.Fit(bytes);
        }

        return all;
    }

    /// <summary>The first value of a field. Numbers and sortable fields need no look at the document.</summary>
    public Value SortValueOf(long number, Field field)
    {
        var row = new Packed(Get([Items.Row], number));
        var key = row.String();
        var value = default(Value);
        while (value.IsNull && row.HasMore)
        {
            var isWanted = row.Number() == field.Number;
            var text = row.String();
            if (isWanted)
            {
                value = ValueOf(text, field.Kind == FieldKind.Numeric);
            }
        }

        if (value.IsNull)
        {
            value = Read(Open(key), field, flattens: true);
        }

        return value is { Number: null, Text: not null } && field.SortsInLowerCase ? new Value(SortText.Of(value.Text)) : value;
    }

    /// <summary>For a caller that reads only a part of the record, and pays for that itself.</summary>
    public ReadOnlySpan<byte> RecordOf(ReadOnlySpan<byte> name) => _patch is null ? _items.Get(name) : _patch.Get(name);

    private Value ValueOfAll(in Document document, Field field, List<JsonRange> matches)
    {
        // Redis answers the single value of a sortable field from its index, and so without an array.
        if (field.IsSortable && matches.Count == 1 && document.Json.At(matches[0]).Kind != JsonKind.Array)
        {
            return ValueOf(document, matches[0]);
        }

        List<byte> array = [(byte)'['];
        foreach (var match in matches)
        {
            var json = document.Json.At(match).Bytes;
            budget.Spend(1 + (json.Length / BytesPerStep));
            budget.Fit(3 * ((long)array.Count + json.Length));
            array.AddRange(json);
            array.Add((byte)',');
        }

        array[^1] = (byte)']';
        return Read(document, field, flattens: true) with { AllMatches = [.. array] };
    }

    private Value ValueOf(in Document document, JsonRange match) => document.Json.At(match).Kind switch
    {
        JsonKind.Null => default(Value),
        JsonKind.Boolean => document.TextOf(match)[0] == 't',
        JsonKind.Number => ValueOf(document.TextOf(match), isNumber: true),
        _ => ValueOf(document.TextOf(match), isNumber: false),
    };

    private Value ValueOf(ReadOnlySpan<byte> text, bool isNumber)
    {
        budget.Spend(2 + (text.Length / BytesPerStep));
        budget.Fit(text.Length);
        var value = new Value(text.ToArray());
        return isNumber ? value with { Number = value.AsNumber } : value;
    }
}
