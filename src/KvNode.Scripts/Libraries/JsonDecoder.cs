using System.Text;
using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary><c>cjson.decode</c></summary>
internal ref struct JsonDecoder(Machine machine, JsonSettings settings, ReadOnlySpan<byte> json)
{
    private readonly ReadOnlySpan<byte> _json = json;
    private int _at;
    private int _depth;

    // Short strings that came before, by a hash. Objects of one kind repeat their keys.
    private LuaString?[]? _known;

    private enum TokenKind
    {
        ObjectBegin,
        ObjectEnd,
        ArrayBegin,
        ArrayEnd,
        String,
        Number,
        Boolean,
        Null,
        Colon,
        Comma,
        End,
        Error,
    }

    public LuaValue Decode()
    {
        if (_json.Length > 1 && (_json[0] == 0 || _json[1] == 0))
        {
            throw machine.Error("JSON parser does not support UTF-16 or UTF-32");
        }

        var value = ReadValue(Next());
        var rest = Next();
        return rest.Kind == TokenKind.End ? value : throw Unexpected("the end", rest);
    }

    private LuaValue ReadValue(in Token token) => token.Kind switch
    {
        TokenKind.String or TokenKind.Number or TokenKind.Boolean => token.Value,
        TokenKind.Null => LuaValue.NullPointer,
        TokenKind.ObjectBegin => ReadObject(),
        TokenKind.ArrayBegin => ReadArray(),
        _ => throw Unexpected("value", token),
    };

    private LuaTable ReadObject()
    {
        Descend();
        var table = LuaTable.WithArray(machine, 0);
        var token = Next();
        var isEmpty = token.Kind == TokenKind.ObjectEnd;
        while (!isEmpty)
        {
            if (token.Kind != TokenKind.String)
            {
                throw Unexpected("object key string", token);
            }

            var colon = Next();
            if (colon.Kind != TokenKind.Colon)
            {
                throw Unexpected("colon", colon);
            }

            table.Set(machine, token.Value, ReadValue(Next()));
            var separator = Next();
            if (separator.Kind == TokenKind.ObjectEnd)
            {
                break;
            }

            token = separator.Kind == TokenKind.Comma ? Next() : throw Unexpected("comma or object end", separator);
        }

        Ascend();
        return table;
    }

    private LuaTable ReadArray()
    {
        Descend();
        var table = LuaTable.WithArray(machine, 0);
        table.Metatable = settings.MarksArrays ? JsonLibrary.ArrayMetatable : null;
        var token = Next();
        var isEmpty = token.Kind == TokenKind.ArrayEnd;
        for (var i = 1; !isEmpty; i++)
        {
            table.Set(machine, i, ReadValue(token));
            var separator = Next();
            if (separator.Kind == TokenKind.ArrayEnd)
            {
                break;
            }

            token = separator.Kind == TokenKind.Comma ? Next() : throw Unexpected("comma or array end", separator);
        }

        Ascend();
        return table;
    }

    private void Ascend()
    {
        _depth--;
        machine.Nest(-1);
    }

    private void Descend()
    {
        machine.Nest(1);
        if (++_depth > Math.Min(settings.DecodeDepthMax, JsonSettings.DepthMax))
        {
            throw machine.Error($"Found too many nested data structures ({_depth}) at character {_at}");
        }
    }

    private readonly LuaException Unexpected(string expected, in Token token)
    {
        var found = token.Kind switch
        {
            TokenKind.Error => token.Problem,
            TokenKind.ObjectBegin => "T_OBJ_BEGIN",
            TokenKind.ObjectEnd => "T_OBJ_END",
            TokenKind.ArrayBegin => "T_ARR_BEGIN",
            TokenKind.ArrayEnd => "T_ARR_END",
            TokenKind.String => "T_STRING",
            TokenKind.Number => "T_NUMBER",
            TokenKind.Boolean => "T_BOOLEAN",
            TokenKind.Null => "T_NULL",
            TokenKind.Colon => "T_COLON",
            TokenKind.Comma => "T_COMMA",
            _ => "T_END",
        };
        return machine.Error($"Expected {expected} but found {found} at character {token.Start + 1}");
    }

    private Token Next()
    {
        machine.Spend(1);
        var before = _at;
        while (_at < _json.Length && _json[_at] is (byte)' ' or (byte)'\t' or (byte)'\n' or (byte)'\r')
        {
            _at++;
        }

        machine.SpendOnBytes(_at - before);
        var start = _at;
        switch (_at < _json.Length ? _json[_at] : 0)
        {
            case 0:
                return new Token(TokenKind.End, start);
            case '{':
                return Symbol(TokenKind.ObjectBegin);
            case '}':
                return Symbol(TokenKind.ObjectEnd);
            case '[':
                return Symbol(TokenKind.ArrayBegin);
            case ']':
                return Symbol(TokenKind.ArrayEnd);
            case ':':
                return Symbol(TokenKind.Colon);
            case ',':
                return Symbol(TokenKind.Comma);
            case '"':
                return ReadText();
            case '-' or (>= '0' and <= '9'):
                return settings.DecodesInvalidNumbers || !IsInvalidNumber() ? ReadNumber() : Problem("invalid number", start);
        }

        var rest = _json[_at..];
        if (rest.StartsWith("true"u8) || rest.StartsWith("false"u8))
        {
            var truth = rest[0] == 't';
            _at += truth ? 4 : 5;
            return new Token(TokenKind.Boolean, start, truth);
        }

        if (rest.StartsWith("null"u8))
        {
            _at += 4;
            return new Token(TokenKind.Null, start);
        }

        return settings.DecodesInvalidNumbers && IsInvalidNumber() ? ReadNumber() : Problem("invalid token", start);
    }

    private Token Symbol(TokenKind kind) => new(kind, _at++);

    private static Token Problem(string problem, int at) => new(TokenKind.Error, at) { Problem = problem };

    /// <summary>A number that C reads and JSON does not have.</summary>
    private readonly bool IsInvalidNumber()
    {
        var text = _json[_at..];
        if (text[0] == '+')
        {
            return true;
        }

        text = text[0] == '-' ? text[1..] : text;
        return text.Length > 1 && text[0] == '0'
            ? (text[1] | 0x20) == 'x' || char.IsAsciiDigit((char)text[1])
            : text.Length > 2 && (Ascii.EqualsIgnoreCase(text[..3], "inf"u8) || Ascii.EqualsIgnoreCase(text[..3], "nan"u8));
    }

    private Token ReadNumber()
    {
        var start = _at;
        var length = NumberParser.MeasurePrefix(_json[start..]);
        machine.Spend(NumberParser.StepsFor(length));
        if (length == 0 || !NumberParser.TryParse(_json.Slice(start, length), out var number))
        {
            return Problem("invalid number", start);
        }

        _at += length;
        return new Token(TokenKind.Number, start, number);
    }

    private LuaString StringOf(ReadOnlySpan<byte> text)
    {
        const int JsonBytesMin = 4096;
        const int TextBytesMax = 40;
        const int Slots = 509;
        if (!machine.FindsGarbage || _json.Length < JsonBytesMin || text.Length > TextBytesMax)
        {
            return machine.NewString(text);
        }

        // The hash is the same on every node, because it decides what is allocated.
        machine.SpendOnBytes(text.Length);
        var hash = 0u;
        foreach (var next in text)
        {
            hash = (hash * 31) + next;
        }

        ref var known = ref (_known ??= new LuaString?[Slots])[hash % Slots];
        return known is not null && text.SequenceEqual(known.Bytes) ? known : known = machine.NewString(text);
    }

    private Token ReadText()
    {
        var start = _at++;
        var text = new ByteBuilder(machine);
        while (true)
        {
            var length = _json[_at..].IndexOfAny((byte)'"', (byte)'\\', (byte)0);
            machine.SpendOnScan(length < 0 ? _json.Length - _at : length);
            if (length < 0 || _json[_at + length] == 0)
            {
                return Problem("unexpected end of string", length < 0 ? _json.Length : _at + length);
            }

            if (_json[_at + length] == '"')
            {
                var plain = _json.Slice(_at, length);
                _at += length + 1;
                if (text.Length == 0)
                {
                    return new Token(TokenKind.String, start, StringOf(plain));
                }

                text.Append(plain);
                return new Token(TokenKind.String, start, text.ToLuaString());
            }

            text.Append(_json.Slice(_at, length));
            _at += length;
            if (ReadEscape(ref text) is { } problem)
            {
                return Problem(problem, _at);
            }
        }
    }

    /// <summary>Returns what is wrong with it, or null.</summary>
    private string? ReadEscape(ref ByteBuilder text)
    {
        var c = _at + 1 < _json.Length ? _json[_at + 1] : (byte)0;
        if (c == 'u')
        {
            return TryReadUnicode(ref text) ? null : "invalid unicode escape code";
        }

        var value = c switch
        {
            (byte)'"' or (byte)'\\' or (byte)'/' => c,
            (byte)'b' => (byte)'\b',
            (byte)'f' => (byte)'\f',
            (byte)'n' => (byte)'\n',
            (byte)'r' => (byte)'\r',
            (byte)'t' => (byte)'\t',
            _ => (byte)0,
        };
        if (value == 0)
        {
            return "invalid escape code";
        }

        text.Append(value);
        _at += 2;
        return null;
    }

    /// <summary>One code, or two that make a character beyond 16 bits.</summary>
    private bool TryReadUnicode(ref ByteBuilder text)
    {
        var code = ReadCode(_at);
        var length = 6;
        if (code is >= 0xD800 and < 0xDC00)
        {
            var lower = ReadCode(_at + length);
            code = lower is >= 0xDC00 and < 0xE000 ? 0x10000 + ((code - 0xD800) << 10) + lower - 0xDC00 : -1;
            length *= 2;
        }

        if (!Rune.IsValid(code))
        {
            return false;
        }

        text.Advance(new Rune(code).EncodeToUtf8(text.Reserve(4)));
        _at += length;
        return true;
    }

    /// <summary><c>\uHHHH</c>, or -1.</summary>
    private readonly int ReadCode(int at)
    {
        if (at + 6 > _json.Length || _json[at] != '\\' || _json[at + 1] != 'u')
        {
            return -1;
        }

        var code = 0;
        foreach (var c in _json.Slice(at + 2, 4))
        {
            var digit = NumberParser.DigitOf(c);
            if (digit > 15)
            {
                return -1;
            }

            code = (code << 4) | digit;
        }

        return code;
    }

    private readonly record struct Token(TokenKind Kind, int Start, LuaValue Value = default)
    {
        public string Problem { get; init; } = "";
    }
}
