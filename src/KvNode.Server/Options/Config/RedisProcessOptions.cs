namespace KvNode.Server.Options;

/// <summary>The lines that count only after the word <c>redis-server</c>. Redis's launchers and supervisors depend on them.</summary>
internal sealed record RedisProcessOptions
{
    public const string StandardOutput = "/dev/stdout";
    public const string StandardError = "/dev/stderr";

    private const string PidFileOfDaemon = "/var/run/redis.pid";

    public static string[] Names => ["daemonize", "supervised", "pidfile", "logfile"];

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

    private string? PidFile { get; init; }

    /// <exception cref="Commands.TextFileException">A line is wrong.</exception>
    public static RedisProcessOptions Of(ConfigLines lines)
    {
        var savesDump = lines.Last("save") is not { } save || save.Parts() is not ([] or [""]);
        return new RedisProcessOptions
        {
            Daemonizes = lines.Last("daemonize")?.Parse<bool>(ValueParsers.TrueOrFalse) ?? false,
            Supervised = lines.Last("supervised")?.Value().ToLowerInvariant() ?? "no",
            PidFile = PathOf("pidfile"),
            LogFile = lines.Last("logfile")?.Value() is StandardError ? StandardError : PathOf("logfile") ?? StandardOutput,
            Port = lines.Last("port")?.Value() ?? $"{RedisListening.PortOfRedis}",
            WritesFiles = savesDump || ExportOptions.Appends(lines),
        };

        string? PathOf(string name) => lines.Resolve(lines.Last(name)?.Value() ?? "") switch
        {
            "" => null,
            StandardOutput => StandardOutput,
            var path => Path.GetFullPath(path),
        };
    }

    /// <returns>Null: the process has none.</returns>
    public string? PidFileOf(bool isDaemon) => PidFile ?? (isDaemon ? PidFileOfDaemon : null);
}
