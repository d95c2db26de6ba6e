using System.Globalization;
using KvNode.Protocol.Client;

namespace KvNode.Commands.Settings;

/// <summary>A copy from one server to another, as <c>kvnode sync</c> and the setting <c>sync-pairs</c> name it.</summary>
/// <param name="Source">An address, or the path of a file.</param>
internal sealed record SyncPair(string Source, string Target)
{
    /// <summary>As somebody wrote it.</summary>
    public string Text { get; init; } = "";

    /// <summary>Beginnings of the keys that are copied; none: all keys.</summary>
    public IReadOnlyList<string> Only { get; init; } = [];

    /// <summary>Beginnings of keys that are not copied.</summary>
    public IReadOnlyList<string> Except { get; init; } = [];

    /// <summary>Beginnings of keys, at the source and at the target.</summary>
    public IReadOnlyList<(string Source, string Target)> Renames { get; init; } = [];

    /// <summary>Numbers of databases, at the source and at the target.</summary>
    public IReadOnlyList<(int Source, int Target)> Databases { get; init; } = [];

    /// <summary>The target loses all its keys before a copy.</summary>
    public bool Flushes { get; init; }

    /// <summary>The target loses the keys that the source lacks, as far as the rules cover them, in the databases and namespaces to which the sync copies.</summary>
    public bool DeletesExtra { get; init; }

    /// <summary>Deletions also reach the databases and namespaces into which the sync has never copied.</summary>
    public bool IsWholeTarget { get; init; }

    /// <summary>The target keeps such keys, and they are no fault.</summary>
    public bool KeepsExtra { get; init; }

    /// <summary>Leaves out what the target does not know.</summary>
    public bool SkipsUnknown { get; init; }

    /// <summary>Ends when the target has what the source had at the beginning.</summary>
    public bool IsOnce { get; init; }

    /// <summary>Copies once by SCAN, also if the source has PSYNC. Only the program can.</summary>
    public bool Scans { get; init; }

    /// <summary>The rules for keys and databases as one text: a copy by other rules is another copy.</summary>
    public string Rules => string.Join('\n', (string[])
    [
        string.Join('\0', Only), string.Join('\0', Except), string.Join('\0', Renames.Select(static pair => $"{pair.Source}={pair.Target}")),
        string.Join('\0', Databases.Select(static pair => string.Create(CultureInfo.InvariantCulture, $"{pair.Source}={pair.Target}"))),
    ]).Trim('\n');

    /// <summary>The pairs of the setting, with prefixes, passwords and paths as <c>kvnode sync</c> would get them.</summary>
    public static IReadOnlyList<SyncPair> AllIn(ClusterSettings settings)
    {
        _ = TryParseAll(ByteText.Decode(settings.SyncPairs), out var pairs);
        return pairs;
    }

    /// <summary>Reads pairs with <c>;</c> between them.</summary>
    /// <inheritdoc cref="TryParse"/>
    public static string? TryParseAll(string text, out IReadOnlyList<SyncPair> pairs, int level = ClusterLevel.OfThisProgram)
    {
        var all = new List<SyncPair>();
        pairs = all;
        foreach (var words in PairsIn(text))
        {
            if (TryParse(WordsOf(words), out var pair, level) is { } problem)
            {
                return problem;
            }

            if (pair.Scans)
            {
                return NoFlag("--scan");
            }

            if (ServerAddress.Parse(pair.Source) is not { } source || ServerAddress.Parse(pair.Target) is null)
            {
                return "each pair needs two addresses: HOST:PORT or redis://USER:PASSWORD@HOST:PORT";
            }

            if (all.Exists(other => ServerAddress.Parse(other.Source)!.ToString() == source.ToString()))
            {
                return $"{source} is in two pairs";
            }

            all.Add(pair with { Text = words });
        }

        return null;
    }

    /// <summary>Reduces a stored value of the setting to the servers of each pair.</summary>
    public static string WithoutLogins(string text)
    {
        _ = TryParseAll(text, out var pairs);
        return string.Join(';', pairs.Select(static pair => $"{ServerAddress.WithoutLogin(pair.Source)} {ServerAddress.WithoutLogin(pair.Target)}"));
    }

