using System.Buffers;
using System.Globalization;
using KvNode.Commands.Types.SortedSets;
using KvNode.Commands.Types.SortedSets.Geo;
using KvNode.Protocol.Resp;
using KvNode.Search.Expressions;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Reads the parts of a query that are no text: tags, ranges, areas, vectors and attributes.</summary>
internal sealed class FieldParser(Query query, Scanner text)
{
    // They tune structures of Redis that KvNode does not have.
    private static readonly string[] Hints = ["EF_RUNTIME", "EPSILON", "HYBRID_POLICY", "BATCH_SIZE", "SEARCH_WINDOW_SIZE", "USE_SEARCH_HISTORY", "SEARCH_BUFFER_CAPACITY"];

    private static readonly string[] Comparisons = ["==", "!=", ">=", "<=", ">", "<"];
    private static readonly SearchValues<byte> ValueEnds = SearchValues.Create(" \t\r\n,;|()]}"u8);

    public static SearchException NoEmptyValues() => new("Use `INDEXEMPTY` in field creation in order to index and query for empty strings");

    /// <summary>A <c>(</c> before a bound leaves it out.</summary>
    public static PostingRange RangeOf(Field field, ReadOnlySpan<byte> least, ReadOnlySpan<byte> most)
    {
        var isAbove = least.StartsWith("("u8);
        var isBelow = most.StartsWith("("u8);
        var min = NumberOf(isAbove ? least[1..] : least);
        var max = NumberOf(isBelow ? most[1..] : most);
        return PostingRange.OfNumbers(field, new ScoreRange(min, max) { MinExclusive = isAbove, MaxExclusive = isBelow });
    }

    /// <param name="next">Gives the longitude, the latitude, the radius and its unit.</param>
    public static Union AreaOf(Field field, Func<byte[]> next)
    {
        var center = new GeoPoint(NumberOf(next()), NumberOf(next()));
        var radius = NumberOf(next());
        var unitMeters = GeoUnit.MetersOf(next());
        if (!center.IsOnMap)
        {
            throw new SearchException("Invalid GeoFilter lat/lon");
        }

        if (unitMeters == 0)
        {
            throw new SearchException("Invalid GeoFilter unit");
        }

        if (radius < 0)
        {
            throw new SearchException("Invalid GeoFilter radius");
        }

        return PostingRange.OfArea(field, new GeoArea(center, Math.Min(radius * unitMeters, GeoPoint.DistanceMax), 0, IsCircle: true));
    }

    public static float[] VectorOf(VectorForm form, byte[] bytes)
    {
        var vector = new float[form.Dimensions];
        if (form.TryRead(bytes, vector))
        {
            return vector;
        }

        var reason = bytes.Length == form.Bytes
            ? "a number of the query vector is not finite"
            : $"query vector blob size ({bytes.Length}) does not match index's expected size ({form.Bytes}).";
        throw new SearchException($"Error parsing vector similarity query: {reason}");
    }

    /// <summary>The error for a condition that does not suit its field.</summary>
    public SearchException WrongKind() => text.Here switch
    {
        '{' => text.Error("Expected a TAG field"),
        '[' => text.Error("Expected a NUMERIC field"),
        _ => text.Error("Expected a TEXT field"),
    };

    /// <summary><c>@name|name…</c></summary>
    public List<Field> ReadNames()
    {
        List<Field> fields = [ReadName()];
        while (text.TakeHere("|"))
        {
            fields.Add(ReadName());
        }

        return fields;
    }

    public Clause ReadMissing()
    {
        var field = ReadName();
        if (!field.IndexesMissing)
        {
            throw new SearchException($"'ismissing' requires field '{SearchException.Show(field.Name)}' to be defined with 'INDEXMISSING'");
        }

        return PostingRange.OfMissing(field);
    }

    /// <summary>Reads what follows the name of a field that is no text.</summary>
    public Clause ReadCondition(Field field)
    {
        if (field.Kind == FieldKind.Numeric && Array.Find(Comparisons, text.Take) is { } sign)
        {
            return ComparisonOf(field, sign, ReadValue());
        }

        text.Expect(":");
        if (!text.Take(field.Kind == FieldKind.Tag ? "{" : "["))
        {
            throw WrongKind();
        }

        var clause = field.Kind switch
        {
            FieldKind.Tag => ReadTags(field),
            FieldKind.Numeric => ReadRange(field),
            FieldKind.Geo => AreaOf(field, ReadValue),
            _ => ReadVectorRange(field),
        };
        text.Expect(field.Kind == FieldKind.Tag ? "}" : "]");
        return clause;
    }

