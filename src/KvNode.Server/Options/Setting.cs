using System.CommandLine;
using System.CommandLine.Parsing;
using KvNode.Protocol.Client;

namespace KvNode.Server.Options;

/// <summary>Reads a value as a person typed it.</summary>
/// <returns>Null when sound, otherwise what is wrong with it.</returns>
internal delegate string? ValueParser<T>(string text, out T value);

/// <summary>A setting as the help text and the table in docs/reference/configuration.md show it.</summary>
internal interface ISetting
{
    /// <summary>The flag, with its two dashes.</summary>
    string Flag { get; }

    /// <summary>The environment variable that stands in when the flag is absent.</summary>
    string Variable { get; }

    /// <summary>Name of the value, or the words it may be.</summary>
    string Value { get; }

    /// <summary>The value without flag and variable, as it would be typed; empty when there is none.</summary>
    string Default { get; }

    string Meaning { get; }

    /// <summary>Its heading in the help.</summary>
    string Group { get; }

    /// <summary>The flag's value when it stands alone; null when it needs one.</summary>
    string? Alone { get; }

    /// <summary>The flag may be given more than once. The parser gets all values, with commas between them.</summary>
    bool Repeats { get; }

    /// <summary><c>--max-value</c> becomes <c>KVNODE_MAX_VALUE</c>.</summary>
    static string VariableOf(string flag) => "KVNODE_" + flag.TrimStart('-').Replace('-', '_').ToUpperInvariant();
}

/// <summary>One setting: a flag, or else its environment variable, or else its default; all three read by one parser.</summary>
internal sealed class Setting<T> : Option<T>, ISetting
{
    private readonly ValueParser<T> _parse;

    /// <param name="elsewhere">Finds the value in the environment or the file of <c>--config</c>: its place and its text.</param>
    public Setting(
        string flag, string value, string defaultText, string meaning, ValueParser<T> parse, Func<ISetting, (string Source, string Text)?> elsewhere)
        : base(flag)
    {
        Value = value;
        Default = defaultText;
        Meaning = meaning;
        _parse = parse;
        Variable = ISetting.VariableOf(flag);
        Arity = ArgumentArity.ExactlyOne;
        CustomParser = result => Read(
            result, Flag, result.Tokens.Count > 0 ? string.Join(',', result.Tokens.Select(static token => token.Value)) : Alone!);
        DefaultValueFactory = result => elsewhere(this) is { } found
            ? Read(result, found.Source, found.Text)
            : Default.Length > 0 ? Read(result, Flag, Default) : default!;
    }

    public string Flag => Name;

    public string Variable { get; }

    public string Value { get; }

    public string Default { get; }

    public string Meaning { get; }

    public required string Group { get; init; }

    /// <inheritdoc/>
    public bool Repeats
    {
        get;
        init
        {
            field = value;
            Arity = value ? ArgumentArity.OneOrMore : Arity;
        }
    }

    /// <inheritdoc/>
    public string? Alone
    {
        get;
        init
        {
            field = value;
            Arity = value is null ? ArgumentArity.ExactlyOne : ArgumentArity.ZeroOrOne;
        }
    }

    /// <summary>Use this in place of <see cref="ParseResult.GetValue{T}(Option{T})"/> if the parser makes null of an empty text. The library throws for a flag
    /// that is given and has the value null.</summary>
    public T? ValueIn(ParseResult result) =>
        result.GetResult(this) is { Tokens: [{ Value: "" }] } && _parse("", out var value) is null ? value : result.GetValue(this);

    private T Read(ArgumentResult result, string source, string text)
    {
        // Messages, the log and CONFIG GET show the value of any other flag.
        if (Value is not ("PASSWORD" or "SECRET") && Passwords.AreIn(text))
        {
            result.AddError($"{source}: {ValueParsers.NoLogin(text)}");
            return default!;
        }

        if (_parse(text, out var value) is { } problem)
        {
            result.AddError($"{source}: {problem}");
        }

        return value!;
    }
}
