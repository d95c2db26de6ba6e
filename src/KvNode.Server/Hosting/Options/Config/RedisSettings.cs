using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Users;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Decides what each line of a redis.conf or valkey.conf means for a node: a flag, a setting of the cluster, nothing, or a refusal.</summary>
/// <param name="hasTls"><c>tls-port</c> is set. Without it Redis does not use its certificates for clients.</param>
/// <param name="warnings">Gets a sentence for each line that has less effect than its writer expects.</param>
internal sealed class RedisSettings(ConfigLines lines, bool hasTls, List<string> warnings)
{
    // Packages of Redis 8 load these. They only add commands.
    private static readonly string[] BundledModules = ["redisbloom.so", "redisearch.so", "rejson.so", "redistimeseries.so"];

    private readonly Dictionary<string, string> _ofCluster = new(StringComparer.Ordinal);
    private readonly List<UserLine> _users = [];
    private readonly List<string> _ignored = [];

    /// <summary>The names of the lines without an effect.</summary>
    public IReadOnlyList<string> Ignored => _ignored;

    /// <summary>Takes a line whose name is no flag.</summary>
    /// <returns>The flag that the line stands for, and its value: null for the default.</returns>
    /// <exception cref="Commands.TextFileException">The line is wrong, or the node would be less secure than the line asks for.</exception>
    public (string Flag, string? Text)? Add(ConfigLine line)
    {
        if (FlagOf(line) is { } flag)
        {
            return flag;
        }

        if (ClusterRowOf(line.Name) is { } row)
        {
            AddOfCluster(line, row);
        }
        else if (line.Name == "user")
        {
            _users.Add(new UserLine(line.Source, line.Words()));
        }
        else if (line.Name is not ("replicaof" or "slaveof") && !RedisListening.Reads(line.Name))
        {
            Ignore(line);
        }

        return null;
    }

    /// <summary>Some flags have the name of a setting of Redis, which has further values.</summary>
    /// <param name="value">The flag's value; null for its default.</param>
    public bool TryTranslateValue(string name, string text, out string? value)
    {
        value = null;
        if ((name, text.ToLowerInvariant()) is ("enable-debug-command", "local") or ("log-format", "logfmt"))
        {
            _ignored.Add(name);
            return true;
        }

        return (name, text.ToLowerInvariant()) is ("requirepass", "") or ("log-format", "legacy");
    }

    /// <summary>Adds the users, the settings of the cluster and the Redis to follow.</summary>
    /// <exception cref="Commands.TextFileException"><c>replicaof</c> is wrong.</exception>
    public NodeOptions Complete(NodeOptions options) => options with
    {
        Security = options.Security with { UserLines = _users },
        Wanted = new WantedSettings(_ofCluster, SourceOf(lines.Last("replicaof", "slaveof"))),
    };

    private static ClusterSetting? ClusterRowOf(string name)
    {
        var own = name switch
        {
            "primaryauth" => "masterauth",
            "primaryuser" => "masteruser",
            "commandlog-execution-slower-than" => "slowlog-log-slower-than",
            "commandlog-slow-execution-max-len" => "slowlog-max-len",
            _ => name,
        };
        return own == "sync-orders" ? null : ClusterSettings.Rows.FirstOrDefault(row => row.Name == own);
    }

    private static WantedSource? SourceOf(ConfigLine? line) => line?.Values() switch
    {
        null => null,
        [var no, var one] when Ascii.EqualsIgnoreCase(no, "no") && Ascii.EqualsIgnoreCase(one, "one") => null,
        [var host, var port] when Uri.CheckHostName(host) != UriHostNameType.Unknown && ListenAddress.TryParse($":{port}", out var address) is null
            && address is { Host: "", Port: > 0 } => new WantedSource(host, address.Port),
        _ => throw line.Error($"{line.Name} needs a host and a port, with a blank between them"),
    };

