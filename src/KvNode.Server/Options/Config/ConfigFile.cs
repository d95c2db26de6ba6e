using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Raft.Engine;

namespace KvNode.Server.Options;

/// <summary>The file of <c>--config</c>, and behind it the variables and arguments that name settings of Redis. Each line has a flag, with or without
/// dashes, or a setting of Redis. The later line wins.</summary>
/// <remarks>
/// <code>
/// # a comment
/// addr 127.0.0.1:4920
/// cluster-mode
/// maxmemory 2gb
/// </code>
/// </remarks>
internal sealed class ConfigFile
{
    private readonly Dictionary<string, (string Source, string Text, ConfigOrigin Origin)> _values = new(StringComparer.Ordinal);
    private readonly List<string> _warnings = [];
    private readonly ConfigLines _lines;
    private readonly RedisSettings _redis;
    private readonly RedisListening _listening;

    // Only such a file can have been written for release 1.0.0, which refuses all other names.
    private readonly bool _hasOnlyFlags;

    private readonly RedisArguments _arguments;

    // The file of --config has the defaults of a container image, and no operator has named it.
    private readonly bool _hasDefaults;

    private ConfigFile(ConfigLines lines, IReadOnlyDictionary<string, ISetting> flags, RedisArguments arguments, bool hasDefaults)
    {
        (_lines, _arguments, _hasDefaults) = (lines, arguments, hasDefaults);
        _listening = new RedisListening(lines, arguments.NamesRedis, _warnings);
        _redis = new RedisSettings(lines, _listening.HasTls, _warnings, flags.Keys) { NamesRedis = arguments.NamesRedis };
        _hasOnlyFlags = !arguments.NamesRedis && lines.All.All(line => line.Origin != ConfigOrigin.File || flags.ContainsKey(line.Name));
        if (lines.HasFile && lines.All.All(static line => line.Origin != ConfigOrigin.File))
        {
            _warnings.Add("The file of --config has no settings");
        }

        foreach (var line in lines.All)
        {
            if (flags.TryGetValue(line.Name, out var setting))
            {
                AddFlag(line, setting);
            }
            else if (_redis.Add(line) is var (flag, text))
            {
                Set(flag, line, text);
            }
        }
    }

    /// <inheritdoc cref="RedisSettings.OutputLimits"/>
    public ClassLimits? OutputLimits => _redis.OutputLimits;

    /// <summary>The file that the arguments or the environment name; null when they name none.</summary>
    /// <param name="arguments">With two dashes before each flag.</param>
    public static string? Find(string[] arguments, string flag, string? environment)
    {
        var found = environment;
        for (var i = 0; i < arguments.Length; i++)
        {
            found = arguments[i] == flag && i + 1 < arguments.Length ? arguments[i + 1]
                : arguments[i].StartsWith(flag + "=", StringComparison.Ordinal) ? arguments[i][(flag.Length + 1)..]
                : found;
        }

        return found is { Length: > 0 } ? found : null;
    }

    /// <param name="path">Of <c>--config</c>; null for none. It is read first.</param>
    /// <param name="variables">See <see cref="CommandLine.Variables"/>.</param>
    /// <param name="flags">By their names without dashes.</param>
    /// <returns>Null if there are no such settings, or after the problem has been found.</returns>
    public static ConfigFile? Read(
        string? path, RedisArguments arguments, Func<string, string?> environment, IEnumerable<string> variables, SettingFiles files,
        IReadOnlyDictionary<string, ISetting> flags, out string? problem)
    {
        problem = null;
        var hasDefaults = arguments.NamesRedis && path is not null && path == environment(flags["config"].Variable);
        string[] paths = path is null ? arguments.Files : [path, .. arguments.Files];
        var later = ClusterLines.NamesWith(variables).Select(static name => (Name: name, Variable: ISetting.VariableOf(name)))
            .Where(one => environment(one.Variable) is { Length: > 0 })
            .Select(one => ConfigLine.OfVariable(one.Name, one.Variable, environment(one.Variable)!))
            .Concat(arguments.Lines).ToList();
        try
        {
            return paths.Length + later.Count > 0 || arguments.NamesRedis
                ? new ConfigFile(ConfigLines.Read(files, paths, later, hasDefaults), flags, arguments, hasDefaults)
                : null;
        }
        catch (Exception e) when (e is TextFileException or IOException or UnauthorizedAccessException)
        {
            var message = e is TextFileException || path is null ? e.Message : $"--config: {e.Message}";
            problem = message + Remedy.For(message, e);
            return null;
        }
    }

