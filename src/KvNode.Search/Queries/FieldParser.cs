using System.Buffers;
using System.Globalization;
using KvNode.Commands.Types.SortedSets;
using KvNode.Commands.Types.SortedSets.Geo;
using KvNode.Protocol.Resp;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Reads the parts of a query that are no text: tags, ranges, areas, vectors and attributes.</summary>
internal sealed class FieldParser(Query query, Scanner text)
{
    // They tune structures of Redis that KvNode does not have.
    private static readonly string[] Hints = ["EF_RUNTIME", "EPSILON", "HYBRID_POLICY", "BATCH_SIZE"];

    private static readonly string[] Comparisons = ["==", "!=", ">=", "<=", ">", "<"];
    private static readonly SearchValues<byte> ValueEnds = SearchValues.Create(" \t\r\n,;|()]}"u8);

    public static SearchException NoEmptyValues() => new("Use `INDEXEMPTY` in field creation in order to index and query for empty strings");

    /// <summary>A <c>(</c> before a bound leaves it out.</summary>
    public static PostingRange RangeOf(Field field, ReadOnlySpan<byte> least, ReadOnlySpan<byte> most)
    {
        var (isAbove, isBelow) = (least is [(byte)'(', ..], most is [(byte)'(', ..]);
        return PostingRange.OfNumbers(field,
            new ScoreRange(NumberOf(least[(isAbove ? 1 : 0)..]), NumberOf(most[(isBelow ? 1 : 0)..])) { MinExclusive = isAbove, MaxExclusive = isBelow });
    }

    /// <param name="next">Gives the longitude, the latitude, the radius and its unit.</param>
    public static Union AreaOf(Field field, Func<byte[]> next)
    {
        var (center, radius, meters) = (new GeoPoint(NumberOf(next()), NumberOf(next())), NumberOf(next()), GeoUnit.MetersOf(next()));
        return center.IsOnMap && radius >= 0 && meters > 0
            ? PostingRange.OfArea(field, new GeoArea(center, Math.Min(radius * meters, GeoPoint.DistanceMax), 0, IsCircle: true))
            : throw new SearchException($"Invalid GeoFilter {(!center.IsOnMap ? "lat/lon" : meters == 0 ? "unit" : "radius")}");
    }

    /// <summary>The error for a condition that does not suit its field.</summary>
    public SearchException WrongKind() => text.Error($"Expected a {(text.Here == '{' ? "TAG" : text.Here == '[' ? "NUMERIC" : "TEXT")} field");

    public Field ReadName()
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

    public Clause ReadMissing() => ReadName() is var field && field.IndexesMissing
        ? PostingRange.OfMissing(field) : throw new SearchException($"'ismissing' requires field '{SearchException.Show(field.Name)}' to be defined with 'INDEXMISSING'");

    /// <summary>Reads what follows the name of a field that is no text.</summary>
    public Clause ReadCondition(Field field)
    {
        if (field.Kind == FieldKind.Numeric && Array.Find(Comparisons, text.Take) is { } sign)
        {
            byte[] bound = [.. sign.Length == 1 ? "("u8 : [], .. ReadValue()];
            var range = RangeOf(field, sign[0] == '<' ? "-inf"u8 : bound, sign[0] == '>' ? "inf"u8 : bound);
            return sign == "!=" ? new Negation(range) : range;
        }

        text.Expect(":");
        if (!text.Take(field.Kind == FieldKind.Tag ? "{" : "["))
        {
            throw WrongKind();
        }

        var clause = field.Kind switch
        {
            FieldKind.Tag => ReadTags(field),
            FieldKind.Numeric when ReadBound() is var least => RangeOf(field, least, text.Peek() == ']' ? least : ReadBound()),
            FieldKind.Geo => AreaOf(field, ReadValue),
            _ when text.Take("VECTOR_RANGE") && NumberOf(ReadValue()) is var radius => Listed(new VectorSearch(field, ReadVector(field)) { Radius = radius }),
            _ => throw text.Error(),
        };
        text.Expect(field.Kind == FieldKind.Tag ? "}" : "]");
        return clause;
    }

    /// <summary><c>[KNN count @field $vector [hint value]… [AS alias]]</c></summary>
    public VectorSearch ReadNearest()
    {
        text.Expect("[");
        text.Expect("KNN");
        var most = CommandNumbers.TryParse(ReadValue(), out var count) && count >= 0 ? count : throw text.Error();
        var field = ReadName();
        var nearest = Listed(new VectorSearch(field, ReadVector(field)) { Most = most, Alias = $"__{field.Name}_score" });
        while (!text.Take("]"))
        {
            SetAttribute(nearest, text.Take("AS") ? "YIELD_DISTANCE_AS" : text.Name());
        }

        return nearest;
    }

    /// <summary><c>=>{$name: value; …}</c>, if that comes next.</summary>
    public void ReadAttributes(Clause? clause)
    {
        var at = text.At;
        if (!text.Take("=>") || !text.Take("{"))
        {
            text.At = at;
            return;
        }

        while (!text.Take("}"))
        {
            text.Expect("$");
            var name = text.Name();
            text.Expect(":");
            SetAttribute(clause, name);
            _ = text.Take(";");
        }
    }

