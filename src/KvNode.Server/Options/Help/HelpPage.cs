using KvNode.Commands.Settings;

namespace KvNode.Server.Options;

/// <summary>The help of the node or of one subcommand. Completion, suggestions and the manual page use it too.</summary>
/// <param name="Name">Empty for the node.</param>
/// <param name="Usage">Without the program's name, as the examples are.</param>
internal sealed record HelpPage(string Name, string Summary, string[] Usage, string[] Examples, HelpGroup[] Groups)
{
    public string Details { get; init; } = "";

    public bool IsOfNode => Name.Length == 0;

    public string Command => IsOfNode ? "kvnode" : $"kvnode {Name}";

    public IEnumerable<HelpEntry> Flags => Groups.SelectMany(static group => group.Entries).Where(static entry => entry.IsFlag);

    /// <param name="word">With one dash or two.</param>
    public HelpEntry? FindFlag(string word) => Flags.FirstOrDefault(flag => flag.Name == word || (word.StartsWith('-') && flag.Name == "-" + word));

    /// <summary>Leaves out the values of this page's flags.</summary>
    public IEnumerable<string> WithoutValues(string[] words)
    {
        for (var i = 0; i < words.Length; i++)
        {
            yield return words[i];
            if (i + 1 < words.Length && FindFlag(words[i]) is { } flag && flag.Takes(words[i + 1]))
            {
                i++;
            }
        }
    }
}

internal sealed record HelpGroup(string Title, HelpEntry[] Entries)
{
    /// <summary>Stands between the title and the entries.</summary>
    public string Note { get; init; } = "";
}

/// <summary>A flag, an argument, a subcommand or an exit code.</summary>
/// <param name="Value">A name in capitals, or words with bars between them. Brackets make it optional.</param>
/// <param name="Meaning">Markdown.</param>
internal sealed record HelpEntry(string Name, string Value, string Meaning)
{
    private const int ValueLengthMax = 40;

    public string Default { get; init; } = "";

    public string Variable { get; init; } = "";

    public bool IsFlag => Name.StartsWith('-');

    public bool NeedsValue => Value is [not '[', ..];

    public IEnumerable<string> Choices => Value.Trim('[', ']').Split('|').Where(static word => word is [>= 'a' and <= 'z', ..]);

    public static HelpEntry Of(ISetting setting) => new(setting.Flag, setting.Value, setting.Meaning) { Default = setting.Default, Variable = setting.Variable };

    public static HelpEntry Of(ClusterSetting row) => new($"--{row.Name}", row.Words.Count > 0 ? string.Join('|', row.Words) : row.ValueName, row.Meaning)
    {
        Default = row.TextOf(ClusterSettings.Default),
        Variable = ISetting.VariableOf(row.Name),
    };

    /// <summary>A long list of choices moves into the meaning, where lines can break.</summary>
    public HelpEntry WithShortValue() =>
        Value.Length > ValueLengthMax ? this with { Value = "NAME", Meaning = $"{Meaning} One of: {string.Join(", ", Choices)}." } : this;

    /// <summary>The word behind this flag is its value. Only a switch has an optional one.</summary>
    public bool Takes(string word) => NeedsValue || (Value.Length > 0 && ValueParsers.TrueOrFalse(word, out _) is null);
}