    /// <summary>The place and the text of a flag's value; null when the file does not have it.</summary>
    public (string Source, string Text, ConfigOrigin Origin)? ValueOf(string flag) => _values.TryGetValue(flag, out var value) ? value : null;

    /// <summary>Redis's default <c>dir</c> is the working directory. A node goes there if Redis's files are there, or if it has done so before.</summary>
    /// <param name="own">The default of <c>--data</c>. A node that is there stays there.</param>
    public string DefaultDirectory(string own)
    {
        const string OfRedis = ".";
        var isThere = _arguments.NamesRedis && ClusterRecovery.IsNew(own)
            && (!ClusterRecovery.IsNew(OfRedis) || RedisFileOptions.Of(_lines, isComplete: true).FindAny(OfRedis) is not null);
        return isThere ? OfRedis : own;
    }

    /// <inheritdoc cref="RedisListening.Addresses"/>
    public ListenAddress[]? RedisAddresses(ListenAddress[]? own, ConfigOrigin origin) => _listening.Addresses(own, origin);

    /// <summary>Adds the settings that no flag stands for, and the lines for the log.</summary>
    /// <param name="isSet">Tells whether a flag is set anywhere. It then wins over Redis's lines for the same thing.</param>
    /// <exception cref="TextFileException">A line does not fit the other settings.</exception>
    public NodeOptions Complete(NodeOptions options, Func<string, bool> isSet)
    {
        options = _listening.Complete(_redis.Complete(options), isSet("--tls-require-client-cert"));

        if (_arguments.NamesRedis && PasswordOfDefault(options.Security) is { } password)
        {
            options = options with { Wanted = options.Wanted with { Password = password } };
        }

        var hasRedisArguments = _lines.All.Any(static line => line.Origin == ConfigOrigin.Argument && !RedisSettings.ReadsFlag($"--{line.Name}"));
        var named = _arguments.Files is [not RedisArguments.StandardInput and var file, ..] ? Path.GetFullPath(file) : null;
        options = options with
        {
            Security = options.Security with { HasConfigLines = _lines.HasOwnFileLine },
            ConfigFile = named ?? options.ConfigFile,
            HasOnlyDefaultsFile = named is null && _hasDefaults,
            AsRedis = _arguments.NamesRedis ? RedisProcessOptions.Of(_lines) : null,
            Export = FindExport(options.DataDirectory),
            RedisFiles = _hasOnlyFlags && !hasRedisArguments ? options.RedisFiles : RedisFileOptions.Of(_lines, !_hasOnlyFlags),
            IgnoredSettings = [.. options.IgnoredSettings, .. _listening.Overridden.Concat(_redis.Ignored).Distinct(StringComparer.Ordinal)],
            Warnings = [.. options.Warnings, .. _warnings],
        };
        return RedisAnnouncing.Complete(options, _lines);
    }

