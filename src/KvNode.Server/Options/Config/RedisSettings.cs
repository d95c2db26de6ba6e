using System.Globalization;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Users;
using KvNode.Protocol;
using KvNode.Server.Admin;

namespace KvNode.Server.Options;

/// <summary>Decides what each line of a redis.conf or valkey.conf means for a node: a flag, a setting of the cluster, nothing, or a refusal.</summary>
/// <param name="hasTls"><c>tls-port</c> is set. Without it Redis does not use its certificates for clients.</param>
/// <param name="warnings">Gets a sentence for each line that has less effect than its writer expects.</param>
/// <param name="flags">The names of KvNode's own, without dashes.</param>
internal sealed class RedisSettings(ConfigLines lines, bool hasTls, List<string> warnings, IEnumerable<string> flags)
{
    // Packages of Redis 8 load these. They only add commands.
    private static readonly string[] BundledModules = ["redisbloom.so", "redisearch.so", "rejson.so", "redistimeseries.so"];

    // Beside those of RedisNames, ClusterLines and RedisListening.
    private static readonly string[] Names =
    [
        "dir", "aclfile", "unixsocket", "maxclients", "maxmemory-clients", "proto-max-bulk-len", "client-query-buffer-limit", "cluster-enabled", "loglevel",
        "user", "include", "sentinel", "requirepass", "timeout", "tcp-keepalive", "protected-mode", "enable-debug-command", "log-format", "io-threads",
        "replica-priority", "slave-priority", "availability-zone", .. ReplicaGuards.Names,
    ];

    private readonly ClusterLines _cluster = new(lines, warnings);
    private readonly List<UserLine> _users = [];
    private readonly List<string> _ignored = [];
    private ReplicaGuards _guards = new();

    /// <summary>The names that have an effect, except the choice of Redis's files and the announced address.</summary>
    public static IEnumerable<string> UsedNames => [.. Names, .. RedisListening.Names, .. ClusterLines.Rows.Select(static row => row.Name), "replicaof"];

    public static IEnumerable<string> AllNames => UsedNames.Concat(RedisNames.All);

    /// <summary>The command line begins with <c>redis-server</c>, so the lines of <see cref="RedisProcessOptions"/> count.</summary>
    public bool NamesRedis { get; init; }

    /// <summary>The names of the lines without an effect, except those that get a warning of their own.</summary>
    public IReadOnlyList<string> Ignored => _ignored;

    /// <summary>Null: no line has <c>client-output-buffer-limit</c>.</summary>
    public ClassLimits? OutputLimits => lines.Last(ClassLimits.Name) is null ? null : _cluster.Settings.OutputLimits;

    /// <summary>Redis, Valkey or the cluster has a setting of this name.</summary>
    public static bool Knows(string name) => Names.Contains(name) || RedisNames.Contains(name) || ClusterLines.Reads(name) || RedisListening.Reads(name);

    /// <summary>Release 1.2.0 knows this flag as a setting of Redis, and then reads the other arguments and lines by Redis's rules too.</summary>
    public static bool ReadsFlag(string flag) => flag is "--replica-priority" or "--availability-zone";

    /// <summary>Takes a line whose name is no flag.</summary>
    /// <returns>The flag that the line stands for, and its value: null for the default.</returns>
    /// <exception cref="Commands.TextFileException">The line is wrong, or the node would be less secure than the line asks for.</exception>
    public (string Flag, string? Text)? Add(ConfigLine line)
    {
        if (FlagOf(line) is { } flag)
        {
            return flag;
        }

        if (ClusterLines.Reads(line.Name))
        {
            _cluster.Add(line);
        }
        else if (ReplicaGuards.Names.Contains(line.Name))
        {
            AddGuard(line);
        }
        else if (line.Name == "user")
        {
            _users.Add(new UserLine(line.Source, line.Words()));
        }
        else if (line.Name != "maxmemory-clients" && !RedisListening.Reads(line.Name) && !(NamesRedis && RedisProcessOptions.Names.Contains(line.Name)))
        {
            Ignore(line);
        }

        return null;
    }

    /// <summary>Some flags have the name of a setting of Redis, which has further values.</summary>
    /// <param name="value">The flag's value; null for its default.</param>
    public bool TryTranslateValue(ConfigLine line, string text, out string? value)
    {
        var name = line.Name;
        value = name == "timeout" ? Within(line, CommandLimits.IdleSeconds) : name == "tcp-keepalive" ? Within(line, CommandLimits.KeepAliveSeconds) : null;
        if ((name, text, line.Origin) is ("requirepass", "", ConfigOrigin.Argument))
        {
            warnings.Add("--requirepass is empty, so it sets no password");
        }

        if ((name, text.ToLowerInvariant()) is ("enable-debug-command", "local") or ("log-format", "logfmt"))
        {
            _ignored.Add(name);
            return true;
        }

        return value is not null || (name, text.ToLowerInvariant()) is ("requirepass", "") or ("log-format", "legacy");
    }

