using System.Globalization;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>INFO in a script. All nodes must give the same answer, so it has only the fields that follow from the replicated state.</summary>
internal static class ScriptInfo
{
    private static readonly (string Name, Action<InfoFields, KeyspaceView, Version> Write)[] Sections =
    [
        ("Server", static (to, _, version) => to.Add("redis_version", version.ToString())),
        ("Memory", static (to, view, _) =>
        {
            var settings = ClusterSettings.In(view);
            to.AddBytes("maxmemory", settings.MaxMemoryBytes);
            to.Add("maxmemory_policy", settings.Policy.Name);
        }),
        ("Persistence", static (to, _, _) => to.AddConstants("loading:0 aof_enabled:1")),

        // Scripts ask for it to learn whether they may write.
        ("Replication", static (to, _, _) => to.Add("role", "master")),
        ("Keyspace", static (to, view, _) => Keyspace(to, view)),
    ];

    public static void Write(CommandArgs args, KeyspaceView view, RespWriter reply)
    {
        var wanted = InfoReport.WantedSections(args);
        var text = new StringBuilder();
        foreach (var (name, write) in Sections)
        {
            if (InfoReport.IsWanted(name, isInDefault: true, wanted))
            {
                write(InfoReport.Begin(text, name), view, reply.FollowsRedis70 ? RedisVersion.OfFirstLevel : ClusterSettings.ReportedVersionIn(view));
            }
        }

        reply.VerbatimText(Encoding.UTF8.GetBytes(text.ToString()));
    }

    private static void Keyspace(InfoFields to, KeyspaceView view)
    {
        using var selected = new SelectedDatabase(view, 0);
        foreach (var database in view.ListDatabases())
        {
            view.Database = database;
            if (view.Counts is { Keys: > 0 } counts)
            {
                to.Add($"db{database}", string.Create(CultureInfo.InvariantCulture, $"keys={counts.Keys},expires={counts.Expiring - view.TimedCounts.Expiring},avg_ttl=0"));
            }
        }
    }
}
