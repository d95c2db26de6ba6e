using System.Text;
using System.Text.Unicode;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>Reads a path of RFC 9535, without functions.</summary>
/// <remarks>As in RedisJSON, the <c>$</c> may be missing, a dot may stand before a bracket, and a name behind a dot may have more characters.
/// A method returns null after it has noted the error. Errors and prices are a part of the log's meaning.</remarks>
internal ref struct JsonPathParser(ReadOnlySpan<byte> text, WorkMeter meter)
{
    private const int StepsPerByte = 10;
    private const long IndexMax = (1L << 53) - 1;

    private static readonly JsonPath Root = new([]);

    private readonly ReadOnlySpan<byte> _text = text;
    private int _at;
    private int _depth;
    private string? _error;

    private readonly char Next => _at < _text.Length ? (char)_text[_at] : '\0';

    /// <returns>The error, or null.</returns>
    public static string? Parse(ReadOnlySpan<byte> text, WorkMeter meter, out JsonPath path)
    {
        path = Root;
        if (JsonPath.NamesRoot(text))
        {
            return null;
        }

        if (text.Length > CommandLimits.JsonPathBytesMax)
        {
            return $"ERR invalid JSON path: it is longer than {CommandLimits.JsonPathBytesMax} bytes";
        }

        meter.Compute(text.Length * StepsPerByte);
        var isLegacy = JsonPath.IsLegacy(text);
        var parser = new JsonPathParser(text, meter) { _at = isLegacy ? 0 : 1 };
        path = parser.ReadPath(beginsWithName: isLegacy && parser.Next is not ('.' or '[')) ?? Root;
        _ = parser._at == text.Length ? null : parser.Fail<JsonPath>("'.' or '['");
        return Utf8.IsValid(text) ? parser._error : "ERR invalid JSON path: it is not UTF-8";
    }

    private JsonPath? ReadPath(bool beginsWithName = false, bool isRelative = false)
    {
        List<PathSegment> segments = [];
        for (; ; beginsWithName = false)
        {
            var end = _at;
            var descends = !beginsWithName && TryTake(".."u8);
            if (!(beginsWithName || descends || TryTake("."u8) || Next == '['))
            {
                _at = end;
                return new JsonPath([.. segments]) { IsRelative = isRelative };
            }

            if ((Next == '[' ? ReadBrackets() : ReadShorthand()) is not { } selectors)
            {
                return null;
            }

            segments.Add(new PathSegment(selectors, descends));
        }
    }

    private PathSelector[]? ReadShorthand()
    {
        if (Next == '*')
        {
            _at++;
            return [new PathSelector.Each(Filter: null)];
        }

        if (IsAtFunction())
        {
            return null;
        }

        var start = _at;
        while (char.IsAsciiLetterOrDigit(Next) || Next is '_' or '-' or '$' or ':' or '#' or '/' or '@' or '%' or '+' or '^' or '~' or '`' or > '\x7f')
        {
            _at++;
        }

        return _at == start ? Fail<PathSelector[]>("a name") : [new PathSelector.Name([(byte)'"', .. _text[start.._at], (byte)'"'])];
    }

    private PathSelector[]? ReadBrackets()
    {
        _at++;
        List<PathSelector> selectors = [];
        while (ReadSelector() is { } selector)
        {
            selectors.Add(selector);
            if (!TryTake(","u8))
            {
                return TryTake("]"u8) ? [.. selectors] : Fail<PathSelector[]>("',' or ']'");
            }
        }

        return null;
    }

    private PathSelector? ReadSelector()
    {
        if (TryTake("*"u8))
        {
            return new PathSelector.Each(Filter: null);
        }

        if (TryTake("?"u8))
        {
            return ReadFilter() is { } filter ? new PathSelector.Each(filter) : null;
        }

        if (Next is '"' or '\'')
        {
            return JsonParser.ReadLiteral(_text, ref _at, meter) is { } name ? new PathSelector.Name(name) : Fail<PathSelector>("a valid string");
        }

        var start = ReadIndex();
        return TryTake(":"u8) ? new PathSelector.Slice(start, ReadIndex(), TryTake(":"u8) ? ReadIndex() ?? 1 : 1)
            : start is { } index ? new PathSelector.Index(index)
            : Fail<PathSelector>("a selector");
    }

    /// <returns>Null, without an error: there is none.</returns>
    private long? ReadIndex()
    {
        SkipBlanks();
        var digits = _text[_at..^_text[_at..].TrimStart("-0123456789"u8).Length];
        if (digits is [(byte)'0', _, ..] or [(byte)'-', (byte)'0', ..] || !JsonNumbers.TryGetLong(digits, out var index) || index is > IndexMax or < -IndexMax)
        {
            return null;
        }

        _at += digits.Length;
        return index;
    }

    private PathFilter? ReadFilter()
    {
        var filter = ++_depth > CommandLimits.JsonFilterDepthMax
            ? Fail<PathFilter>($"at most {CommandLimits.JsonFilterDepthMax} levels of filters and parentheses")
            : ReadJunction(isOr: true);
        _depth--;
        return filter;
    }

    private PathFilter? ReadJunction(bool isOr)
    {
        List<PathFilter> terms = [];
        while ((isOr ? ReadJunction(isOr: false) : ReadTerm()) is { } term)
        {
            terms.Add(term);
            if (!TryTake(isOr ? "||"u8 : "&&"u8))
            {
                return terms.Count == 1 ? term : new PathFilter.Junction([.. terms], isOr);
            }
        }

        return null;
    }

    private PathFilter? ReadTerm()
    {
        var isNegated = TryTake("!"u8);
        var term = !TryTake("("u8) ? ReadTest(mayCompare: !isNegated) : ReadFilter() is { } inner && TryTake(")"u8) ? inner : Fail<PathFilter>("')'");
        return isNegated && term is not null ? new PathFilter.Not(term) : term;
    }

    private PathFilter? ReadTest(bool mayCompare)
    {
        if (ReadOperand() is not { } left)
        {
            return null;
        }

        if (TryTake("=~"u8))
        {
            _error = "ERR KvNode's JSON paths lack the operator =~";
            return null;
        }

        var sign = Next;
        var ifEqual = mayCompare && (TryTake("=="u8) || TryTake("!="u8) || TryTake("<="u8) || TryTake(">="u8));
        if (!ifEqual && !(mayCompare && (TryTake("<"u8) || TryTake(">"u8))))
        {
            return left.Path is { } path ? new PathFilter.Exists(path) : Fail<PathFilter>("a comparison");
        }

        if (ReadOperand() is not { } right || (left.Path?.IsSingular == false && right.Path?.IsSingular == false))
        {
            return Fail<PathFilter>("a single value on one side of the comparison");
        }

        var comparison = new PathFilter.Comparison(sign == '>' ? right : left, sign == '>' ? left : right, IfLess: sign is '<' or '>', ifEqual);
        return sign == '!' ? new PathFilter.Not(comparison) : comparison;
    }

    private PathOperand? ReadOperand()
    {
        var isRelative = TryTake("@"u8);
        if (isRelative || TryTake("$"u8))
        {
            return ReadPath(isRelative: isRelative) is { } path ? new PathOperand(path, Literal: null) : null;
        }

        return !IsAtFunction() && JsonParser.ReadLiteral(_text, ref _at, meter) is { } literal
            ? new PathOperand(Path: null, literal)
            : Fail<PathOperand>("a path or a literal");
    }

    /// <summary>Notes the error if it is.</summary>
    private bool IsAtFunction()
    {
        const int NameBytesMax = 32;
        var length = _text[_at..].IndexOfAnyExceptInRange((byte)'a', (byte)'z');
        var isFunction = length is > 0 and <= NameBytesMax && _text[_at + length] == '(';
        _error ??= isFunction ? $"ERR KvNode's JSON paths lack the function {Encoding.ASCII.GetString(_text.Slice(_at, length))}()" : null;
        return isFunction;
    }

    /// <summary>Skips blanks, also if the token does not follow.</summary>
    private bool TryTake(ReadOnlySpan<byte> token)
    {
        SkipBlanks();
        var isNext = _text[_at..].StartsWith(token);
        _at += isNext ? token.Length : 0;
        return isNext;
    }

    private void SkipBlanks() => _at = _text.Length - _text[_at..].TrimStart(JsonParser.Blanks).Length;

    private T? Fail<T>(string expected)
        where T : class
    {
        _error ??= $"ERR invalid JSON path: expected {expected} at offset {_at}";
        return null;
    }
}