    /// <summary><c>w'pattern'</c>, if that comes next.</summary>
    public TermPattern? TryReadWildcard(bool keepsCase)
    {
        if (query.Dialect == 1 || !text.Rest.StartsWith("w'"u8))
        {
            return null;
        }

        text.At++;
        var pattern = text.Quoted();
        return TermPattern.Wildcard(Tokenizer.Of(pattern is [(byte)'$', .. var name] ? query.Parameter(name.ToText()) : pattern, unescapes: false, keepsCase));
    }

    private static double NumberOf(ReadOnlySpan<byte> digits) =>
        RespDouble.TryParse(digits, out var number) ? number : throw new SearchException($"Syntax error: `{SearchException.Show(digits.ToText())}` is no number");

    private VectorSearch Listed(VectorSearch vector)
    {
        query.Vectors.Add(vector);
        return vector;
    }

    private void SetAttribute(Clause? clause, string name)
    {
        var (value, words) = (ReadValue(), clause as Intersection);
        switch (name.ToUpperInvariant())
        {
            case "WEIGHT":
                var weight = NumberOf(value) is >= 0 and < double.PositiveInfinity and var number ? number : throw text.Error();
                clause?.Weight *= weight;
                break;
            case "SLOP":
                var slop = CommandNumbers.TryParse(value, out var gaps) && gaps is >= -1 and <= int.MaxValue ? gaps : throw text.Error();
                words?.Proximity = words.Proximity.WithSlop(slop);
                break;
            case "INORDER":
                var isInOrder = value.ToText().ToUpperInvariant() switch { "TRUE" or "1" => true, "FALSE" or "0" => false, _ => throw text.Error() };
                words?.Proximity = words.Proximity with { IsInOrder = isInOrder };
                break;
            case "YIELD_DISTANCE_AS" when clause is VectorSearch vector:
                vector.Alias = query.Index.Find(value.ToText()) is null ? value.ToText()
                    : throw new SearchException($"Property `{SearchException.Show(value.ToText())}` already exists in schema");
                break;
            case var hint when clause is not VectorSearch || !Hints.Contains(hint):
                throw SearchException.Lacks($"the attribute {name}");
        }
    }

    /// <summary>A number or a word, or a parameter in its place.</summary>
    private byte[] ReadValue()
    {
        _ = text.Take(",");
        return text.Take("$") || text.Take("+$") ? query.Parameter(text.Name())
            : text.Take("-$") ? (-NumberOf(query.Parameter(text.Name()))).ToString("R", CultureInfo.InvariantCulture).ToBytes()
            : text.Next(text.Rest.IndexOfAny(ValueEnds) is >= 0 and var end ? end : text.Rest.Length).ToArray();
    }

    private byte[] ReadBound()
    {
        _ = text.Take(",");
        return text.Take("(") ? [(byte)'(', .. ReadValue()] : ReadValue();
    }

    private float[] ReadVector(Field field)
    {
        var form = field.Vector ?? throw text.Error("Expected a VECTOR field");
        text.Expect("$");
        var (bytes, vector) = (query.Parameter(text.Name()), new float[form.Dimensions]);
        return form.TryRead(bytes, vector) ? vector : throw new SearchException("Error parsing vector similarity query: "
            + (bytes.Length == form.Bytes ? "a number of the query vector is not finite"
                : $"query vector blob size ({bytes.Length}) does not match index's expected size ({form.Bytes})."));
    }

    private Clause ReadTags(Field field)
    {
        var tags = new List<Clause>();
        do
        {
            tags.Add(PostingRange.OfTag(field, text.Nested(() => ReadTag(field))));
        }
        while (text.Take("|"));
        return tags is [var only] ? only : new Union(tags);
    }

    /// <summary>Punctuation needs no backslash here, but for <c>| } *</c>. So <c>{a-b}</c> and <c>{a@b.c}</c> find what they say.</summary>
    private TermPattern ReadTag(Field field)
    {
        var hasHead = text.Take("*");
        if (!hasHead && TryReadWildcard(field.KeepsCase) is { } wildcard)
        {
            return wildcard;
        }

        var written = text.TakeHere("$") ? query.Parameter(text.Name())
            : Scanner.Unescape(text.Here is '"' or '\'' ? text.Quoted() : text.Until("|}*"u8) is [_, ..] plain ? plain : throw text.Error());
        var hasTail = text.TakeHere("*");
        var tag = Tokenizer.Of(hasTail ? written : hasHead ? written.AsSpan().TrimEnd((byte)' ') : Tokenizer.Trim(written), unescapes: false, field.KeepsCase);
        return hasHead || hasTail ? TermPattern.Affix(tag, hasHead, hasTail) : tag.Length > 0 || field.IndexesEmpty ? TermPattern.Exact(tag) : throw NoEmptyValues();
    }
}