    /// <summary><c>[KNN count @field $vector [hint value]… [AS alias]]</c>, and its attributes.</summary>
    public VectorSearch ReadNearest()
    {
        text.Expect("[");
        text.Expect("KNN");
        var most = IntegerOf(ReadValue(), 0, long.MaxValue);
        var field = ReadName();
        var nearest = new VectorSearch(field, ReadVector(field)) { Most = most, Alias = $"__{field.Name}_score" };
        query.Vectors.Add(nearest);
        var node = new QueryNode(nearest, hasWords: false);
        while (!text.Take("]"))
        {
            SetAttribute(node, text.Take("AS") ? "YIELD_DISTANCE_AS" : text.Name());
        }

        ReadAttributes(node);
        return nearest;
    }

    /// <summary><c>=>{$name: value; …}</c>, if that comes next.</summary>
    public void ReadAttributes(QueryNode? node)
    {
        if (!text.IsAt("=>", "{"))
        {
            return;
        }

        text.Expect("=>");
        text.Expect("{");
        while (!text.Take("}"))
        {
            text.Expect("$");
            var name = text.Name();
            text.Expect(":");
            SetAttribute(node, name);
            _ = text.Take(";");
        }
    }

    private static double NumberOf(ReadOnlySpan<byte> digits)
    {
        if (!RespDouble.TryParse(digits, out var number))
        {
            throw new SearchException($"Syntax error: `{SearchException.Show(digits.ToText())}` is no number");
        }

        return number;
    }

    private static Clause ComparisonOf(Field field, string sign, byte[] number) => sign switch
    {
        "==" => RangeOf(field, number, number),
        "!=" => new Negation(RangeOf(field, number, number)),
        ">=" => RangeOf(field, number, "inf"u8),
        "<=" => RangeOf(field, "-inf"u8, number),
        ">" => RangeOf(field, [(byte)'(', .. number], "inf"u8),
        _ => RangeOf(field, "-inf"u8, [(byte)'(', .. number]),
    };

    private static TermPattern PatternOfTag(Field field, ReadOnlySpan<byte> tag, bool hasHead, bool hasTail)
    {
        if (hasHead || hasTail)
        {
            var part = hasTail ? tag : tag.TrimEnd((byte)' ');
            return InCaseOf(field, part, term => TermPattern.Affix(term, hasHead, hasTail));
        }

        return InCaseOf(field, Tokenizer.Trim(tag), TermPattern.Exact);
    }

    private static TermPattern InCaseOf(Field field, ReadOnlySpan<byte> tag, Func<byte[], TermPattern> patternOf)
    {
        var term = Tokenizer.Of(tag, unescapes: false, field.KeepsCase);
        return field.KeepsCase ? patternOf(term) : TermPattern.InAnyCase(term, patternOf);
    }

    private long IntegerOf(byte[] digits, long least, long most)
    {
        if (!CommandNumbers.TryParse(digits, out var number) || number < least || number > most)
        {
            throw text.Error();
        }

        return number;
    }

    private Field ReadName()
    {
        _ = text.Peek();
        var at = text.At;
        _ = text.TakeHere("@");
        var name = text.Name();
        while (name.Length < SearchLimits.NameBytesMax && text.TakeHere("."))
        {
            name += $".{text.Name()}";
        }

        var field = query.Index.Find(name);
        if (field is not { IsIndexed: true })
        {
            text.At = at;
            throw text.Error(field is null ? "Unknown field" : "A field with NOINDEX");
        }

        return field;
    }

