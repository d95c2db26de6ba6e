using KvNode.Commands.Types.Json;
using KvNode.Search.Expressions;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Records;

/// <summary>The FILTER of an index, which chooses its documents among the keys of its prefixes. Its verdicts and its work are PERSISTED. One thread at a time.</summary>
internal sealed class DocumentFilter : IBudget
{
    private const string KeyName = "__key";

    // Of the meter's units for a step of an expression, which is one value or 64 bytes of it.
    private const int StepWork = 200;

    private readonly Schema _schema;
    private readonly Func<Value[], Value> _expression;

    // The properties, in the order of their values. Null stands for the key.
    private readonly List<Field?> _fields = [];
    private readonly Dictionary<string, int> _positions = new(StringComparer.Ordinal);

    // The ones that the schema does not have.
    private readonly KeySet _ownSources = new();
    private bool _hasOwnFields;
    private long _heldBytes;

    /// <exception cref="SearchException">The expression is wrong.</exception>
    public DocumentFilter(Schema schema)
    {
        _schema = schema;
        _expression = new ExpressionParser<Value[]>(new Scanner(schema.Filter!, this), this, Property, NoParameter) { IsOfIndex = true }.Read();
    }

    /// <summary>Of the last <see cref="Accepts"/>, in the meter's units.</summary>
    public long Work { get; private set; }

    /// <summary>Whether a change of this member may change the verdict, though it changes no field of the schema.</summary>
    public bool ReadsBeyondSchema(ReadOnlySpan<byte> member) => _schema.IsJson ? _hasOwnFields : _ownSources.Contains(member);

    /// <exception cref="SearchException">The expression fails for this document.</exception>
    public bool Accepts(ReadOnlySpan<byte> key, in Document document)
    {
        Work = 0;
        _heldBytes = 0;
        var values = new Value[_fields.Count];
        for (var i = 0; i < values.Length; i++)
        {
            values[i] = _fields[i] is { } field ? Read(document, field) : Copy(key, isNumber: false);
        }

        return Functions.IsTrue(_expression(values));
    }

    public void Spend(long steps)
    {
        // The step that is refused has not been made.
        Work = Math.Min(Work + (steps * StepWork), SearchLimits.FilterWorkMax);
        if (Work == SearchLimits.FilterWorkMax)
        {
            throw new SearchException("it takes too long");
        }
    }

    public void Hold(long bytes)
    {
        Fit(bytes);
        _heldBytes += bytes;
    }

    public void Fit(long bytes)
    {
        if (_heldBytes + bytes > SearchLimits.FilterBytesMax)
        {
            throw new SearchException($"it needs more than {SearchLimits.FilterBytesMax} bytes");
        }
    }

    private static byte[] NoParameter(string name) => throw new SearchException($"No such parameter `{SearchException.Show(name)}`");

    private Func<Value[], Value> Property(string name)
    {
        if (_positions.TryAdd(name, _fields.Count))
        {
            _fields.Add(name == KeyName ? null : FieldOf(name));
        }

        var position = _positions[name];
        return values => values[position];
    }

    private Field FieldOf(string name)
    {
        if (Array.Find(_schema.Fields, field => field.Name == name) is { } known)
        {
            return known;
        }

        var own = new Field(name, _schema.IsJson);
        _ownSources.Add(own.Source);
        _hasOwnFields = true;
        return own;
    }

    private Value Read(in Document document, Field field)
    {
        if (!_schema.IsJson)
        {
            return document.Hash.TryGet(field.Source, out var text) ? Copy(text, field.Kind == FieldKind.Numeric) : default;
        }

        if (document.Find(field) is not [var first, ..])
        {
            return default;
        }

        return document.Json.At(first).Kind switch
        {
            JsonKind.Null => default(Value),
            JsonKind.Boolean => document.TextOf(first)[0] == 't',
            var kind => Copy(document.TextOf(first), isNumber: kind == JsonKind.Number),
        };
    }

    private Value Copy(ReadOnlySpan<byte> text, bool isNumber)
    {
        Spend(1 + (text.Length / StepWork));
        Hold(text.Length);
        var value = new Value(text.ToArray());
        return isNumber ? value with { Number = value.AsNumber } : value;
    }
}
