namespace KvNode.Server.Options;

/// <summary>The lines that decide when a node in the place of a Redis exports its keys.</summary>
internal sealed record ExportOptions
{
    /// <summary>With those that name the files.</summary>
    public static string[] Names =>
    [
        SavePoints.Name, "appendonly", "dbfilename", "appendfilename", "appenddirname", "shutdown-on-sigterm", "shutdown-on-sigint",
        RewriteRule.PercentName, RewriteRule.BytesName,
    ];

    public SavePoints SavePoints { get; private init; } = SavePoints.OfRedis;

    public bool IsAppendOnly { get; private init; }

    public required RewriteRule Rewrites { get; init; }

    /// <summary>The command line begins with <c>valkey-server</c>.</summary>
    public bool IsValkey { get; init; }

    /// <summary>The node exports only because it is new, and its settings ask for Redis's files.</summary>
    public bool IsOfNewNode { get; init; }

    private bool? SavesAtTerminate { get; init; }

    private bool? SavesAtInterrupt { get; init; }

    /// <exception cref="Commands.TextFileException">A line is wrong.</exception>
    public static ExportOptions Of(ConfigLines lines, List<string> warnings)
    {
        return new ExportOptions
        {
            SavePoints = SavePoints.Of(lines, warnings),
            IsAppendOnly = Appends(lines),
            Rewrites = RewriteRule.Of(lines),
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
    }

    /// <summary>A line says that somebody counts on Redis's files. <c>save ""</c> alone does not.</summary>
    public static bool AreWanted(ConfigLines lines) => Appends(lines) || lines.Last("dbfilename") is not null || lines.Last(SavePoints.Name)?.Parts() is [[_, ..], ..];

    public static bool Appends(ConfigLines lines) => lines.Last("appendonly")?.Value().Equals("yes", StringComparison.OrdinalIgnoreCase) == true;

    /// <param name="reason">Of a stop, such as the name of a signal.</param>
    /// <returns>Null: the <c>save</c> lines decide.</returns>
    public bool? SavesAt(string? reason) => reason switch
    {
        "SIGTERM" => SavesAtTerminate,
        "SIGINT" => SavesAtInterrupt,
        _ => null,
    };
}
