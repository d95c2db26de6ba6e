using System.Text;
using KvNode.Commands.Table;

namespace KvNode.Tidy;

/// <summary>The manual's list of all commands, by the groups of <c>COMMAND DOCS</c>.</summary>
internal static class CommandList
{
    private const int NamesPerLine = 8;

    private static readonly (string Name, string Heading)[] Groups =
    [
        ("generic", "Keys"), ("string", "Strings"), ("bitmap", "Bitmaps"), ("hyperloglog", "HyperLogLog"), ("hash", "Hashes"), ("list", "Lists"), ("set", "Sets"),
        ("sorted-set", "Sorted sets"), ("geo", "Geo"), ("stream", "Streams and feeds"), ("json", "JSON"), ("search", "Search"),
        ("bf", "Bloom filters"), ("timeseries", "Time series"), ("transactions", "Transactions"),
        ("pubsub", "Channels"), ("scripting", "Scripts and functions"), ("connection", "Connections"), ("server", "Server"), ("raft", "Raft"),
        ("cluster", "Redis Cluster"), ("sentinel", "Sentinel"), ("codis", "Codis"),
    ];

    /// <summary>Other servers lack these commands, or give them other options or another meaning. The same holds for the whole group <c>raft</c>.
    /// The list has their syntax and summary, and only the names of the rest. <c>FEED</c> has its own page.</summary>
    private static readonly string[] Described =
    [
        "KEYS", "PDEL", "DELIF", "SET", "DELEX", "GETREV", "RAISEREV", "OBJECT|IDLETIME", "MEMORY|PREFIXES", "WAIT", "WAITAOF",
        "TIME", "BGREWRITEAOF", "LASTSAVE", "FAILOVER", "LATENCY|TIMELINE", "READONLY", "SCRIPT|KILL", "FUNCTION|KILL",
        "CLUSTER|COUNT-FAILURE-REPORTS", "CLUSTER|FAILOVER", "CLUSTER|TAKEOVER", "CLUSTER|DETACH", "CLUSTER|LEAVING", "CLUSTER|RESET", "CLUSTER|OVERVIEW",
        "SENTINEL|IS-MASTER-DOWN-BY-ADDR", "SENTINEL|MONITOR", "SENTINEL|CONFIG", "SENTINEL|PENDING-SCRIPTS",
        "SLOTINFO", "SLOTSMGRT", "SLOTSMGRTTAG", "SLOTSMGRT-EXEC-WRAPPER_RO",
    ];

    public static StringBuilder Write()
    {
        var rows = CommandTable.Default.Rows.ToArray().SelectMany(static row => row.Subcommands.Prepend(row)).Where(IsListed).ToArray();
        SourceTree.ExpectNone(rows.Select(static row => row.Group.Name).Except(Groups.Select(static group => group.Name), StringComparer.Ordinal));
        SourceTree.ExpectNone(Described.Except(rows.Select(static row => row.Name), StringComparer.Ordinal));

        var text = new StringBuilder();
        text.AppendJoin(", ", Groups.Select(static group => $"[{group.Heading}](#{group.Heading.ToLowerInvariant().Replace(' ', '-')})")).Append('\n');
        foreach (var (name, heading) in Groups)
        {
            text.Append("\n### ").Append(heading).Append('\n');
            AppendGroup(text, [.. rows.Where(row => row.Group.Name == name).OrderBy(Usage, StringComparer.Ordinal)]);
        }

        return text;
    }

    private static void AppendGroup(StringBuilder text, CommandSpec[] rows)
    {
        if (!Array.TrueForAll(rows, IsDescribed))
        {
            var names = rows.Where(static row => !IsDescribed(row)).Select(static row => $"`{Name(row)}`");
            text.Append('\n').AppendJoin(",\n", names.Chunk(NamesPerLine).Select(static line => string.Join(", ", line))).Append('\n');
        }

        if (Array.Exists(rows, IsDescribed))
        {
            text.Append('\n');
        }

        foreach (var alike in rows.Where(IsDescribed).GroupBy(static row => row.Summary, StringComparer.Ordinal))
        {
            text.Append("- ").AppendJoin(", ", alike.Select(static row => $"`{Usage(row)}`")).Append(": ").Append(alike.Key).Append('\n');
        }
    }

    /// <summary>A container is listed only if it also runs without a subcommand.</summary>
    private static bool IsListed(CommandSpec row) => (row.Subcommands.Length == 0 || row.ArityFits(1)) && !row.Name.EndsWith("|HELP", StringComparison.Ordinal);

    private static bool IsDescribed(CommandSpec row) => row.Group.Name == "raft"
        || Described.Contains(row.Name, StringComparer.Ordinal)
        || IsRefused(row)
        || row.Summary.StartsWith("Does nothing", StringComparison.Ordinal);

    private static bool IsRefused(CommandSpec row) => row.Summary.StartsWith("Refuses", StringComparison.Ordinal);

    private static string Name(CommandSpec row) => row.Name.Replace('|', ' ');

    private static string Usage(CommandSpec row) => IsRefused(row) ? Name(row) : $"{Name(row)} {row.Syntax}".TrimEnd();
}
