using System.Globalization;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Server.Admin;
using KvNode.Storage;

namespace KvNode.Server.Options;

/// <summary>Gathers the lines that name settings of the cluster into <see cref="WantedSettings"/>.</summary>
/// <remarks>Each member throws a <see cref="Commands.TextFileException"/> for a wrong line.</remarks>
internal sealed class ClusterLines(ConfigLines lines, List<string> warnings)
{
    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string> _typed = new(StringComparer.Ordinal);
    private readonly HashSet<string> _ofFiles = new(StringComparer.Ordinal);

    // The settings of modules that a line of their own has set. As in Redis, that line wins over a word after loadmodule, wherever it stands.
    private readonly HashSet<string> _withOwnLine = new(StringComparer.Ordinal);

    // The new name for each real one.
    private readonly Dictionary<string, string> _renames = new(StringComparer.Ordinal);

    /// <summary>The settings that have a flag and a variable by their names. The others are flags of the node too, or the cluster writes them itself.</summary>
    public static IEnumerable<ClusterSetting> Rows =>
        ClusterSettings.Rows.Where(static row => row.Name is not ("timeout" or "tcp-keepalive" or "requirepass" or "sync-orders"));

    public LineObjections Objections { get; } = new(warnings);

    /// <summary>The defaults, with the lines so far.</summary>
    public ClusterSettings Settings { get; private set; } = ClusterSettings.Default;

    /// <summary>The names of the settings that these variables may stand for.</summary>
    public static IEnumerable<string> NamesWith(IEnumerable<string> variables)
    {
        var start = ISetting.VariableOf(Namespace.SettingPrefix);
        var ofNamespaces = variables.Where(variable => variable.StartsWith(start, StringComparison.Ordinal))
            .Select(variable => Namespace.SettingPrefix + variable[start.Length..].Replace('_', '-').ToLowerInvariant());
        return Rows.Select(static row => row.Name).Concat(ofNamespaces.Order(StringComparer.Ordinal));
    }

    public static bool Reads(string name) => name is "replicaof" or "slaveof" || RowOf(name) is not null;

    public void Add(ConfigLine line)
    {
        if (ModuleSettings.Find(line.Name) is { } ofModule)
        {
            if (TryTakeOfModule(line, line.Name, ofModule, line.Origin == ConfigOrigin.File ? string.Join(' ', line.Values()) : line.Value()))
            {
                _ = _withOwnLine.Add(line.Name);
            }

            return;
        }

        var row = RowOf(line.Name);
        var name = row?.Name ?? "replicaof";
        _ = line.Origin == ConfigOrigin.File ? _ofFiles.Add(name) : _ofFiles.Remove(name);
        if (row is null)
        {
            return;
        }

        var value = name switch
        {
            CommandRenames.Name => Rename(line),
            ClusterSettings.DatabasesName => DatabasesOf(line),
            ClassLimits.Name or "latency-tracking-info-percentiles" => string.Join(' ', line.Parts()),
            _ => line.Value(),
        };

        // The cluster keeps the bytes of a setting as Latin-1 characters.
        _typed[name] = ByteText.Encode(value);
        var (changed, problem) = row.Change(Settings, _typed[name]);
        Settings = changed ?? throw line.Error($"{line.Name}: {ByteText.Decode(problem)}{Typos.Hint(value, row.Words)}");
        var text = row.TextOf(changed);
        _values[name] = text.Contains('\n') ? throw line.Error($"{line.Name}: argument must be one line") : text;
    }

    /// <summary>Takes the settings among the words of a <c>loadmodule</c>.</summary>
    /// <returns>False: it has none.</returns>
    public bool AddWordsOfModule(ConfigLine line)
    {
        if (line.Values() is not [var path, .. var words] || RedisModule.OfPath(path) is not { } module)
        {
            return false;
        }

        // The message does not quote the word, because a value may be a password.
        if (words.Where(static (_, at) => at % 2 == 0).ToList().FindIndex(word => !module.Knows(word)) is >= 0 and var pair)
        {
            var hint = Typos.Hint(words[2 * pair], module.KnownWords.Select(static word => word.ToLowerInvariant()));
            Objections.Add(line, $"word {(2 * pair) + 1} after {module.FileName}", "it is no setting of that module" + hint);
        }

        var found = module.FindSettings(words);
        foreach (var (row, at) in found.Where(each => !_withOwnLine.Contains(each.Row.Name)))
        {
            if (at < words.Length)
            {
                _ = TryTakeOfModule(line, words[at - 1], row, words[at]);
            }
            else
            {
                Objections.Add(line, words[at - 1], "it needs a value");
            }
        }

        return found.Count > 0;
    }