    /// <summary>CONFIG REWRITE turns <c>requirepass</c> into a line for that user, and an edit of its password must still count.</summary>
    /// <returns>The rule with the hash; null: the user has no password, or several, or an ACL file decides.</returns>
    private static string? PasswordOfDefault(SecurityOptions security)
    {
        if (security.UserFile.Length > 0)
        {
            return null;
        }

        if (security.Password.Length > 0)
        {
            return PasswordHash.Rule(Encoding.UTF8.GetBytes(security.Password));
        }

        var rules = security.UserLines.Where(static line => line.Words is [var name, ..] && name.AsSpan().SequenceEqual("default"u8)).SelectMany(static line => line.Words);
        return rules.Where(static rule => rule is [(byte)'>' or (byte)'#', ..]).ToList() switch
        {
            [[(byte)'>', .. var plain]] => "#" + PasswordHash.Of(plain),
            [var hash] => PasswordHash.Rule(hash),
            _ => null,
        };
    }

    /// <summary>A new node that is started with a redis.conf, or with Redis's flag <c>--dir</c>, obeys the lines about Redis's files too.</summary>
    private ExportOptions? FindExport(string directory)
    {
        var hasDirFlag = _lines.Last("dir") is { Origin: ConfigOrigin.Argument };
        var replacesRedis = _arguments.NamesRedis || ((!_hasOnlyFlags || hasDirFlag) && HasFilesOfRedis(directory));
        var isOfNewNode = !replacesRedis && (_arguments.Files is [_, ..] || hasDirFlag) && ExportOptions.AreWanted(_lines) && ClusterRecovery.IsNew(directory);
        return replacesRedis || isOfNewNode ? ExportOptions.Of(_lines, _warnings) with { IsValkey = _arguments.NamesValkey, IsOfNewNode = isOfNewNode } : null;
    }

    /// <summary>Without the word <c>redis-server</c>, a Redis's settings and its data show that the node has taken its place. Its backup job still copies that data.</summary>
    private bool HasFilesOfRedis(string directory) =>
        RedisFileOptions.Of(_lines, isComplete: true).FindAny(directory) is not null || File.Exists(Path.Combine(directory, DataFiles.RedisExported));

    private void AddFlag(ConfigLine line, ISetting setting)
    {
        var text = line.Name == "config" ? throw line.Error("config has no effect within the file: write include FILE")
            : line.Origin == ConfigOrigin.Argument && line.Words() is [] && setting.Alone is not null ? ""
            : TextOf(line);
        if ((!_hasOnlyFlags || line.Origin == ConfigOrigin.Argument) && _redis.TryTranslateValue(line, text, out var translated))
        {
            Set(setting.Flag, line, translated);
        }
        else if (setting.Repeats && _values.TryGetValue(setting.Flag, out var before))
        {
            _values[setting.Flag] = ($"{before.Source}, {line.Source}", $"{before.Text},{text}", line.Origin);
        }
        else
        {
            Set(setting.Flag, line, text.Length == 0 && setting.Alone is { } alone ? alone : text);
        }
    }

    /// <summary>Redis's quoting decides, except where a file of release 1.0.0 depends on its literal value.</summary>
    private string TextOf(ConfigLine line)
    {
        if (line.Name is "data" or "log-dir" && Directory.Exists(line.Literal))
        {
            // The node's data is there, however odd the name is.
            return line.Literal;
        }

        if (line.IsAmbiguous || (line.Name == "cluster-secret" && line.HasOpenQuote))
        {
            const string Advice = "Put the value in single quotes, with \\' for a quote inside";
            _warnings.Add(_hasOnlyFlags || line.HasOpenQuote
                ? $"{line.Source}: each quote and backslash inside the value of {line.Name} is a part of it, unlike in Redis. {Advice}"
                : throw line.Error($"it is unclear whether a quote or backslash is a part of the value of {line.Name}. {Advice}"));
            return line.Literal;
        }

        return line.Value();
    }

    /// <param name="text">Null: the flag has its default again.</param>
    private void Set(string flag, ConfigLine line, string? text)
    {
        if (text is null)
        {
            _ = _values.Remove(flag);
        }
        else
        {
            _values[flag] = (line.Source, text, line.Origin);
        }
    }
}
