using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Protocol;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Network;
using KvNode.Server.Options;
using static KvNode.Server.Admin.SettingText;

namespace KvNode.Server.Configuration;

/// <summary>A setting of one node that CONFIG SET can change.</summary>
/// <param name="Names">Redis's name, and then the others by which a file can have it.</param>
/// <param name="Change">Throws a <see cref="FormatException"/> with the reason, in Redis's words where Redis has some.</param>
internal sealed record LiveSetting(string[] Names, Func<NodeOptions, string, NodeOptions> Change)
{
    // Redis allows no less for a value or a query buffer.
    private const int BufferBytesMin = 1024 * 1024;

    public static IReadOnlyList<LiveSetting> Rows { get; } =
    [
        new(["maxclients", "max-clients"], static (options, text) => options with { MaxClients = ClientsOf(text, options) }),
        new(["maxmemory-clients"], static (options, text) =>
            options with { AllClientsText = ClientBuffers.Normalize(text) ?? throw new FormatException(ClientBuffers.NoSizeOrShare) }),
        new(["proto-max-bulk-len", "max-value"], static (options, text) => ClientBuffers.WithValueBytes(options, SizeOf(text, CommandLimits.ValueBytes.Max))),
        new(["client-query-buffer-limit", "query-buffer"], static (options, text) =>
            options with { QueryBufferBytes = SizeOf(text, Limits.QueryBufferBytes.Max), FitsQueryBuffer = false }),
        new(["loglevel", "log-level"], WithLogLevel),
        new(["protected-mode"], static (options, text) => options with { Security = options.Security with { IsProtected = IsYes(text) } }),
        new(["appendfsync"], RequireDurability),
        new(["replica-priority", "slave-priority"], static (options, text) => options with { ReplicaPriority = NumberOf(text, Limits.ReplicaPriority) }),
        new(["availability-zone"], static (options, text) =>
            options with { Zone = Parse<string>(text, ValueParsers.Zone) }) { IsOfRedis7 = false },
        new(["tls-cert-file", "tls-cert"], static (options, text) => options with { Security = options.Security with { CertificateFile = TlsFileOf(text, options) } }),
        new(["tls-key-file", "tls-key"], static (options, text) => options with { Security = options.Security with { KeyFile = TlsFileOf(text, options) } }),
        new(["tls-ca-cert-file", "tls-ca"], static (options, text) => options with { Security = options.Security with { AuthorityFile = TlsFileOf(text, options) } }),
        new(["tls-auth-clients", "tls-require-client-cert"], static (options, text) =>
            options with { Security = options.Security with { MustClientsShowCertificate = WordOf(text, "no", "yes", "optional") == "yes" } }),
        new(["tls-auth-clients-user"], static (options, text) =>
            options with { Security = options.Security with { LogsInByCertificate = Parse<string>(text, ValueParsers.UserField) == "CN" } }),
        new(["tls-expected-peer-name"], static (options, text) =>
            options with { Security = options.Security with { ExpectedPeerNames = Parse<string>(text, ValueParsers.PeerNames) } }),
        Guard(ReplicaGuards.ReplicasNames),
        Guard(ReplicaGuards.LagNames),
        Guard(ReplicaGuards.StaleNames),
        Holding(["replica-read-only", "slave-read-only"], static text =>
            OnlyYes(text, "a replica has no keys of its own: write to the leader, or end the replication from a Redis with REPLICAOF NO ONE")),
        .. Array.ConvertAll<LiveSetting, LiveSetting>(
        [
            Holding(["repl-compression"], static text => text.ToLowerInvariant() is "0" or "no" ? text.ToLowerInvariant()
                : throw new FormatException("the stream to a Redis is never compressed: --peer-compression compresses the links between nodes")),
            Holding(["repl-compression-max-latency"], Count),

            // These choose how Redis keeps hashes in its memory.
            Holding(["hash-min-template-entries"], Count),
            Holding(["hash-max-template-entries"], Count),
            Holding(["hash-rdb-load-min-template-entries"], Count),
            Holding(["hash-rdb-load-max-template-entries"], Count),
            Holding(["hash-rdb-load-template-disassembly-threshold"], Count),
        ], static row => row with { IsOfRedis7 = false }),
    ];

    public string Name => Names[0];

    /// <summary>Otherwise CONFIG REWRITE adds no line for it.</summary>
    public bool IsOfRedis7 { get; private init; } = true;

    public bool IsTlsFile => Name.EndsWith("-file", StringComparison.Ordinal);

    public static LiveSetting Named(string name) => Rows.Single(row => row.Names.Contains(name));