    private void SetAttribute(QueryNode? node, string name)
    {
        var value = ReadValue();
        var proximity = node?.Proximity ?? query.Proximity;
        switch (name.ToUpperInvariant())
        {
            case "WEIGHT":
                var weight = NumberOf(value);
                if (weight < 0 || !double.IsFinite(weight))
                {
                    throw text.Error();
                }

                node?.Weight = weight;
                break;
            case "SLOP":
                var slop = IntegerOf(value, -1, int.MaxValue);
                node?.Proximity = proximity.WithSlop(slop);
                break;
            case "INORDER":
                var isInOrder = value.ToText().ToUpperInvariant() switch
                {
                    "TRUE" or "1" => true,
                    "FALSE" or "0" => false,
                    _ => throw text.Error(),
                };
                node?.Proximity = proximity with { IsInOrder = isInOrder };
                break;
            case "YIELD_DISTANCE_AS" when node?.Leaf is VectorSearch vector:
                vector.Alias = value.ToText();
                if (query.Index.Find(vector.Alias) is not null)
                {
                    throw new SearchException($"Property `{SearchException.Show(vector.Alias)}` already exists in schema");
                }

                break;
            case var hint when node?.Leaf is not VectorSearch || !Hints.Contains(hint):
                throw SearchException.Lacks($"the attribute {name}");
        }
    }

    /// <summary>A number or a word, or a parameter in its place.</summary>
    private byte[] ReadValue()
    {
        _ = text.Take(",");
        if (text.Take("$") || text.Take("+$"))
        {
            return query.Parameter(text.Name());
        }

        if (text.Take("-$"))
        {
            var negated = -NumberOf(query.Parameter(text.Name()));
            return negated.ToString("R", CultureInfo.InvariantCulture).ToBytes();
        }

        var end = text.Rest.IndexOfAny(ValueEnds);
        return text.Next(end < 0 ? text.Rest.Length : end).ToArray();
    }

    private PostingRange ReadRange(Field field)
    {
        var least = ReadBound();
        var most = text.Peek() == ']' ? least : ReadBound();
        return RangeOf(field, least, most);
    }

    private byte[] ReadBound()
    {
        _ = text.Take(",");
        var isExclusive = text.Take("(");
        var number = ReadValue();
        return isExclusive ? [(byte)'(', .. number] : number;
    }

    private VectorSearch ReadVectorRange(Field field)
    {
        text.Expect("VECTOR_RANGE");
        var radius = NumberOf(ReadValue());
        var range = new VectorSearch(field, ReadVector(field)) { Radius = radius };
        query.Vectors.Add(range);
        return range;
    }

    private float[] ReadVector(Field field)
    {
        var form = field.Vector ?? throw text.Error("Expected a VECTOR field");
        text.Expect("$");
        return VectorOf(form, query.Parameter(text.Name()));
    }

    private Clause ReadTags(Field field)
    {
        var tags = new List<Clause>();
        do
        {
            foreach (var pattern in ReadTag(field))
            {
                text.CountOperand();
                tags.Add(PostingRange.OfTag(field, pattern));
            }
        }
        while (text.Take("|"));
        return tags is [var only] ? only : new Union(tags);
    }

    private TermPattern[] ReadTag(Field field)
    {
        var hasHead = text.Take("*");
        if (!hasHead && Wildcard.TryRead(query, text, pattern => Tokenizer.Of(pattern, unescapes: false, field.KeepsCase), field.KeepsCase) is { } wildcard)
        {
            return [wildcard];
        }

        var readings = ReadTagText();
        var hasTail = text.TakeHere("*");
        if (!hasHead && !hasTail && !field.IndexesEmpty && Tokenizer.Trim(readings[0]).IsEmpty)
        {
            throw NoEmptyValues();
        }

        return Array.ConvertAll(readings, tag => PatternOfTag(field, tag, hasHead, hasTail));
    }

    /// <summary>Punctuation needs no backslash here, but for <c>| } *</c>. So <c>{a-b}</c> and <c>{a@b.c}</c> find what they say.</summary>
    /// <returns>Two readings where applications differ in their use of backslashes, and else one.</returns>
    private byte[][] ReadTagText()
    {
        if (text.TakeHere("$"))
        {
            var value = query.Parameter(text.Name());
            return Escapes.Readings(value, Escapes.RemoveBeforePunctuation(value));
        }

        var isQuoted = text.Here is '"' or '\'';
        var written = isQuoted ? text.Quoted() : text.Until("|}*"u8);
        if (written.IsEmpty && !isQuoted)
        {
            throw text.Error();
        }

        return Escapes.Readings(Escapes.RemoveBeforePunctuation(written), Escapes.RemoveBeforeNonAlphanumeric(written));
    }
}
