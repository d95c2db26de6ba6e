using System.Buffers;
using System.Globalization;
using System.Text;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>The kinds of value that commands tell apart.</summary>
internal enum JsonKind
{
    Null,
    Boolean,
    Number,
    String,
    Array,
    Object,
}

/// <summary>The place of a value in a <see cref="JsonText"/>.</summary>
/// <param name="NameAt">The name of a member begins here. For any other value it is <paramref name="Start"/>.</param>
internal readonly record struct JsonRange(int NameAt, int Start, int End);

/// <summary>Reads a text that <see cref="JsonParser"/> has written, and checks nothing. The meter pays for each byte that is passed, each time.</summary>
internal readonly ref struct JsonText(ReadOnlySpan<byte> bytes, WorkMeter meter)
{
    // These prices are a part of the log's meaning.
    private const int ValueSteps = 4;
    private const int BytesPerStep = 2;
    private const int NamedMemberSteps = 30;
    private const int NamedMemberBytes = 128;

    private static readonly SearchValues<byte> Structure = SearchValues.Create("\"[]{}"u8);

    /// <summary>The characters that a backslash and one of <see cref="EscapeLetters"/> stand for.</summary>
    public static ReadOnlySpan<byte> Escaped => "\"\\\b\f\n\r\t"u8;

    public static ReadOnlySpan<byte> EscapeLetters => "\"\\bfnrt"u8;

    public ReadOnlySpan<byte> Bytes { get; } = bytes;

    public WorkMeter Meter { get; } = meter;

    public JsonRange Root => new(0, 0, Bytes.Length);

    public JsonKind Kind => (char)Bytes[0] switch
    {
        'n' => JsonKind.Null,
        't' or 'f' => JsonKind.Boolean,
        '"' => JsonKind.String,
        '[' => JsonKind.Array,
        '{' => JsonKind.Object,
        _ => JsonKind.Number,
    };

    /// <summary>The answer of JSON.TYPE.</summary>
    public string TypeName => Kind switch
    {
        JsonKind.Null => "null",
        JsonKind.Boolean => "boolean",
        JsonKind.String => "string",
        JsonKind.Array => "array",
        JsonKind.Object => "object",
        _ => JsonNumbers.IsInteger(Bytes) ? "integer" : "number",
    };

    public JsonText At(JsonRange value) => new(Bytes[value.Start..value.End], Meter);

    /// <summary>The name of a member, as a JSON string.</summary>
    public JsonText NameOf(JsonRange member) => new(Bytes[member.NameAt..(member.Start - 1)], Meter);

    /// <summary>The elements or members of the value that begins at an offset. Other values have none.</summary>
    public Children ChildrenAt(int start) => new(this, start);

    public int CountAt(int start)
    {
        var count = 0;
        for (var children = ChildrenAt(start); children.MoveNext();)
        {
            count++;
        }

        return count;
    }

    /// <returns>Null: the array has no such element.</returns>
    public JsonRange? ElementAt(int start, long index)
    {
        foreach (var element in ChildrenAt(start))
        {
            if (index-- == 0)
            {
                return element;
            }
        }

        return null;
    }

    /// <summary>The members of an object. A repeated name has its last value, at its first place.</summary>
    public OrderedDictionary<string, JsonRange> MembersByName()
    {
        var members = new OrderedDictionary<string, JsonRange>(StringComparer.Ordinal);
        foreach (var member in ChildrenAt(0))
        {
            var name = NameOf(member).Bytes;
            Meter.Compute(NamedMemberSteps);
            Meter.Hold(NamedMemberBytes + (2L * name.Length));
            members[Encoding.Latin1.GetString(name)] = member;
        }

        return members;
    }

    /// <summary>The characters of a string, in UTF-8.</summary>
    public ReadOnlySpan<byte> Unescape()
    {
        Pass(Bytes.Length);
        var text = Bytes[1..^1];
        if (!text.Contains((byte)'\\'))
        {
            return text;
        }

        ReadQuota.Report(ReadMemory.Scratch, text.Length);
        var (characters, length) = (LargeArrays.Make(text.Length), 0);
        for (var at = 0; at < text.Length; length++)
        {
            (characters[length], at) = text[at] != '\\' ? (text[at], at + 1)
                : text[at + 1] != 'u' ? (Escaped[EscapeLetters.IndexOf(text[at + 1])], at + 2)
                : (byte.Parse(text.Slice(at + 4, 2), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture), at + 6);
        }

        return characters.AsSpan(0, length);
    }

    /// <summary>Finds the next array or object at any depth.</summary>
    /// <param name="at">It is not within a string.</param>
    /// <returns>-1: none begins before <paramref name="end"/>.</returns>
    public int NextContainer(int at, int end)
    {
        while (Bytes[at..end].IndexOfAny("\"[{"u8) is >= 0 and var distance)
        {
            at += distance;
            if (Bytes[at] != '"')
            {
                return at;
            }

            at = EndOfString(at);
        }

        return -1;
    }

    /// <summary>The offset behind a value.</summary>
    /// <param name="depth">The levels of its arrays and objects.</param>
    public int EndOf(int start, out int depth)
    {
        var (at, open) = (start, 0);
        depth = 0;
        if (!Structure.Contains(Bytes[at]))
        {
            at = Bytes[at..].IndexOfAny(",]}"u8) is >= 0 and var length ? at + length : Bytes.Length;
        }

        while (at == start || open > 0)
        {
            at += Structure.Contains(Bytes[at]) ? 0 : Bytes[at..].IndexOfAny(Structure);
            if (Bytes[at] == '"')
            {
                at = EndOfString(at);
            }
            else
            {
                open += (char)Bytes[at++] is '[' or '{' ? 1 : -1;
                depth = Math.Max(depth, open);
            }
        }

        Pass(at - start);
        return at;
    }

    /// <summary>Pays for one pass over so many bytes.</summary>
    public void Pass(int length) => Meter.Compute(ValueSteps + (length / BytesPerStep));

    private int EndOfString(int start)
    {
        for (var at = start + 1; ; at += 2)
        {
            at += Bytes[at..].IndexOfAny((byte)'"', (byte)'\\');
            if (Bytes[at] == '"')
            {
                return at + 1;
            }
        }
    }

    /// <summary>Walks the elements of an array or the members of an object.</summary>
    internal ref struct Children(JsonText text, int start)
    {
        private readonly JsonText _text = text;
        private readonly bool _hasNames = text.Bytes[start] == '{';

        // The opening bracket, or the byte behind the last child.
        private int _at = start;

        public JsonRange Current { get; private set; }

        public readonly Children GetEnumerator() => this;

        public bool MoveNext()
        {
            if ((char)_text.Bytes[_at] is not ('[' or '{' or ',') || (char)_text.Bytes[_at + 1] is ']' or '}')
            {
                return false;
            }

            var valueAt = (_hasNames ? _text.EndOf(_at + 1, out _) : _at) + 1;
            Current = new JsonRange(_at + 1, valueAt, _text.EndOf(valueAt, out _));
            _at = Current.End;
            return true;
        }
    }
}
