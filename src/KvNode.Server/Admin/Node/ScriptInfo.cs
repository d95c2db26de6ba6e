using System.Globalization;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>INFO in a script. All nodes must give the same answer, so it has only the fields that follow from the replicated state.</summary>
internal static class ScriptInfo
{
    private static readonly (string Name, Action<InfoFields, KeyspaceView> Write)[] Sections =
    [
        ("Server", static (to, _) => to.Add("redis_version", ProductVersion.Redis)),
        ("Memory", static (to, view) =>
        {
            var settings = ClusterSettings.In(view);
            to.AddBytes("maxmemory", settings.MaxMemoryBytes);
            to.Add("maxmemory_policy", settings.EvictionPolicy);
        }),
        ("Persistence", static (to, _) => to.AddConstants("loading:0 aof_enabled:1")),

        // Scripts ask for it to learn whether they may write.
        ("Replication", static (to, _) => to.Add("role", "master")),
        ("Keyspace", Keyspace),
    ];

    /// <inheritdoc cref="InfoReport.Write"/>
    public static string Write(KeyspaceView view, ReadOnlySpan<string> wanted)
    {
        var text = new StringBuilder();
        foreach (var (name, write) in Sections)
        {
            if (InfoReport.IsWanted(name, isInDefault: true, wanted))
            {
                write(InfoReport.Begin(text, name), view);
            }
        }

        return text.ToString();
    }

    private static void Keyspace(InfoFields to, KeyspaceView view)
    {
        using var selected = new SelectedDatabase(view, 0);
        for (var database = 0; database < StoreLimits.Databases; database++)
        {
            view.Database = database;
            if (view.Counts is { Keys: > 0 } counts)
            {
                to.Add($"db{database}", string.Create(CultureInfo.InvariantCulture, $"keys={counts.Keys},expires={counts.Expiring - view.TimedCounts.Expiring},avg_ttl=0"));
            }
        }
    }
}
