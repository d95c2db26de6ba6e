using System.Globalization;
using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>INFO's text. Field names are Redis's where Redis has the field and the meaning is the same. Monitoring tools also want fields about
/// things that do not exist here, such as forks: these say 0. Fields that would have to be invented are left out.</summary>
internal static class InfoReport
{
    private static readonly InfoSection[] BeforeFeatures =
    [
        Section("Server", static (to, node) => NodeInfo.Server(to, node, node.IsClusterMode)),
        Section("Clients", NodeInfo.Clients),
        Section("Memory", NodeInfo.Memory),
        Section("Persistence", NodeInfo.Persistence),
        Section("Stats", NodeInfo.Stats),
        Section("Replication", ReplicationInfo.Write),
        new("CPU", static (to, _) => NodeInfo.Processor(to)),
        Section("Raft", RaftInfo.Write),
    ];

    private static readonly InfoSection[] AfterFeatures =
    [
        new("Modules", static (to, _) => ModuleCommands.WriteInfo(to)),
        new("Commandstats", static (to, _) => CallsInfo.Calls(to), IsDefault: false),
        new("Errorstats", CallsInfo.Errors),
        new("Latencystats", CallsInfo.Latencies, IsDefault: false),
        Section("Events", EventsInfo.Write) with { IsDefault = false },
    ];

    /// <summary>They replace the sections of their names. All members and shards pass for one plain master there.</summary>
    /// <remarks>A feature's section replaces these in turn. So a cluster that follows a Redis says <c>slave</c> here too, and shows its link.</remarks>
    private static readonly InfoSection[] AtBalancerPort =
    [
        Section("Server", static (to, node) => NodeInfo.Server(to, node, showsCluster: false)),
        Section("Replication", ReplicationInfo.WriteAsOnlyMaster),
    ];

    /// <summary>The sections asked for by name in any case, each once and in the fixed order; none asked for or <c>default</c> = those of every
    /// day, <c>all</c> and <c>everything</c> = all. Unknown names are ignored.</summary>
    /// <param name="otherLoads">Null: the load by user is that of this node.</param>
    public static string Write(IFeatureHost node, ReadOnlySpan<string> wanted, bool isBalancerPort = false, MemberLoads? otherLoads = null)
    {
        var ofPort = isBalancerPort ? AtBalancerPort : [];
        var elsewhere = isBalancerPort && node.IsClusterMode ? node.Stats.Front.KeysElsewhere : null;

        // Client libraries send a plain INFO at each connect, and do not read the counts. A caller who names the section gets exact ones.
        var isExact = IsWanted("Keyspace", isInDefault: false, wanted);
        var cluster = Section("Cluster", (to, control) => NodeInfo.Cluster(to, control, showsCluster: control.IsClusterMode && !isBalancerPort));
        var keyspace = Section("Keyspace", (to, control) => NodeInfo.Keyspace(to, control, isExact, elsewhere));
        var ofOthers = elsewhere is null ? [] : node.Stats.Front.NamespacesElsewhere;
        InfoSection[] namespaces = node.Stats.Settings.HasNamespaces ? [Section("Namespaces", (to, control) => NamespaceReport.WriteInfo(to, control, ofOthers))] : [];
        var users = Section(UserReport.Section, (to, control) => UserReport.WriteInfo(to, control, otherLoads)) with { IsDefault = false };
        var ofFeatures = node.State.Features.SelectMany(static feature => feature.InfoSections);
        return Write(node, [.. BeforeFeatures, .. ofPort, .. ofFeatures, .. AfterFeatures, users, cluster, .. namespaces, keyspace], wanted);
    }

    /// <summary>The same, out of these sections.</summary>
    public static string Write(IFeatureHost node, InfoSection[] all, ReadOnlySpan<string> wanted)
    {
        var text = new StringBuilder();
        foreach (var section in all.GroupBy(static section => section.Name, static (_, same) => same.Last(), StringComparer.Ordinal))
        {
            if (IsWanted(section.Name, section.IsDefault, wanted))
            {
                WriteSection(section, Begin(text, section.Name), node);
            }
        }

        return text.ToString();
    }

    /// <summary>The names behind the command's own.</summary>
    public static string[] WantedSections(CommandArgs args)
    {
        var wanted = new string[args.Count - 1];
        for (var i = 0; i < wanted.Length; i++)
        {
            wanted[i] = Encoding.UTF8.GetString(args[i + 1]);
        }

        return wanted;
    }

    public static InfoFields Begin(StringBuilder text, string section)
    {
        text.Append(text.Length > 0 ? "\r\n" : "");
        text.Append(CultureInfo.InvariantCulture, $"# {section}\r\n");
        return new InfoFields(text);
    }

    public static bool IsWanted(string section, bool isInDefault, ReadOnlySpan<string> wanted)
    {
        if (wanted.Length == 0)
        {
            return isInDefault;
        }

        foreach (var name in wanted)
        {
            if (Is(name, section) || Is(name, "all") || Is(name, "everything")
                || (isInDefault && Is(name, "default")))
            {
                return true;
            }
        }

        return false;

        static bool Is(string name, string other) => string.Equals(name, other, StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>A section that meets damage ends there. The operator needs the other sections most at such a time.</summary>
    private static void WriteSection(InfoSection section, InfoFields to, IFeatureHost node)
    {
        try
        {
            section.Write(to, node);
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            to.Add($"{section.Name.ToLowerInvariant()}_incomplete", "the store is damaged");
        }
    }

    private static InfoSection Section(string name, Action<InfoFields, INodeControl> write) => new(name, (to, node) => write(to, (INodeControl)node));
}
