namespace KvNode.Server.Options;

/// <summary>The lines that count only after the word <c>redis-server</c>. Redis's launchers and supervisors depend on them.</summary>
internal sealed record RedisProcessOptions
{
    public const string StandardOutput = "/dev/stdout";
    public const string StandardError = "/dev/stderr";

    private const string PidFileOfDaemon = "/var/run/redis.pid";

    public static string[] Names => ["daemonize", "supervised", "pidfile", "logfile"];

    /// <summary>The lines that decide when the node exports its keys, and into which files.</summary>
    public static string[] ExportNames => [SavePoints.Name, "appendonly", "dbfilename", "appendfilename", "appenddirname", "shutdown-on-sigterm", "shutdown-on-sigint"];

    /// <summary><c>daemonize yes</c>.</summary>
    public bool Daemonizes { get; private init; }

    /// <summary>The value of <c>supervised</c>, in lower case.</summary>
    public string Supervised { get; private init; } = "no";

    /// <summary>A full path, or <see cref="StandardOutput"/>.</summary>
    public string LogFile { get; private init; } = StandardOutput;

    public bool HasLogFile => LogFile is not (StandardOutput or StandardError);

    /// <summary>The value of <c>port</c>, or Redis's default.</summary>
    public string Port { get; private init; } = "";

    /// <summary>Redis would keep its keys in a dump or an append-only file.</summary>
    public bool WritesFiles { get; private init; }

    public SavePoints SavePoints { get; private init; } = SavePoints.OfRedis;

    public bool IsAppendOnly { get; private init; }

    /// <summary>The word is <c>valkey-server</c>.</summary>
    public bool IsValkey { get; init; }

    private string? PidFile { get; init; }

    private bool? SavesAtTerminate { get; init; }

    private bool? SavesAtInterrupt { get; init; }

    /// <exception cref="Commands.TextFileException">A line is wrong.</exception>
    public static RedisProcessOptions Of(ConfigLines lines, List<string> warnings)
    {
        var savesDump = lines.Last("save") is not { } save || save.Parts() is not ([] or [""]);
        var appends = lines.Last("appendonly")?.Value().Equals("yes", StringComparison.OrdinalIgnoreCase) == true;
        return new RedisProcessOptions
        {
            Daemonizes = lines.Last("daemonize")?.Parse<bool>(ValueParsers.TrueOrFalse) ?? false,
            Supervised = lines.Last("supervised")?.Value().ToLowerInvariant() ?? "no",
            PidFile = PathOf("pidfile"),
            LogFile = lines.Last("logfile")?.Value() is StandardError ? StandardError : PathOf("logfile") ?? StandardOutput,
            Port = lines.Last("port")?.Value() ?? $"{RedisListening.PortOfRedis}",
            WritesFiles = savesDump || appends,
            SavePoints = SavePoints.Of(lines, warnings),
            IsAppendOnly = appends,
            SavesAtTerminate = SavesBy("shutdown-on-sigterm"),
            SavesAtInterrupt = SavesBy("shutdown-on-sigint"),
        };

        bool? SavesBy(string name)
        {
            var words = lines.Last(name)?.Parts() ?? [];
            if (words.Contains("nosave", StringComparer.OrdinalIgnoreCase))
            {
                return false;
            }

            return words.Contains("save", StringComparer.OrdinalIgnoreCase) ? true : null;
        }

        string? PathOf(string name) => lines.Resolve(lines.Last(name)?.Value() ?? "") switch
        {
            "" => null,
            StandardOutput => StandardOutput,
            var path => Path.GetFullPath(path),
        };
    }

    /// <param name="reason">Of a stop, such as the name of a signal.</param>
    /// <returns>Null: the <c>save</c> lines decide.</returns>
    public bool? SavesAt(string? reason) => reason switch
    {
        "SIGTERM" => SavesAtTerminate,
        "SIGINT" => SavesAtInterrupt,
        _ => null,
    };

    /// <returns>Null: the process has none.</returns>
    public string? PidFileOf(bool isDaemon) => PidFile ?? (isDaemon ? PidFileOfDaemon : null);
}