    /// <summary>Checks the changed settings together.</summary>
    /// <param name="name">The setting that the error names.</param>
    /// <exception cref="SettingRefusedException">They contradict each other.</exception>
    public static void RequireSound(NodeOptions options, string name)
    {
        var commandBytes = (long)ProtocolLimits.CommandBytesAroundValue + options.MaxValueBytes;
        if (!options.FitsOutputBuffer && options.OutputBufferBytes < commandBytes)
        {
            var size = ValueParsers.SizeText(options.OutputBufferBytes);
            throw new SettingRefusedException(name, $"such a value would not fit into the {size} of --client-output-buffer: restart the node with a larger one");
        }

        if (!options.FitsQueryBuffer && options.QueryBufferBytes < commandBytes)
        {
            throw new SettingRefusedException(name, "client-query-buffer-limit must be at least proto-max-bulk-len and 1mb more: set both in one command");
        }

        if (options.Problem() is { } problem)
        {
            throw new SettingRefusedException(name, problem);
        }
    }

    private static LiveSetting Guard(string[] names) => new(names, (options, text) => options with { ReplicaGuards = options.ReplicaGuards.With(names[0], text) });

    /// <summary>A setting of Redis that changes nothing. The node takes only values that describe what it does anyway.</summary>
    /// <param name="check">Returns the value as CONFIG GET shows it.</param>
    private static LiveSetting Holding(string[] names, Func<string, string> check) => new(names, (options, text) =>
    {
        var value = check(text);
        return options with { HoldingSettings = options.HoldingSettings.SetItems(names.Select(name => KeyValuePair.Create(name, value))) };
    });

    private static T Parse<T>(string text, ValueParser<T> parse) => parse(text, out var value) is { } problem ? throw new FormatException(problem) : value;

    private static string Count(string text) => $"{NumberOf(text, new Bounds(0, 0, int.MaxValue))}";

    private static string OnlyYes(string text, string refusal) => IsYes(text) ? "yes" : throw new FormatException(refusal);

    private static int SizeOf(string text, long bytesMax)
    {
        if (!MemorySize.TryParse(text, out var bytes))
        {
            throw new FormatException("argument must be a memory value");
        }

        return bytes >= BufferBytesMin && bytes <= bytesMax ? (int)bytes : throw new FormatException($"argument must be between {BufferBytesMin} and {bytesMax} inclusive");
    }

    private static string WordOf(string text, params string[] words) => Array.Find(words, word => word.Equals(text, StringComparison.OrdinalIgnoreCase))
        ?? throw new FormatException("argument(s) must be one of the following: " + string.Join(", ", words));

    private static int ClientsOf(string text, NodeOptions options)
    {
        var wanted = NumberOf(text, Limits.Clients);
        var allowed = OpenFiles.ClientsAllowed(wanted, OpenFiles.Max(), options.Threads);

        // A tool may set the value that CONFIG GET has shown.
        return allowed == wanted || wanted == options.MaxClients ? wanted
            : throw new FormatException($"The operating system is not able to handle the specified number of clients, try with {allowed}");
    }

    /// <summary>The words of <c>--log-level</c> count too, because CONFIG GET shows them.</summary>
    private static NodeOptions WithLogLevel(NodeOptions options, string text)
    {
        var word = text.ToLowerInvariant() switch
        {
            "info" or "information" => "notice",
            "error" => "nothing",
            _ => WordOf(text, "debug", "verbose", "notice", "warning", "nothing"),
        };
        var level = word switch
        {
            "debug" => LogLevel.Debug,
            "warning" => LogLevel.Warning,
            "nothing" => LogLevel.Error,
            _ => LogLevel.Information,
        };
        return options with { LogLevel = level, LogLevelWord = word };
    }

    /// <summary>As in a file, this setting never lowers the durability. A node that syncs more often keeps the promise that was asked for.</summary>
    private static NodeOptions RequireDurability(NodeOptions options, string text)
    {
        var isKept = WordOf(text, "everysec", "always", "no") switch
        {
            "always" => options.Durability == Durability.High,
            "everysec" => options.Durability != Durability.Low,
            _ => true,
        };
        return isKept ? options : throw new FormatException($"the node runs with --durability {NodeSettings.Name(options.Durability)}, and only a restart changes that");
    }

    /// <summary>Redis's working directory is its <c>dir</c>.</summary>
    private static string TlsFileOf(string text, NodeOptions options)
    {
        if (!options.Security.HasTls)
        {
            throw new FormatException("the node has started without TLS, and only a restart changes that");
        }

        return text.Length > 0 ? Path.GetFullPath(Path.Combine(options.RedisFiles.Directory, text)) : throw new FormatException("the path is empty");
    }
}