    /// <summary>Adds the users, the settings of the cluster and the Redis to follow.</summary>
    /// <exception cref="Commands.TextFileException">A line is wrong.</exception>
    public NodeOptions Complete(NodeOptions options)
    {
        var valueBytes = options.QueryBufferBytes - ProtocolLimits.CommandBytesAroundValue;
        if (lines.Last("client-query-buffer-limit") is { } line && options.MaxValueBytes > valueBytes)
        {
            warnings.Add($"{line.Source}: a value must be 1mb shorter than the query buffer, so its limit is {ValueParsers.SizeText(valueBytes)}");
            options = options with { MaxValueBytes = valueBytes };
        }

        // Without cluster-enabled, Valkey ignores the line too.
        if (options.IsClusterMode && lines.Last("cluster-databases") is { } databases && databases.Value() != "1")
        {
            _ = _ignored.RemoveAll(name => name == databases.Name);
            _cluster.Objections.Add(databases, databases.Name, "shards have only database 0, and a client that ignores the error of SELECT, as redis-cli -n does, "
                + "would change the keys there. With spread-keys, the anchor shard has all databases");
        }

        return options with
        {
            Security = options.Security with { UserLines = _users, GrantsAllChannels = _cluster.Settings.GrantsAllChannels },
            AllClientsBytes = lines.Last("maxmemory-clients") is { } clients ? BytesOfClients(clients) : 0,
            AllClientsText = lines.Last("maxmemory-clients") is { } share ? ClientBuffers.Normalize(share.Value())! : "0",
            Wanted = _cluster.Finish(),
            ReplicaGuards = _guards,
            Objection = _cluster.Objections.Text,
            HasClusterEnabled = options.IsClusterMode && lines.Last("cluster-enabled", "cluster-mode") is { Name: "cluster-enabled" } enabled
                && enabled.Value().Equals("yes", StringComparison.OrdinalIgnoreCase),
        };
    }

    private static string LevelOf(ConfigLine line) => line.Value().ToLowerInvariant() switch
    {
        "debug" => "debug",
        "verbose" or "notice" => "info",
        "warning" => "warning",
        "nothing" => "error",
        var other => throw line.Error($"'{other}' is none of debug, verbose, notice, warning, nothing{Typos.Hint(other, ["debug", "verbose", "notice", "warning", "nothing"])}"),
    };

    /// <summary>The reason why a node must not start with this line; null if it may.</summary>
    private static string? DangerOf(ConfigLine line, string value) => (line.Name, value.ToLowerInvariant()) switch
    {
        ("tls-ciphers" or "tls-ciphersuites", not "") => "KvNode would allow other ciphers: it uses the defaults of OpenSSL",
        ("tls-protocols", not "" and var versions) when !versions.Contains("tlsv1.2", StringComparison.Ordinal) || !versions.Contains("tlsv1.3", StringComparison.Ordinal) =>
            "KvNode allows both TLSv1.2 and TLSv1.3",
        ("tls-key-file-pass" or "tls-client-key-file-pass", not "") => "KvNode reads only a key without a passphrase",
        ("tls-client-cert-file" or "tls-client-key-file", not "") =>
            "a node shows the certificate of tls-cert-file to other nodes too. For the Redis that it follows, replicaof-tls can name another one",
        ("tls-ca-cert-dir", not "") => "put the certificates of the authorities into the file of tls-ca-cert-file",
        ("bind-source-addr" or "socket-mark-id", not ("" or "0")) => "a firewall or route that depends on it would not apply",
        ("preload-file", not "") => "Redis would load that file in the place of its own. Give a new node the file by dbfilename or appenddirname, or copy it with kvnode sync",
        ("unixsocketgroup", not "") => "the socket belongs to the node's own group",
        _ => null,
    };

    private (string Flag, string? Text)? FlagOf(ConfigLine line) => line.Name switch
    {
        "dir" => ("--data", lines.RedisDirectory),
        "aclfile" => ("--acl-file", PathOf(line)),
        "unixsocket" => ("--unix-socket", PathOf(line)),
        "tls-cert-file" when hasTls => ("--tls-cert", PathOf(line)),
        "tls-key-file" when hasTls => ("--tls-key", PathOf(line)),
        "tls-ca-cert-file" when hasTls => ("--tls-ca", PathOf(line)),
        "maxclients" => ("--max-clients", Within(line, Limits.Clients)),
        "io-threads" => ("--threads", Within(line, Limits.Threads)),
        "proto-max-bulk-len" => ("--max-value", Within(line, CommandLimits.ValueBytes, isSize: true)),
        "client-query-buffer-limit" => ("--query-buffer", Within(line, Limits.QueryBufferBytes, isSize: true)),
        "cluster-enabled" => ("--cluster-mode", line.Value()),
        "loglevel" => ("--log-level", LevelOf(line)),
        "replica-priority" or "slave-priority" => ("--replica-priority", line.Value()),
        "availability-zone" => ("--availability-zone", line.Value()),
        _ => null,
    };

