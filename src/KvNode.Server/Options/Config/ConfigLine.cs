using System.Buffers;
using System.Text;
using System.Text.Unicode;
using KvNode.Commands;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Options;

/// <summary>The place of a setting. A later one wins.</summary>
internal enum ConfigOrigin
{
    File,
    Variable,
    Argument,
}

/// <summary>One setting: a name, and a value. In a file the value has Redis's quoting.</summary>
/// <remarks>Each method that reads the value throws a <see cref="TextFileException"/> that names the line. The message never repeats
/// the value, because it may be a password.</remarks>
internal sealed class ConfigLine
{
    private const string QuoteAdvice = "If all of it is the value, put it in single quotes, with \\' for a quote inside";

    private static readonly SearchValues<char> NameLetters = SearchValues.Create("abcdefghijklmnopqrstuvwxyz0123456789-_.");

    private readonly string _rest;

    // Null: Redis would refuse the quotes.
    private readonly byte[][]? _words;

    public ConfigLine(TextLine line)
    {
        Source = line.Source;
        var text = line.Text.Trim();
        var end = text.AsSpan().IndexOfAny(" \t=");
        Name = (end < 0 ? text : text[..end]).TrimStart('-').ToLowerInvariant();
        _rest = end < 0 ? "" : text[(end + 1)..].Trim();
        _words = Split(_rest);
        if (Name.AsSpan().IndexOfAnyExcept(NameLetters) is >= 0 and var at)
        {
            throw Error($"the character U+{(int)Name[at]:X4} follows '{Name[..at]}'. A line is a name, a plain blank and a value");
        }
    }

    private ConfigLine(string name, string source, ConfigOrigin origin, byte[][]? words) => (Name, Source, Origin, _words, _rest) = (name, source, origin, words, "");

    /// <summary>In lower case, without dashes before it.</summary>
    public string Name { get; }

    /// <summary><c>file:line</c>, the flag or the variable, for messages.</summary>
    public string Source { get; }

    public ConfigOrigin Origin { get; }

    /// <summary>The value as release 1.0.0 reads it: the rest of the line, without double quotes around it and without escapes.</summary>
    public string Literal => _rest is ['"', .., '"'] ? _rest[1..^1] : _rest;

    /// <summary>The value begins with a quote, and Redis would refuse its quotes.</summary>
    public bool HasOpenQuote => IsQuoted && _words is null;

    /// <summary>Redis would drop characters that the writer may have meant: the quotes of <c>a"b"</c>, or the backslash of <c>"a\d"</c>.</summary>
    public bool IsAmbiguous => Origin == ConfigOrigin.File && _words is [var word]
        && (IsQuoted ? HasUnknownEscape() : !word.AsSpan().SequenceEqual(Encoding.UTF8.GetBytes(_rest)));

    private bool IsQuoted => _rest is ['"' or '\'', ..];

    /// <param name="attached">The rest of the argument behind the name: empty, <c>=</c> and one value, or a blank and words as in a file.</param>
    /// <param name="values">The further arguments. Each is one word.</param>
    public static ConfigLine OfArguments(string name, string attached, string[] values)
    {
        var first = attached is ['=', .. var value] ? [Encoding.UTF8.GetBytes(value)] : Split(attached);
        return new ConfigLine(name, "--" + name, ConfigOrigin.Argument, first is null ? null : [.. first, .. values.Select(Encoding.UTF8.GetBytes)]);
    }

    public static ConfigLine OfVariable(string name, string variable, string value) => new(name, variable, ConfigOrigin.Variable, [Encoding.UTF8.GetBytes(value)]);

    /// <summary>The value of a setting that has one. In a file, a value without quotes may contain blanks.</summary>
    public string Value()
    {
        if (_rest is ['\u201C' or '\u201E' or '\u2018', .., '\u201D' or '\u201C' or '\u2019'])
        {
            throw Error($"the value of {Name} is in typographic quotes: use \" or '");
        }

        if (_words is [var only])
        {
            return TextOf(only);
        }

        if (Origin != ConfigOrigin.File)
        {
            throw Error(Words().Length == 0 ? "it needs a value" : "it takes one value. A file must come before all flags");
        }

        RefuseStrayWords();
        return !IsQuoted || (_words is null && _rest is ['"', .., '"']) ? Literal
            : throw Error($"{Name} takes one value, and its closing quote must end the line. {QuoteAdvice}");
    }

    /// <summary>The values of a setting that has several.</summary>
    public string[] Values()
    {
        if (_words is not [_])
        {
            RefuseStrayWords();
        }

        return Array.ConvertAll(Words(), TextOf);
    }

    /// <summary>The same, and they may also stand together in one word, as in <c>--save "60 1"</c>.</summary>
    public string[] Parts() => Values() is var values && values is [var only] && Split(only) is [_, ..] words ? Array.ConvertAll(words, TextOf) : values;

    /// <summary>The words after the name. A word may be any bytes, and may begin with <c>#</c>.</summary>
    public byte[][] Words() => _words ?? throw Error("a quote is not closed, or no blank follows it");

    /// <summary>Reads <see cref="Value"/> with the parser of a flag.</summary>
    public T Parse<T>(ValueParser<T> parse) => parse(Value(), out var value) is { } problem ? throw Error($"{Name}: {problem}") : value;

    /// <inheritdoc cref="TextLine.Error"/>
    public TextFileException Error(string problem, Exception? cause = null)
    {
        var parts = problem.Split('\'').Select(static part => Passwords.AreIn(part) && !part.Contains(' ') ? Passwords.Hide(part) : part);
        var namesItself = Origin == ConfigOrigin.Argument && problem.StartsWith(Name, StringComparison.Ordinal);
        return new TextFileException((namesItself ? "--" : Source + ": ") + string.Join('\'', parts), cause);
    }

    private static byte[][]? Split(string text)
    {
        var bytes = Encoding.UTF8.GetBytes(text);
        var ranges = default(RangeList);
        var words = InlineCommand.TrySplit(bytes, ref ranges)
            ? Array.ConvertAll(ranges.Items.ToArray(), range => bytes.AsSpan(range.Offset, range.Length).ToArray())
            : null;
        ranges.Release();
        return words;
    }

    private void RefuseStrayWords()
    {
        var words = _rest.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        if (words is ["=", _, ..])
        {
            throw Error($"write {Name} and its value without ' = ' between them. {QuoteAdvice}");
        }

        if (words.Length > 1 && Array.Exists(words, static word => word is ['#', ..] or ";" or "//"))
        {
            throw Error($"a comment needs a line of its own, and cannot follow {Name}. {QuoteAdvice}");
        }
    }

    private bool HasUnknownEscape()
    {
        for (var at = _rest.IndexOf('\\'); at >= 0 && _rest[0] == '"'; at = _rest.IndexOf('\\', at + 2))
        {
            var isKnown = _rest.AsSpan(at + 1) switch
            {
                ['x', var high, var low, ..] => char.IsAsciiHexDigit(high) && char.IsAsciiHexDigit(low),
                var escape => escape is ['n' or 'r' or 't' or 'b' or 'a' or '"' or '\\', ..],
            };
            if (!isKnown)
            {
                return true;
            }
        }

        return false;
    }

    private string TextOf(byte[] word) => Utf8.IsValid(word) && !word.AsSpan().Contains((byte)0)
        ? Encoding.UTF8.GetString(word)
        : throw Error($"the escapes in the value of {Name} give a NUL byte, or bytes that are not UTF-8");
}
