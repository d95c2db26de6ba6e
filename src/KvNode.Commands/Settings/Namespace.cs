using System.Buffers;
using System.Globalization;
using KvNode.Storage;

namespace KvNode.Commands.Settings;

/// <summary>A database, or some prefixes in one, whose keys are counted together and may have a limit of their own. It is the value of a
/// setting <c>namespace-NAME</c>, and never changes.</summary>
/// <remarks>PERSISTED, as <see cref="Text"/>:
/// <code>
/// [prefix* ...] [db=N] [maxmemory=SIZE] [policy=NAME]
/// </code></remarks>
internal sealed record Namespace(string Name)
{
    /// <summary>The name of all keys that no namespace has.</summary>
    public const string Other = "other";

    public const string SettingPrefix = "namespace-";

    // An underscore is missing because a variable's name could not tell it from a hyphen.
    private static readonly SearchValues<char> NameLetters = SearchValues.Create("abcdefghijklmnopqrstuvwxyz0123456789-");

    public int Database { get; private init; }

    /// <summary>Canonical. <see cref="PrefixList.All"/> is the whole database.</summary>
    public PrefixList Prefixes { get; private init; } = PrefixList.All;

    /// <summary>0: the namespace only counts, and its keys are limited and evicted with <see cref="Other"/>.</summary>
    public long MaxMemoryBytes { get; private init; }

    public EvictionPolicy Policy { get; private init; } = EvictionPolicy.None;

    public bool HasLimit => MaxMemoryBytes > 0;

    public string SettingName => SettingPrefix + Name;

    public KeyGroup Keys => new(Database, Prefixes.Prefixes, HasLimit);

    /// <summary>The definition as CONFIG GET shows it.</summary>
    public string Text
    {
        get
        {
            var isWhole = Prefixes.Text == PrefixList.All.Text;
            List<string> words = isWhole ? [] : [Prefixes.Text];
            if (isWhole || Database != 0)
            {
                words.Add($"db={Database}");
            }

            if (HasLimit)
            {
                words.Add($"maxmemory={MaxMemoryBytes} policy={Policy.Name}");
            }

            return string.Join(' ', words);
        }
    }

    /// <returns>Null: a namespace may have this name.</returns>
    public static string? ProblemOfName(string name)
    {
        if (name.Length is 0 or > CommandLimits.NamespaceNameBytesMax || name.AsSpan().ContainsAnyExcept(NameLetters))
        {
            return $"the name of a namespace has 1 to {CommandLimits.NamespaceNameBytesMax} letters, digits and hyphens";
        }

        return name == Other ? $"'{Other}' is the name of all remaining keys. Set maxmemory and maxmemory-policy for them" : null;
    }

    /// <param name="text">One character for each byte.</param>
    /// <returns>Without a namespace, the second part says what is wrong.</returns>
    public static (Namespace? Parsed, string Problem) Parse(string name, string text)
    {
        var words = text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (words.Length == 0 || text.Length > CommandLimits.SettingTextMax)
        {
            return (null, words.Length == 0 ? "the definition has only blanks. An empty one removes the namespace" : "argument is too long");
        }

        var (parsed, problem) = new Namespace(name).WithPrefixes(Array.FindAll(words, IsPrefix));
        var options = new HashSet<string>(StringComparer.Ordinal);
        foreach (var parts in words.Where(static word => !IsPrefix(word)).Select(static word => word.Split('=', 2)))
        {
            if (parsed is not { } before)
            {
                break;
            }

            var option = parts[0].ToLowerInvariant();
            (parsed, problem) = before.WithOption(option, parts[1]);
            if (parsed is not null && !options.Add(option))
            {
                return (null, $"{option}= is given twice");
            }
        }

        return parsed is { HasLimit: false } && options.Contains("policy")
            ? (null, $"policy= needs maxmemory=. Without a limit, the keys are limited and evicted with '{Other}'")
            : (parsed, problem);
    }

    /// <summary>A definition without prefixes and without <c>db=</c> means all of database 0. Its author has more likely meant to change only the limit, and
    /// the namespace would then evict the keys of all applications. So only a definition that is stored already may be given in that form.</summary>
    /// <param name="present">The stored namespace of this name, if there is one.</param>
    /// <returns>The definition that its author has likely meant; null: the text needs no more words, or is wrong in another way.</returns>
    public static string? FindWholeDefinition(Namespace? present, string text)
    {
        var words = text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        var namesKeys = Array.Exists(words, static word => IsPrefix(word) || word.StartsWith("db=", StringComparison.OrdinalIgnoreCase));
        if (namesKeys || Parse(name: "", text).Parsed is not { } parsed || parsed.Text == present?.Text)
        {
            return null;
        }

        if (present is null)
        {
            return parsed.Text;
        }

        var namesPolicy = Array.Exists(words, static word => word.StartsWith("policy=", StringComparison.OrdinalIgnoreCase));
        return (present with { MaxMemoryBytes = parsed.MaxMemoryBytes, Policy = namesPolicy ? parsed.Policy : present.Policy }).Text;
    }

    public bool Overlaps(Namespace other) => Database == other.Database && other.Prefixes.Prefixes.Any(prefix => Prefixes.Overlap(prefix));

    private static bool IsPrefix(string word) => word[^1] == '*' || !word.Contains('=', StringComparison.Ordinal);

    private (Namespace? Changed, string Problem) WithPrefixes(string[] words)
    {
        if (words.Length > CommandLimits.NamespacePrefixesMax || Array.Exists(words, static word => word.Length > CommandLimits.NamespacePrefixBytesMax + 1))
        {
            return (null, $"a namespace has at most {CommandLimits.NamespacePrefixesMax} prefixes of at most {CommandLimits.NamespacePrefixBytesMax} bytes");
        }

        if (Array.Exists(words, static word => word is ['~', ..] or ['%', _, '~', ..] or ['%', _, _, '~', ..]))
        {
            // Taken as a prefix, a user's rule would match no key, and the limit would silently apply to nothing.
            return (null, "a prefix has no ~ before it, unlike the rule of a user. Write it as in cache:*");
        }

        if (PrefixList.Parse(string.Join(' ', words)) is not { } prefixes)
        {
            return (null, PrefixList.Problem + ", or one of db=, maxmemory= and policy=");
        }

        return (words.Length == 0 ? this : this with { Prefixes = prefixes.Canonical() }, "");
    }

    private (Namespace? Changed, string Problem) WithOption(string option, string value) => option switch
    {
        "db" when int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var database) && database < StoreLimits.DatabasesMax =>
            (this with { Database = database }, ""),
        "db" => (null, "db= needs the number of one database"),
        "maxmemory" when MemorySize.TryParse(value, out var bytes) && bytes is >= 0 and <= CommandLimits.NamespaceBytesMax => (this with { MaxMemoryBytes = bytes }, ""),
        "maxmemory" => (null, "maxmemory= needs a memory value, such as 500mb"),
        "policy" when EvictionPolicy.Find(value) is { } policy => (this with { Policy = policy }, ""),
        "policy" => (null, "policy= must be one of the following: " + string.Join(", ", EvictionPolicy.Names)),
        _ => (null, "the only options are db=, maxmemory= and policy="),
    };
}