    public WantedSettings Finish()
    {
        // The cluster may have more databases than these lines say.
        var together = RowOf(ClusterSettings.DatabasesName)!.Change(Settings, $"{StoreLimits.DatabasesMax}").Changed!;
        if (NamespaceSet.FindProblem(ClusterSettings.Default, together) is var (name, reason))
        {
            throw lines.Last(name)!.Error($"{name}: {reason}");
        }

        foreach (var space in Settings.Namespaces.All)
        {
            if (NamespaceChange.FindUnnamedKeys(ClusterSettings.Default, space.SettingName, _typed[space.SettingName]) is var (setting, problem))
            {
                Objections.AddWithoutWarning(lines.Last(setting)!, setting, problem);
            }
        }

        if (Settings.OutputLimits.Replica != ClassLimits.Default.Replica)
        {
            warnings.Add($"The class replica of {ClassLimits.Name} has no effect: repl-backlog-size limits how far a replica may be behind");
        }

        return new WantedSettings(_values, SourceOf(lines.Last("replicaof", "slaveof"))) { Typed = _typed, OfFiles = lines.HasFile ? _ofFiles : null };
    }

    /// <returns>Null: no setting of the cluster has this name, or this alias.</returns>
    public static ClusterSetting? RowOf(string name)
    {
        var own = name switch
        {
            "primaryauth" => "masterauth",
            "primaryuser" => "masteruser",
            "commandlog-execution-slower-than" => "slowlog-log-slower-than",
            "commandlog-slow-execution-max-len" => "slowlog-max-len",
            _ => name,
        };
        return Rows.FirstOrDefault(row => row.Name == own) ?? NamespaceSet.FindRow(own);
    }

    /// <returns>Null: there is no such line, or it says <c>no one</c>.</returns>
    public static WantedSource? SourceOf(ConfigLine? line) => line?.Parts() switch
    {
        null => null,
        [var no, var one] when Ascii.EqualsIgnoreCase(no, "no") && Ascii.EqualsIgnoreCase(one, "one") => null,
        [var host, var port] when Uri.CheckHostName(host) != UriHostNameType.Unknown && ListenAddress.TryParse($":{port}", out var address) is null
            && address is { Host: "", Port: > 0 } => new WantedSource(host, address.Port),
        _ => throw line.Error($"{line.Name} needs a host and a port, with a blank between them"),
    };

    /// <summary>A wrong value is one of the <see cref="Objections"/>.</summary>
    /// <param name="word">The name of the setting in this line.</param>
    private bool TryTakeOfModule(ConfigLine line, string word, ClusterSetting row, string value)
    {
        var (changed, problem) = row.Change(Settings, value);
        if (changed is null)
        {
            Objections.Add(line, word, problem + Typos.Hint(value, row.Words));
            return false;
        }

        Settings = changed;
        _values[row.Name] = row.TextOf(changed);
        _ = line.Origin == ConfigOrigin.File ? _ofFiles.Add(row.Name) : _ofFiles.Remove(row.Name);
        return true;
    }

    /// <summary>Redis allows fewer and more.</summary>
    private string DatabasesOf(ConfigLine line)
    {
        if (!long.TryParse(line.Value(), NumberStyles.None, CultureInfo.InvariantCulture, out var wanted))
        {
            return line.Value();
        }

        var held = Math.Clamp(wanted, StoreLimits.Databases, StoreLimits.DatabasesMax);
        if (held != wanted)
        {
            warnings.Add($"{line.Source}: databases {wanted} is beyond the limits of a cluster, so there are {held} databases");
        }

        return $"{held}";
    }

    /// <summary>As in Redis, a line sees the names that the lines before it have left.</summary>
    /// <returns>The text of the setting.</returns>
    private string Rename(ConfigLine line)
    {
        var words = line.Parts();
        if (words.Length == 0 || words.Length % 2 != 0)
        {
            throw line.Error($"{line.Name} needs a command and its new name. The name \"\" disables the command");
        }

        foreach (var pair in words.Select(static word => word.ToLowerInvariant()).Chunk(2))
        {
            var real = RealNameOf(pair[0]) ?? throw line.Error($"{line.Name}: there is no command '{pair[0]}'");
            _renames[real] = "";
            _renames[real] = pair[1].AsSpan().ContainsAnyExceptInRange('!', '~') ? throw line.Error($"{line.Name}: a name has only ASCII characters, and no blanks")
                : RealNameOf(pair[1]) is not null ? throw line.Error($"{line.Name}: another command has the new name of {real}")
                : pair[1];
        }

        return CommandRenames.TextOf(_renames);
    }

    private string? RealNameOf(string name) => name.Length == 0 ? null
        : _renames.FirstOrDefault(rename => rename.Value == name).Key
            ?? (!_renames.ContainsKey(name) && IsCommand(name) ? name : null);

    private static bool IsCommand(string name) => !name.AsSpan().ContainsAny("|@= ")
        && (CommandTable.Default.TryFind(Encoding.UTF8.GetBytes(name), out _) || ForeignCommands.Contains(name, isAllowed: false));
}
