using System.Globalization;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Users;
using KvNode.Server.Admin;
using KvNode.Server.Options;

namespace KvNode.Server.Configuration;

/// <summary>One CONFIG REWRITE: decides which lines of a node's file change. A line whose value still holds stays as it was typed.</summary>
/// <remarks>The file is the way back to Redis. So it gets no new line for a setting that Redis 7.0 lacks; the cluster keeps those by itself.
/// Each member throws a <see cref="TextFileException"/> if somebody has made the file unusable since the start.</remarks>
internal sealed class ConfigRewrite
{
    // Redis 7.4 refuses more.
    private const int SamplesMax = 64;

    /// <summary>The settings of the cluster that Redis 7.0 has too.</summary>
    private static readonly string[] OfRedis =
    [
        "maxmemory", "maxmemory-policy", "slowlog-log-slower-than", "slowlog-max-len", "latency-monitor-threshold", "latency-tracking",
        "latency-tracking-info-percentiles", "acllog-max-len", "tracking-table-max-keys", "repl-backlog-size", "timeout", "tcp-keepalive", ClassLimits.Name,
        "notify-keyspace-events", "acl-pubsub-default", "masteruser", "masterauth", "tls-replication",
    ];

    private readonly string _path;
    private readonly StartLine _start;
    private readonly ConfigLines _lines;
    private readonly ConfigText _text;
    private readonly NodeOptions _before;
    private readonly Action<string> _warn;

    public ConfigRewrite(string path, StartLine start, Action<string> warn)
    {
        (_path, _start, _warn) = (path, start, warn);
        FileReplacement.RequireRegular(path);
        var bytes = TextFile.ReadBytes(path, Limits.SettingsFileBytesMax);
        _before = Parse(bytes);
        _lines = ConfigLines.Read(start.Files.With(path, bytes), [path], []);
        _text = new ConfigText(TextFile.Parse(path, bytes));
    }

    /// <summary>The settings of the cluster that a rewrite brings up to date. A line that still waits for its cluster level stays.</summary>
    /// <param name="names">Of the file's lines. A namespace has a row only if it is among them.</param>
    public static IEnumerable<ClusterSetting> RowsAt(int level, IEnumerable<string> names) =>
        ClusterSettings.RowsWith(names).Where(row => ClusterLines.Reads(row.Name) && !row.IsAlias && !row.IsImmutable && row.Level <= level);

    /// <param name="changed">The settings that CONFIG SET has named.</param>
    public void PutOfNode(NodeOptions options, IEnumerable<LiveSetting> changed)
    {
        var shown = NodeSettings.Of(options).ToDictionary(StringComparer.Ordinal);
        foreach (var setting in changed.Where(static setting => setting.Name != "appendfsync"))
        {
            var old = Find(line => setting.Names.Contains(line.Name));

            // Redis's names of the TLS files count only beside tls-port.
            var name = setting.IsTlsFile && old is [.., var last] ? last.Name : setting.Name;

            // Redis 7.0 lacks the level nothing.
            var value = (name, shown[setting.Name]) is ("loglevel", "nothing") && old is [] ? "warning" : shown[setting.Name];
            if (old is not [] || setting.IsOfRedis7)
            {
                _text.Replace(old, $"{name} {ConfigText.Quote(Encoding.UTF8.GetBytes(value))}");
            }
        }
    }

    public void PutOfCluster(ClusterSettings settings, int level)
    {
        var inFile = new ClusterLines(_lines, warnings: []);
        Find(static line => ClusterLines.Reads(line.Name)).ForEach(inFile.Add);
        var modules = Find(static line => line.Name == "loadmodule");
        modules.ForEach(line => inFile.AddWordsOfModule(line));
        var changed = RowsAt(level, _lines.All.Select(static line => line.Name)).Where(row => row.TextOf(settings) != row.TextOf(inFile.Settings)).ToList();
        modules.ForEach(line => PutWordsOfModule(line, changed, settings));
        foreach (var row in changed)
        {
            var old = Find(line => ClusterLines.RowOf(line.Name)?.Name == row.Name);
            if (old is not [] || OfRedis.Contains(row.Name))
            {
                _text.Replace(old, LinesOf(row.Name, row.Name == ClassLimits.Name ? $"{settings.OutputLimits}" : row.TextOf(settings)));
            }
        }

        // In a file, these are flags of the node.
        PutIfSet("timeout", $"{settings.IdleSeconds}");
        PutIfSet("tcp-keepalive", $"{settings.KeepAliveSeconds}");

        // With another appendonly, Redis looks for other files. Only a node that exports has written them.
        foreach (var (name, value) in settings.Idle.Where(idle => idle.Key != "appendonly" || _before.Export is not null).OrderBy(static idle => idle.Key, StringComparer.Ordinal))
        {
            var isRefused = name.StartsWith("set-max-listpack-", StringComparison.Ordinal) ? _lines.Last(name) is null
                : name == "maxmemory-samples" && long.TryParse(value, CultureInfo.InvariantCulture, out var samples) && samples > SamplesMax;
            if (!isRefused)
            {
                Put(name, value);
            }
        }
    }

