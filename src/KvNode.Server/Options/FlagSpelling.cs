using System.CommandLine;

namespace KvNode.Server.Options;

/// <summary>Rewrites the spellings that the parser does not know.</summary>
/// <remarks>The original uses Go's flag package, where <c>-addr x</c> and <c>--addr x</c> are the same.</remarks>
internal sealed class FlagSpelling(IReadOnlyList<ISetting> settings, IReadOnlyList<ToolCommand> tools)
{
    public string[] Normalize(string[] arguments) =>
        TrueOrFalse([.. arguments.Select(word => IsOneDashFlag(word) ? "-" + word : word).SelectMany(SplitEmptyValue)]);

    /// <summary>The parser takes any other word behind a switch for an unknown command.</summary>
    public string? FindWrongSwitch(string[] arguments, ParseResult result)
    {
        string[] words = [.. arguments.SelectMany(static argument => argument.Split('=', 2))];
        for (var i = 1; i < words.Length; i++)
        {
            if (IsSwitch(words[i - 1]) && !words[i].StartsWith('-') && result.UnmatchedTokens.Contains(words[i], StringComparer.Ordinal))
            {
                return $"{words[i - 1]} takes true or false, and not '{words[i]}'";
            }
        }

        return null;
    }

    /// <summary>The parser takes only <c>true</c> and <c>false</c> as the value of a switch, so <c>yes</c> and <c>no</c> become these.</summary>
    private string[] TrueOrFalse(string[] arguments)
    {
        string[] words = [.. arguments];
        for (var i = 0; i < arguments.Length; i++)
        {
            if (arguments[i].Split('=', 2) is [var flag, var text] && IsSwitch(flag))
            {
                words[i] = $"{flag}={SwitchValue(text)}";
            }
            else if (i > 0 && IsSwitch(arguments[i - 1]))
            {
                words[i] = SwitchValue(arguments[i]);
            }
        }

        return words;
    }

    /// <summary>The parser would miss the empty value of <c>--requirepass=</c>, and take the next word for the password.</summary>
    private string[] SplitEmptyValue(string word) => word is [.. var flag, '='] && IsFlag(flag) ? [flag, ""] : [word];

    private bool IsFlag(string name) =>
        settings.Any(setting => setting.Flag == name) || tools.SelectMany(static tool => tool.Options).Any(option => option.Name == name);

    private static string SwitchValue(string text)
    {
        if (ValueParsers.TrueOrFalse(text, out var value) is not null)
        {
            return text;
        }

        return value ? "true" : "false";
    }

    private bool IsSwitch(string flag) => settings.Any(setting => setting.Flag == flag && setting.Alone is not null);

    private bool IsOneDashFlag(string argument)
    {
        if (argument is not ['-', not '-', ..])
        {
            return false;
        }

        var equals = argument.IndexOf('=');
        var name = string.Concat("-", equals < 0 ? argument : argument[..equals]);
        return name is "--help" or "--version" || settings.Any(setting => setting.Flag == name);
    }
}
