using System.Buffers;
using System.Buffers.Text;
using System.IO.Hashing;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Unicode;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>Checks JSON by RFC 8259, and writes it as the store keeps it.</summary>
/// <remarks>PERSISTED: that text has no blanks and no repeated names, and one form for each string and number. Scripts see the errors, so these
/// and the prices are a part of the log's meaning.</remarks>
internal ref struct JsonParser(ReadOnlySpan<byte> source, JsonBuffer target, WorkMeter meter)
{
    public static readonly string TooDeep = $"ERR the JSON document would have more than {CommandLimits.JsonDepthMax} levels";

    private const int ValueSteps = 6;
    private const int NameSteps = 20;
    private const int NameBytes = 3 * sizeof(ulong);
    private const int ExponentDigitsMax = 4;

    private static readonly SearchValues<byte> StringStops = SearchValues.Create([.. Enumerable.Range(0, ' ').Select(static code => (byte)code), .. "\"'\\"u8]);

    private readonly ReadOnlySpan<byte> _source = source;

    // The hashes of the names in all open objects.
    private List<ulong>? _names;
    private int _at;
    private string? _error;

    public static ReadOnlySpan<byte> Blanks => " \t\r\n"u8;

    private readonly char Next => _at < _source.Length ? (char)_source[_at] : '\0';

    /// <returns>The error, or null.</returns>
    public static string? Parse(ReadOnlySpan<byte> source, WorkMeter meter, out ReadOnlyMemory<byte> text)
    {
        meter.Compute(source.Length);
        var target = new JsonBuffer(meter, source.Length);
        var parser = new JsonParser(source, target, meter);
        var error = !Utf8.IsValid(source) ? "ERR invalid JSON: it is not UTF-8"
            : parser.TryValue(depth: 0) && (parser._at == source.Length || parser.Fail("the end")) ? null
            : parser._error;
        text = target.Memory;
        return target.IsFull ? JsonBuffer.TooLong : error;
    }

    /// <summary>Reads a literal of a path, where a string may have single quotes.</summary>
    /// <returns>Null: there is none at this offset.</returns>
    public static byte[]? ReadLiteral(ReadOnlySpan<byte> path, ref int at, WorkMeter meter)
    {
        var target = new JsonBuffer(meter);
        var parser = new JsonParser(path, target, meter) { _at = at };
        var isRead = parser.Next == '\'' ? parser.TryString() : parser.TryScalar();
        at = parser._at;
        return isRead ? target.Written.ToArray() : null;
    }

    private bool TryValue(int depth)
    {
        meter.Compute(ValueSteps);
        SkipBlanks();
        var isRead = Next is '[' or '{' ? TryContainer(depth + 1) : TryScalar();
        SkipBlanks();
        return isRead && !target.IsFull;
    }

    private bool TryScalar() => Next == '"' ? TryString()
        : Next == '-' || char.IsAsciiDigit(Next) ? TryNumber()
        : TryCopy("true"u8) || TryCopy("false"u8) || TryCopy("null"u8) || Fail("a value");

    private bool TryContainer(int depth)
    {
        if (depth > CommandLimits.JsonDepthMax)
        {
            _error = TooDeep;
            return false;
        }

        var (isObject, start, firstName) = (Next == '{', target.Length, _names?.Count ?? 0);
        var end = isObject ? "}"u8 : "]"u8;
        target.Add(_source.Slice(_at++, 1));
        SkipBlanks();
        if (TryCopy(end))
        {
            return true;
        }

        do
        {
            if ((isObject && !TryName()) || !TryValue(depth))
            {
                return false;
            }
        }
        while (TryCopy(","u8));

        if (!TryCopy(end))
        {
            return Fail(isObject ? "',' or '}'" : "',' or ']'");
        }

        if (isObject && CloseNames(firstName) && !target.IsFull)
        {
            DropRepeatedNames(start);
        }

        return true;
    }

    private bool TryName()
    {
        SkipBlanks();
        var start = target.Length;
        if (!(Next == '"' ? TryString() : Fail("a name")))
        {
            return false;
        }

        meter.Compute(NameSteps);
        meter.Hold(NameBytes);
        (_names ??= []).Add(XxHash3.HashToUInt64(target.Written[start..]));
        SkipBlanks();
        return TryCopy(":"u8) || Fail("':'");
    }

    /// <summary>Forgets the names of the object that has ended.</summary>
    /// <returns>True when two of them may be equal.</returns>
    private readonly bool CloseNames(int first)
    {
        var hashes = CollectionsMarshal.AsSpan(_names)[first..];
        hashes.Sort();
        var repeats = false;
        for (var i = 1; i < hashes.Length; i++)
        {
            repeats |= hashes[i] == hashes[i - 1];
        }

        meter.Release((long)hashes.Length * NameBytes);
        _names!.RemoveRange(first, hashes.Length);
        return repeats;
    }

    private readonly void DropRepeatedNames(int start)
    {
        meter.Hold(target.Length - start);
        var whole = new JsonText(target.Written[start..].ToArray(), meter);
        target.Length = start + 1;
        foreach (var member in whole.MembersByName().Values)
        {
            target.Separate();
            target.Add(whole.Bytes[member.NameAt..member.End]);
        }

        target.Add("}"u8);
    }

    private bool TryString()
    {
        var quote = _source[_at++];
        target.Add("\""u8);
        while (true)
        {
            var length = _source[_at..].IndexOfAny(StringStops) is >= 0 and var stop ? stop : _source.Length - _at;
            target.Add(_source.Slice(_at, length));
            _at += length;
            if (Next < ' ')
            {
                return Fail("the end of the string");
            }

            var character = _source[_at++];
            if (character == quote)
            {
                target.Add("\""u8);
                return true;
            }

            meter.Compute(ValueSteps);
            if (character != '\\')
            {
                target.AddEscaped([character]);
            }
            else if (!TryEscape(quote))
            {
                return Fail("a valid escape");
            }
        }
    }

    private bool TryEscape(byte quote)
    {
        // The first letter is the double quote, which has no escape between single quotes.
        var known = JsonText.EscapeLetters.IndexOf((byte)Next);
        if (known > 0 || Next == quote || Next == '/')
        {
            target.AddEscaped([known > 0 ? JsonText.Escaped[known] : (byte)Next]);
            _at++;
            return true;
        }

        if (!TryCodeUnit(out var unit) || !(Rune.TryCreate(unit, out var rune) || (TrySkip('\\') && TryCodeUnit(out var low) && Rune.TryCreate(unit, low, out rune))))
        {
            return false;
        }

        Span<byte> bytes = stackalloc byte[4];
        target.AddEscaped(bytes[..rune.EncodeToUtf8(bytes)]);
        return true;
    }

    private bool TryCodeUnit(out char unit)
    {
        const int Digits = 4;
        ushort code = 0;
        var isRead = TrySkip('u') && _source.Length - _at >= Digits && Utf8Parser.TryParse(_source.Slice(_at, Digits), out code, out var length, 'x') && length == Digits;
        (unit, _at) = ((char)code, _at + (isRead ? Digits : 0));
        return isRead;
    }

    private bool TryNumber()
    {
        var start = _at;
        _ = TrySkip('-');
        var hasDigits = (TrySkip('0') || TrySkipDigits()) && (!TrySkip('.') || TrySkipDigits());
        var exponentAt = _at;
        if (hasDigits && (TrySkip('e') || TrySkip('E')))
        {
            _ = TrySkip('+') || TrySkip('-');
            hasDigits = TrySkipDigits();
        }

        if (!hasDigits)
        {
            return Fail("a digit");
        }

        var number = _source[start.._at];
        if (JsonNumbers.IsExact(number))
        {
            target.Add(number);
            return true;
        }

        // Versions of .NET differ in how they read very long exponents.
        var fits = number.Length <= CommandLimits.JsonNumberBytesMax && _source[exponentAt.._at].TrimStart("eE+-0"u8).Length <= ExponentDigitsMax;
        meter.Compute(fits ? number.Length * JsonNumbers.StepsPerByte : 0);
        return (fits && JsonNumbers.TryWrite(JsonNumbers.ToDouble(number), target)) || Fail("a number that a double can hold");
    }

    private bool TrySkipDigits()
    {
        var start = _at;
        while (char.IsAsciiDigit(Next))
        {
            _at++;
        }

        return _at > start;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TrySkip(char character)
    {
        var isNext = Next == character;
        _at += isNext ? 1 : 0;
        return isNext;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryCopy(ReadOnlySpan<byte> token)
    {
        if (!_source[_at..].StartsWith(token))
        {
            return false;
        }

        target.Add(token);
        _at += token.Length;
        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void SkipBlanks() => _at = Next > ' ' ? _at : _source.Length - _source[_at..].TrimStart(Blanks).Length;

    private bool Fail(string expected)
    {
        _error = $"ERR invalid JSON: expected {expected} at offset {_at}";
        return false;
    }
}
