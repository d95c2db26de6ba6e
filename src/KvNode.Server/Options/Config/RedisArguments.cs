namespace KvNode.Server.Options;

/// <summary>The part of a command line that is written as for redis-server: <c>[redis-server] [FILE] [--name value ...]... [-]</c>.</summary>
/// <param name="Rest">The arguments for the parser of KvNode's own flags.</param>
internal sealed record RedisArguments(string[] Rest)
{
    public const string StandardInput = "/dev/stdin";

    /// <summary>The line begins with <c>redis-server</c> or <c>valkey-server</c>.</summary>
    public bool NamesRedis { get; private init; }

    public bool NamesValkey { get; private init; }

    /// <summary>In the order in which they are read.</summary>
    public string[] Files { get; private init; } = [];

    public IReadOnlyList<ConfigLine> Lines { get; private init; } = [];

    public static bool IsServerName(string? word) => word is "redis-server" or "valkey-server";

    /// <summary>A line of only KvNode's flags, and that of a subcommand, stay as they are.</summary>
    /// <param name="flags">KvNode's, by their names without dashes.</param>
    public static RedisArguments Split(string[] arguments, IReadOnlyDictionary<string, ISetting> flags, Func<string, bool> isSubcommand, SettingFiles known)
    {
        var namesRedis = arguments is [var program, ..] && IsServerName(program);
        var words = namesRedis ? arguments[1..] : arguments;
        var (files, lines, rest) = (new List<string>(), new List<ConfigLine>(), new List<string>());
        if (words is [var first, ..] && !isSubcommand(first) && (IsFile(first, namesRedis) || known.Has(first)))
        {
            files.Add(first == "-" ? StandardInput : first);
            words = words[1..];
        }

        if (EndWithStandardInput(words) || (words is ["-"] && files.Count > 0))
        {
            files.Add(StandardInput);
            words = words[..^1];
        }

        var isRedisStyle = namesRedis || files.Count > 0;
        for (var at = 0; at < words.Length;)
        {
            var name = NameOf(words[at]);
            if (name is not null && RedisSettings.Knows(name))
            {
                var end = EndOfValues(words, at, name, flags);
                isRedisStyle |= !flags.ContainsKey(name) || HasBlankAfterName(words[at]);
                lines.Add(ConfigLine.OfArguments(name, words[at].TrimStart('-')[name.Length..], words[(at + 1)..end]));
                at = end;
            }
            else if (isSubcommand(words[at]) && !namesRedis)
            {
                return new RedisArguments(arguments);
            }
            else
            {
                var hasValue = name is not null && flags.TryGetValue(name, out var flag) && flag.Alone is null && !words[at].Contains('=');
                var count = Math.Min(hasValue ? 2 : 1, words.Length - at);
                rest.AddRange(namesRedis && words[at] == "-v" ? ["--version"] : words[at..(at + count)]);
                at += count;
            }
        }

        return isRedisStyle
            ? new RedisArguments([.. rest]) { NamesRedis = namesRedis, NamesValkey = arguments is ["valkey-server", ..], Files = [.. files], Lines = lines }
            : new RedisArguments(arguments);
    }

    /// <summary>A dash behind a flag is that flag's value.</summary>
    public static bool EndWithStandardInput(string[] words) => words is [.., not ['-', ..], "-"];

    /// <summary>Another word is more likely a mistyped subcommand.</summary>
    private static bool IsFile(string word, bool namesRedis) =>
        word == "-" || (word is not ['-', ..] && (namesRedis || word.EndsWith(".conf", StringComparison.OrdinalIgnoreCase) || File.Exists(word)));

    /// <returns>Null: the word is no flag.</returns>
    private static string? NameOf(string word) => word is ['-', ..] ? word.TrimStart('-').Split([' ', '='], 2)[0].ToLowerInvariant() : null;

    /// <summary>A list in YAML often has a flag and its value in one element.</summary>
    private static bool HasBlankAfterName(string word) => word.Split('=')[0].Contains(' ');

    private static int EndOfValues(string[] words, int at, string name, IReadOnlyDictionary<string, ISetting> flags)
    {
        // The rules of a user begin with one dash, and a password may begin with two.
        bool IsFlag(string word) => (name != "user" || word is ['-', '-', ..])
            && NameOf(word) is { } next && (flags.ContainsKey(next) || RedisSettings.Knows(next) || next is "help" or "version");

        var first = words[at].AsSpan().ContainsAny('=', ' ') || name == "save" ? at : at + 1;
        var end = at + 1;
        while (end < words.Length && !IsFlag(words[end]) && (end == first || words[end] is not ['-', '-', ..]))
        {
            end++;
        }

        return end;
    }
}
