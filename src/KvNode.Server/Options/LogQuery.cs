using KvNode.Archive.Stores;

namespace KvNode.Server.Options;

/// <summary>The arguments of <c>kvnode log</c>. A command is listed if it passes all filters.</summary>
/// <param name="From">An archive, or the directory of a node's log.</param>
internal sealed record LogQuery(string From)
{
    /// <summary><c>--history</c>.</summary>
    public string? History { get; init; }

    /// <summary><c>--backup-key-file</c>; empty for none.</summary>
    public string KeyFile { get; init; } = "";

    public S3Addressing Addressing { get; init; }

    public long SinceMs { get; init; } = long.MinValue;

    public long UntilMs { get; init; } = long.MaxValue;

    /// <summary>Empty for all.</summary>
    public string[] Commands { get; init; } = [];

    /// <summary>A pattern as for KEYS; null for all.</summary>
    public string? Key { get; init; }

    /// <summary>Names with one character for each byte; empty for all.</summary>
    public string[] Users { get; init; } = [];

    public bool ShowsValues { get; init; }
}