    /// <param name="address">Of the Redis that the cluster follows; null: none.</param>
    public void PutSource(string? address)
    {
        var old = Find(static line => line.Name is "replicaof" or "slaveof");
        if (ClusterLines.SourceOf(old.LastOrDefault())?.Address == address)
        {
            return;
        }

        if (address is not null)
        {
            var (host, port) = ClusterCommands.Split(address);
            _text.Replace(old, $"replicaof {host} {port}");
        }
        else
        {
            _text.Replace(old, old.TrueForAll(_text.Has) ? [] : ["replicaof no one"]);
        }
    }

    /// <inheritdoc cref="UserRewrite.Put"/>
    public List<ConfigLine> PutUsers(UserDirectory users)
    {
        var password = _before.Security.Password;
        var hasFlag = (password.Length > 0 && password != _lines.Last("requirepass")?.Value())
            || _start.Environment(ISetting.VariableOf("requirepass")) is { Length: > 0 }
            || _start.Arguments.Any(static word => word.Contains("-requirepass", StringComparison.Ordinal));
        return new UserRewrite(_lines, _text, _before.Security, _warn) { HasPasswordFlag = hasFlag }.Put(users);
    }

    /// <summary>Replaces the file in one step, unless the node could not start with the new one.</summary>
    /// <returns>The options as the next start will find them.</returns>
    public NodeOptions Write()
    {
        var bytes = _text.ToBytes();
        var after = Parse(bytes);
        _ = FirstUsers.Read(after.Security);
        FileReplacement.Write(_path, bytes, _warn);
        return after;
    }

    /// <param name="value">In Latin-1 characters, as the cluster keeps it.</param>
    private static string[] LinesOf(string name, string value) => (name, value) switch
    {
        (_, "") => [$"{name} \"\""],
        (ClassLimits.Name, _) => [.. value.Split(' ').Chunk(4).Select(words => $"{name} {string.Join(' ', words)}")],
        ("save", _) => [.. value.Split(' ').Chunk(2).Select(words => $"{name} {string.Join(' ', words)}")],
        ("latency-tracking-info-percentiles", _) => [$"{name} {value}"],
        _ => [$"{name} {ConfigText.Quote(Encoding.Latin1.GetBytes(value))}"],
    };

    private List<ConfigLine> Find(Func<ConfigLine, bool> isMeant) => [.. _lines.All.Where(isMeant)];

    /// <summary>The line of an included file stays, because Redis would refuse a second one for its module.</summary>
    private void PutWordsOfModule(ConfigLine line, List<ClusterSetting> changed, ClusterSettings settings)
    {
        if (!_text.Has(line) || line.Values() is not [var path, .. var words] || RedisModule.OfPath(path) is not { } module)
        {
            return;
        }

        var outdated = module.FindSettings(words).FindAll(found => found.ValueAt < words.Length && changed.Contains(found.Row));
        if (outdated.Count > 0)
        {
            outdated.ForEach(found => words[found.ValueAt] = found.Row.TextOf(settings));
            _text.Replace([line], $"{line.Name} {string.Join(' ', words.Prepend(path).Select(static word => ConfigText.Quote(Encoding.UTF8.GetBytes(word))))}");
        }
    }

    private void PutIfSet(string name, string value)
    {
        if (value.Length > 0)
        {
            Put(name, value);
        }
    }

    private void Put(string name, string value)
    {
        var old = Find(line => line.Name == name);
        if (old is [] || string.Join(' ', old.SelectMany(static line => line.Parts())) != value)
        {
            _text.Replace(old, LinesOf(name, value));
        }
    }

    private NodeOptions Parse(byte[] bytes) => _start.ParseWith(_path, bytes) switch
    {
        Invocation.RunNode run => run.Options with { Security = run.Options.Security with { Files = _start.Files.With(_path, bytes) } },
        var other => throw new TextFileException($"the node would not start with it: {(other as Invocation.Refuse)?.Reason}"),
    };
}