    private static string LevelOf(ConfigLine line) => line.Value().ToLowerInvariant() switch
    {
        "debug" => "debug",
        "verbose" or "notice" => "info",
        "warning" => "warning",
        "nothing" => "error",
        var other => throw line.Error($"'{other}' is none of debug, verbose, notice, warning, nothing"),
    };

    /// <summary>The reason why a node must not start with this line; null if it may.</summary>
    private static string? DangerOf(ConfigLine line, string value) => (line.Name, value.ToLowerInvariant()) switch
    {
        ("tls-ciphers" or "tls-ciphersuites", not "") => "KvNode would allow other ciphers: it uses the defaults of OpenSSL",
        ("tls-protocols", not "" and var versions) when !versions.Contains("tlsv1.2", StringComparison.Ordinal) || !versions.Contains("tlsv1.3", StringComparison.Ordinal) =>
            "KvNode allows both TLSv1.2 and TLSv1.3",
        ("tls-key-file-pass" or "tls-client-key-file-pass", not "") => "KvNode reads only a key without a passphrase",
        ("tls-client-cert-file" or "tls-client-key-file", not "") => "a node shows the certificate of tls-cert-file to other nodes too. For the Redis that it follows, replicaof-tls can name another one",
        ("tls-ca-cert-dir", not "") => "put the certificates of the authorities into the file of tls-ca-cert-file",
        ("tls-auth-clients-user", not "off") => "a certificate does not log a client in, so the client would be the user default",
        ("bind-source-addr" or "socket-mark-id", not ("" or "0")) => "a firewall or route that depends on it would not apply",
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
        "maxclients" => ("--max-clients", line.Value()),
        "proto-max-bulk-len" => ("--max-value", line.Value()),
        "client-query-buffer-limit" => ("--query-buffer", line.Value()),
        "cluster-enabled" => ("--cluster-mode", line.Value()),
        "loglevel" => ("--log-level", LevelOf(line)),
        _ => null,
    };

    private string? PathOf(ConfigLine line) => lines.Resolve(line.Value()) is { Length: > 0 } path ? path : null;

    private void AddOfCluster(ConfigLine line, ClusterSetting row)
    {
        // The cluster keeps the bytes of a setting as Latin-1 characters.
        var (changed, problem) = row.Change(ClusterSettings.Default, Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(line.Value())));
        var text = changed is null ? throw line.Error($"{line.Name}: {problem}") : row.TextOf(changed);
        _ofCluster[row.Name] = text.Contains('\n') ? throw line.Error($"{line.Name}: argument must be one line") : text;
    }

    private void Ignore(ConfigLine line)
    {
        var refusal = line.Name switch
        {
            "rename-command" => "rename-command is not supported, and the command would stay open to all. Take it from the users instead, "
                + "with a rule such as -flushall in a user line",
            "loadmodule" when line.Values() is not [var module, ..] || !BundledModules.Contains(Path.GetFileName(module)) =>
                "KvNode loads no modules, and this one might check logins or filter commands",
            "sentinel" => "this is the file of a Sentinel. A KvNode cluster elects its leader by itself",
            _ when !RedisNames.Contains(line.Name) => $"there is no flag --{line.Name}, and Redis has no such setting",
            _ => null,
        };
        var value = refusal is null ? string.Join(' ', line.Values()) : throw line.Error(refusal);
        _ignored.Add(line.Name);
        if (DangerOf(line, value) is { } danger && lines.Last(line.Name) == line)
        {
            throw line.Error($"{line.Name} is not supported: {danger}");
        }

        if (WarningOf(line.Name, value) is { } warning)
        {
            warnings.Add($"{line.Source}: {line.Name} has no effect: {warning}");
        }
    }

    private static string? WarningOf(string name, string value) => name switch
    {
        "loadmodule" => "the module's commands do not exist",
        "databases" when value != $"{StoreLimits.Databases}" => $"there are {StoreLimits.Databases} databases",
        "min-replicas-to-write" or "min-slaves-to-write" when value != "0" => "a write needs a majority of the nodes, and a single node is one",
        "tls-cert-file" when value != "" => "as in Redis, it needs tls-port",
        _ => null,
    };
}