    /// <summary>Checks a new value of the setting.</summary>
    /// <returns>The first problem; null: there is none.</returns>
    public static string? ProblemAtLevel(string text, int level) => ProblemOfAddresses(text, level) ?? TryParseAll(text, out _, level);

    /// <summary>Checks the addresses of a new value of the setting. Entries below cluster level 3 take fewer forms, and do not look for mistakes in a login.</summary>
    /// <returns>The first problem; null: there is none.</returns>
    private static string? ProblemOfAddresses(string text, int level) => PairsIn(text)
        .SelectMany(words => TryParse(WordsOf(words), out var pair, level) is null ? (string[])[pair.Source, pair.Target] : [])
        .Select(address => level >= Since.CheckedAddresses ? ServerAddress.ProblemOf(address)
            : ServerAddress.Parse(address) is null || ServerAddress.HasFirstForm(address) ? null
            : $"an address with /0 or valkey:// needs cluster level {Since.CheckedAddresses}")
        .FirstOrDefault(static problem => problem is not null);

    /// <returns>Null when the words are sound; otherwise what is wrong.</returns>
    public static string? TryParse(IReadOnlyList<string> words, out SyncPair pair, int level = ClusterLevel.OfThisProgram)
    {
        pair = new SyncPair("", "");
        for (var i = 0; i < words.Count; i++)
        {
            var (word, value) = words[i].IndexOf('=', StringComparison.Ordinal) is > 0 and var at && words[i].StartsWith("--", StringComparison.Ordinal)
                ? (words[i][..at], words[i][(at + 1)..]) : (words[i], null);
            var takesValue = word is "--only" or "--except" or "--rename" or "--database";
            value = takesValue && value is null && i + 1 < words.Count ? words[++i] : value;
            if ((takesValue ? value is null or "" : value is not null) || !pair.TryAdd(word, value ?? "", level, out pair))
            {
                return NoFlag(Passwords.Hide(words[i]));
            }
        }

        if (pair is { DeletesExtra: true, KeepsExtra: true })
        {
            return "sync: --delete-extra and --keep-extra exclude each other";
        }

        if (pair is { IsWholeTarget: true, DeletesExtra: false, Flushes: false })
        {
            return "sync: --whole-target needs --delete-extra or --flush";
        }

        return pair.Target.Length == 0 ? "sync needs a source and a target: kvnode sync SOURCE TARGET" : null;
    }

    private static string NoFlag(string word) => $"sync: '{word}' is no flag of it, or lacks its value";

    private static string[] PairsIn(string text) => text.Split(';', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    private static string[] WordsOf(string pair) => pair.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private bool TryAdd(string word, string value, int level, out SyncPair changed)
    {
        var parts = value.Split('=', 2);
        var numbers = parts.Select(static part => int.TryParse(part, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : -1).ToArray();
        changed = word switch
        {
            "--only" => this with { Only = [.. Only, value] },
            "--except" => this with { Except = [.. Except, value] },
            "--rename" when parts.Length == 2 => this with { Renames = [.. Renames, (parts[0], parts[1])] },
            "--database" when numbers is [>= 0, >= 0] && Databases.All(pair => pair.Source != numbers[0]) => this with { Databases = [.. Databases, (numbers[0], numbers[1])] },
            "--flush" => this with { Flushes = true },
            "--delete-extra" when level >= Since.ExtraKeysOfSyncPairs => this with { DeletesExtra = true },
            "--keep-extra" when level >= Since.ExtraKeysOfSyncPairs => this with { KeepsExtra = true },
            "--whole-target" when level >= Since.SyncOfWholeTarget => this with { IsWholeTarget = true },
            "--skip-unknown" => this with { SkipsUnknown = true },
            "--scan" => this with { Scans = true },
            "--once" => this with { IsOnce = true },
            _ when word.StartsWith("--", StringComparison.Ordinal) || Target.Length > 0 => this,
            _ => Source.Length == 0 ? this with { Source = word } : this with { Target = word },
        };
        return !ReferenceEquals(changed, this);
    }
}
