using Microsoft.Extensions.Logging;

namespace KvNode.Embedded;

/// <summary>The settings of a node. Each text is the value of a flag of the <c>kvnode</c> program, and null leaves that flag's default.</summary>
/// <remarks>A node reads them once, at its start. It reads no <c>KVNODE_*</c> variable.</remarks>
public sealed class KvNodeOptions
{
    /// <summary><c>--data</c>: the directory of the store and its backups, which is created if missing. The default is <c>data</c>.</summary>
    public string? DataDirectory { get; set; }

    /// <summary><c>--log-dir</c>: the directory of the Raft log. The default is <see cref="DataDirectory"/>.</summary>
    public string? LogDirectory { get; set; }

    /// <summary><c>--addr</c>: the address for clients and other nodes. The default is <c>127.0.0.1:4920</c>.
    /// Port 0 takes a free port, and the same one after a restart if it is still free.</summary>
    public string? Address { get; set; }

    /// <summary><c>--join</c>: the addresses of all members with commas between them, or that of one running member. Without it, an empty directory begins a new cluster.</summary>
    public string? Join { get; set; }

    /// <summary><c>--consistency</c>: reads may be stale (<c>low</c>), rely on the leader's lease (<c>medium</c>), or are linearizable (<c>high</c>, the default).</summary>
    public string? Consistency { get; set; }

    /// <summary><c>--durability</c>: the log is fsynced by the OS (<c>low</c>), every second (<c>medium</c>), or before each reply (<c>high</c>, the default).</summary>
    public string? Durability { get; set; }

    /// <summary><c>--memory</c>: the memory that the node may use, such as <c>512mb</c> or <c>30%</c>. The default is a quarter of what the process may use,
    /// and at least <c>160mb</c>.</summary>
    public string? Memory { get; set; }

    /// <summary>Gets the node's log lines, in the category <c>KvNode</c>. The node does not dispose it. Without it, the node logs nothing.</summary>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>Any other flag by its name, such as <c>["maxmemory"] = "256mb"</c>. A switch takes <c>true</c> or <c>false</c>.</summary>
    /// <remarks>Leading dashes and letter case do not matter in a name, and an underscore counts as a dash.</remarks>
    public IDictionary<string, string> Flags { get; } = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);

    /// <summary>The tags of the health check <c>kvnode</c>, such as <c>ready</c>. Only <c>AddKvNode</c> reads them.</summary>
    public ISet<string> HealthCheckTags { get; } = new HashSet<string>(StringComparer.OrdinalIgnoreCase);

    internal static string[] ToArguments(KvNodeOptions options)
    {
        (string Name, string? Value)[] properties =
        [
            ("data", options.DataDirectory), ("log-dir", options.LogDirectory), ("addr", options.Address), ("join", options.Join),
            ("consistency", options.Consistency), ("durability", options.Durability), ("memory", options.Memory),
        ];
        var flags = properties.Where(static flag => flag.Value is not null).ToDictionary(static flag => flag.Name, static flag => flag.Value!, StringComparer.Ordinal);
        foreach (var (key, value) in options.Flags)
        {
            var name = key.TrimStart('-').Replace('_', '-').ToLowerInvariant();
            if (name.Length == 0 || !name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter == '-'))
            {
                throw new ArgumentException($"'{key}' is not the name of a flag", nameof(options));
            }

            if (value is null || !flags.TryAdd(name, value))
            {
                throw new ArgumentException($"--{name} {(value is null ? "has no value" : "is set twice")}", nameof(options));
            }
        }

        foreach (var (directive, own) in new[] { ("port", "addr"), ("bind", "addr"), ("dir", "data") })
        {
            if (flags.ContainsKey(directive) && flags.ContainsKey(own))
            {
                throw new ArgumentException($"--{own} is set twice, once by --{directive}", nameof(options));
            }
        }

        // Behind an equals sign, no value passes for a flag or a subcommand. The parser would miss an empty one there.
        return [.. flags.SelectMany(static IEnumerable<string> (flag) => flag.Value.Length == 0 ? [$"--{flag.Key}", ""] : [$"--{flag.Key}={flag.Value}"])];
    }
}