    /// <summary>Redis allows more than a node does. A text that is no number is left to the parser of the flag.</summary>
    private string Within(ConfigLine line, Bounds bounds, bool isSize = false)
    {
        var text = line.Value();
        var isNumber = isSize ? MemorySize.TryParse(text, out var number) : long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out number);
        if (!isNumber || number == 0 || bounds.Contain(number))
        {
            return text;
        }

        var limit = Math.Clamp(number, bounds.Min, bounds.Max);
        var held = isSize ? ValueParsers.SizeText(limit) : $"{limit}";
        warnings.Add($"{line.Source}: {line.Name} {text} is beyond the limits of a node, so {held} holds");
        return held;
    }

    private long BytesOfClients(ConfigLine line) => ClientBuffers.Normalize(line.Value()) is { } text
        ? ClientBuffers.BytesOf(text, _cluster.Settings.MaxMemoryBytes)
        : throw line.Error($"{line.Name}: {ClientBuffers.NoSizeOrShare}");

    private string? PathOf(ConfigLine line) => lines.Resolve(line.Value()) is { Length: > 0 } path ? path : null;

    private void AddGuard(ConfigLine line)
    {
        try
        {
            _guards = _guards.With(line.Name, ValueOfIgnored(line));
        }
        catch (FormatException wrong)
        {
            _cluster.Objections.Add(line, line.Name, wrong.Message);
        }
    }

    private void Ignore(ConfigLine line)
    {
        var refusal = line.Name switch
        {
            "loadmodule" when line.Values() is not [var module, ..] || !BundledModules.Contains(Path.GetFileName(module)) =>
                "KvNode loads no modules, and this one might check logins or filter commands",
            "sentinel" => "this is the file of a Sentinel. A KvNode cluster elects its leader by itself",
            _ when !RedisNames.Contains(line.Name) => $"there is no flag --{line.Name}, and Redis has no such setting{Typos.Hint(line.Name, flags.Concat(AllNames))}",
            _ => null,
        };
        var value = refusal is null ? ValueOfIgnored(line) : throw line.Error(refusal);
        if (line.Name == "loadmodule" && _cluster.AddWordsOfModule(line))
        {
            warnings.Add($"{line.Source}: loadmodule only gives its settings to the cluster: {WarningOf(line.Name, value)}");
            return;
        }

        if (DangerOf(line, value) is { } danger && lines.Last(line.Name) == line)
        {
            throw line.Error($"{line.Name} is not supported: {danger}");
        }

        if (_cluster.Objections.TryAddIgnored(line, value, isLast: lines.Last(line.Name) == line))
        {
            return;
        }

        if (WarningOf(line.Name, value) is { } warning)
        {
            warnings.Add($"{line.Source}: {line.Name} has no effect: {warning}");
        }
        else
        {
            _ignored.Add(line.Name);
        }
    }

    /// <summary>A stray argument may be a file with a password, so it must not pass for a part of a value.</summary>
    private static string ValueOfIgnored(ConfigLine line)
    {
        if (line.Origin == ConfigOrigin.File || line.Name == "loadmodule")
        {
            return string.Join(' ', line.Values());
        }

        var value = RedisNames.HasSeveralValues(line.Name) ? string.Join(' ', line.Parts()) : line.Value();
        return IdleSettings.Rows.FirstOrDefault(row => row.Name == line.Name)?.Change(ClusterSettings.Default, value) is (null, var problem)
            ? throw line.Error($"{line.Name}: {problem}")
            : value;
    }

    private static string? WarningOf(string name, string value) => name switch
    {
        "loadmodule" when value.Contains("redisbloom.so", StringComparison.Ordinal) => "Bloom filters are built in, and the other sketches do not exist",
        "loadmodule" => "the module's commands are built in",
        "daemonize" when value.Equals("yes", StringComparison.OrdinalIgnoreCase) => "the node stays in the foreground, unless its command line begins with redis-server",
        "logfile" when value is not ("" or "/dev/stdout" or "/dev/stderr") => "the node logs to standard error, unless its command line begins with redis-server",
        "stream-idmp-duration" or "stream-idmp-maxsize" when value != "100" => "only XCFGSET changes the default of 100",
        "tls-cert-file" when value != "" => "as in Redis, it needs tls-port",
        _ => null,
    };
}
