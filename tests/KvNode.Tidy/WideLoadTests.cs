using KvNode.Commands.Table;
using Xunit;

namespace KvNode.Tidy;

/// <summary><c>bench/wide.sh</c> leaves no command out.</summary>
public sealed class WideLoadTests
{
    private const int TemplateColumn = 6;

    private static readonly (string Group, string Reason)[] UntimedGroups =
    [
        ("raft", "Operators and nodes send them, and seldom."),
        ("cluster", "They need --cluster-mode. Clients ask for the slots only when they connect, or after a MOVED."),
        ("sentinel", "Clients ask only when they connect, or after a failover."),
        ("codis", "Only a migration between the groups of Codis sends them."),
    ];

    /// <summary>A container's name stands for those of its subcommands that have no load.</summary>
    private static readonly (string Names, string Reason)[] Untimed =
    [
        ("AUTH QUIT RESET", "A connection sends them once. bench/apps.sh times a connect with AUTH."),
        ("CLIENT", "The other subcommands set a connection up, or are an operator's."),
        ("ACL BGREWRITEAOF BGSAVE DEBUG FAILOVER HOTKEYS LOLWUT MODULE RAISEREV SAVE SHUTDOWN", "An operator sends them by hand."),
        ("COMMAND CONFIG|RESETSTAT CONFIG|REWRITE LATENCY MEMORY SLOWLOG|RESET", "Monitors do not poll these subcommands."),
        ("COMMANDLOG", "Redis lacks it, and it reads the same lists as SLOWLOG."),
        ("MIGRATE MONITOR PSYNC REPLCONF REPLICAOF SLAVEOF SYNC", "They need a second server, or answer with an endless stream."),
        ("RESTORE-ASKING", "It is RESTORE under another name."),
        ("OBJECT|FREQ", "It needs a policy of eviction, and then finds its key as OBJECT IDLETIME does."),
        ("PUBSUB|SHARDCHANNELS PUBSUB|SHARDNUMSUB", "They do the work of CHANNELS and NUMSUB on another table."),
        ("FUNCTION SCRIPT", "The other subcommands belong to a deployment."),
        ("FEED|CREATE FEED|DROP", "They belong to a deployment. The load set/own-feed times the writes to a feed."),
        ("FT.CREATE FT.ALTER FT.DROP FT.DROPINDEX FT.ALIASADD FT.ALIASDEL FT.ALIASUPDATE", "They belong to a deployment. bench/search.sh times the building of an index."),
        ("BF.DEBUG BF.LOADCHUNK", "An operator sends them by hand, or a tool once for each filter."),
    ];

    private static readonly CommandSpec[] Rows = [.. CommandTable.Default.Rows.ToArray().SelectMany(static row => row.Subcommands.Prepend(row))];

    private static readonly string[][] Loads =
    [
        .. SourceTree.Read("bench/wide-loads.txt").Split('\n')
            .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Where(static words => words is [not ("#" or "data"), _, ..]),
    ];

    [Fact]
    public void EachCommandHasADefaultLoadOrAReason()
    {
        var timed = TimedCommands();
        var excused = UntimedNames();
        SourceTree.ExpectNone(Rows
            .Where(static row => row.Subcommands.Length == 0 && !row.Name.EndsWith("|HELP", StringComparison.Ordinal))
            .Where(static row => !Array.Exists(UntimedGroups, group => group.Group == row.Group.Name))
            .Where(row => !timed.Contains(row.Name) && !excused.Contains(row.Name) && !excused.Contains(row.Name.Split('|')[0]))
            .Select(static row => $"{row.Name} has no default load in bench/wide-loads.txt"));
    }

    [Fact]
    public void EachReasonIsForACommandWithoutALoad()
    {
        var withoutLoad = Rows.Select(static row => row.Name).Except(TimedCommands(), StringComparer.Ordinal);
        SourceTree.ExpectNone(UntimedNames().Except(withoutLoad, StringComparer.Ordinal));
    }

    /// <summary>The script finds a load by its name, and asks Redis whether it has the command of that name.</summary>
    [Fact]
    public void EachLoadHasANameOfItsOwnAfterACommandThatItSends()
    {
        SourceTree.ExpectNone(Loads.CountBy(static load => load[0], StringComparer.Ordinal).Where(static name => name.Value > 1).Select(static name => name.Key));
        SourceTree.ExpectNone(Loads
            .Where(static load => !CommandsOf(load).Contains(load[0].Split('/')[0].Replace(':', '|'), StringComparer.OrdinalIgnoreCase))
            .Select(static load => load[0]));
    }

    private static HashSet<string> UntimedNames() => [.. Untimed.SelectMany(static entry => entry.Names.Split(' '))];

    private static HashSet<string> TimedCommands() => [.. Loads.Where(static load => !load[0].Contains('/', StringComparison.Ordinal)).SelectMany(CommandsOf)];

    /// <summary>The rows of the commands that a load times, which are those after "=>".</summary>
    private static IEnumerable<string> CommandsOf(string[] load)
    {
        var first = Math.Max(TemplateColumn, Array.IndexOf(load, "=>") + 1);
        for (var at = first; at < load.Length; at++)
        {
            if (at == first || load[at - 1] is ";" or "&")
            {
                var subcommand = $"{load[at]}|{load.ElementAtOrDefault(at + 1)}";
                yield return Array.Exists(Rows, row => row.Name == subcommand) ? subcommand : load[at];
            }
        }
    }
}
