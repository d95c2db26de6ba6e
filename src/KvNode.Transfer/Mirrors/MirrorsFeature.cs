using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Transfer.Mirrors;

/// <summary>The cluster shares the keys with a prefix with another site. The leader has the links.</summary>
internal sealed class MirrorsFeature : IFeature, ITies
{
    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(100);

    private LeaderJobs<Mirror, MirrorLink>? _links;

    public static CommandSpec[] Commands => MirrorCommands.Table;

    public static CommandSpec[] NodeCommands => [.. MirrorLogCommands.Table, .. RedisMirrorCommands.Table];

    public MirrorChangeTracker Tracker { get; } = new();

    public MirrorCalls Calls { get; } = new();

    public SetAsideKeys SetAside { get; } = new();

    public IKeyIndex KeyIndex => Tracker;

    public InfoSection[] InfoSections { get; } = [new("Mirrors", WriteInfo)];

    public RecordRewrite BackupRewrite => Mirror.BackupRewrite;

    public void Load(KeyspaceView view) => Tracker.Load(view);

    public void BeginTerm(WriteView view) => Tracker.BeginTerm(view);

    public void BeginCluster(WriteView view, NewCluster cluster)
    {
        if (!cluster.IsRestored)
        {
            return;
        }

        foreach (var mirror in Mirror.All(view))
        {
            mirror.Remove(view);
            cluster.SwitchedOff?.Invoke($"the mirror of the prefix {KeyText.Show(mirror.Prefix)}"
                + (mirror.IsCaller ? "" : "; to resume, remove it at the other site and add it again"));
        }

        Tracker.Load(view);
    }

    public void Start(IFeatureHost host, TimeProvider time) =>
        _links = new(host, time, PollPeriod, () => Wanted(host), mirror => MirrorLink.Start(host, mirror), Tracker.InUse);

    public void Poll(IFeatureHost host) => SetAside.Log(host.Logger);

    public (string Name, string Reason)? ObjectToSettings(KeyspaceView view, ClusterSettings before, ClusterSettings after)
    {
        var mirrors = after.OtherEvicts || after.HasNamespaces ? Mirror.All(view) : [];
        if (mirrors.Find(one => one.Direction != MirrorDirection.In && !before.MayEvictUnder(one.Prefix) && after.MayEvictUnder(one.Prefix)) is not { } mirror)
        {
            return null;
        }

        return (NamespaceSet.FindChanged(before, after)?.SettingName ?? (before.Policy.Evicts ? "maxmemory" : "maxmemory-policy"),
            $"eviction would also delete the keys at the other site of {MirrorCalls.TieName(mirror.Prefix)}. "
            + "If both sites are caches, run RAFT MIRROR REMOVE and set the policy at both, and then add the mirror again");
    }

    public void Stop() => _links?.Stop();

    public IEnumerable<Tie> TiesOf(IFeatureHost host, ICopyCheck check) => Wanted(host).Values.Select(mirror =>
        new Tie(MirrorCalls.TieName(mirror.Prefix), mirror.IsRedis ? null : cancellation => MirrorCalls.WatchAsync(host, mirror, cancellation)));

    /// <summary>The state of a mirror's link.</summary>
    /// <returns>Null: another node has it, or the other site calls.</returns>
    public MirrorProgress? Find(ReadOnlySpan<byte> prefix) => _links?.Find(Convert.ToHexString(prefix))?.Progress;

    public void WriteMetrics(MetricsText text, IFeatureHost host)
    {
        var mirrors = MirrorReport.All(host);
        Write("up", "gauge", "1 while this node is connected with the other site.", static mirror => mirror.Progress is { IsConnected: true } ? 1 : 0);
        Write("place", "gauge", "Changes made here since the mirror began.", static mirror => mirror.Offset);
        Write("behind_keys", "gauge", "Changes that the other site does not have yet.", static mirror => mirror.KeysBehind);
        Write("behind_seconds", "gauge", "Age of the oldest of them.", static mirror => mirror.SecondsBehind);
        Write("sent_keys_total", "counter", "Changes that the other site has taken.", static mirror => mirror.KeysSent);
        Write("received_keys_total", "counter", "Changes taken from the other site.", static mirror => mirror.Mirror.Here.Keys);
        Write("retries_total", "counter", "Messages that were sent again.", static mirror => mirror.Progress?.Retries ?? 0);
        Write("conflicts_total", "counter", "Keys that both sites had changed, and of which one value stayed.", static mirror => mirror.Conflicts);
        Write("set_aside_total", "counter", "Changes that one of the sites could not store.", static mirror => mirror.SetAside);

        text.Begin("kvnode_mirror_has_problem", "gauge", "1 while this node's link to the other site fails or is refused.");
        mirrors.ForEach(mirror => text.Add(MetricsText.Label("prefix", mirror.PrefixText), mirror.Progress is { Problem.Length: > 0 } ? 1 : 0));
        text.Begin("kvnode_mirror_last_set_aside_timestamp_seconds", "gauge", "When this node last set a change aside, with its key.");
        foreach (var mirror in mirrors)
        {
            if (SetAside.LastOf(mirror.Mirror.Prefix) is { } last)
            {
                text.Add($"{MetricsText.Label("prefix", mirror.PrefixText)},{MetricsText.Label("key", MetricsText.Show(last.Key))}", last.WallMs / 1000.0);
            }
        }

        void Write(string name, string type, string meaning, Func<MirrorReport, double> figure)
        {
            if (mirrors.Count > 0)
            {
                text.Begin("kvnode_mirror_" + name, type, meaning);
            }

            foreach (var mirror in mirrors)
            {
                text.Add($"{MetricsText.Label("prefix", mirror.PrefixText)},{MetricsText.Label("site", mirror.Mirror.OtherSite)}", figure(mirror));
            }
        }
    }

    /// <summary>One line for each mirror.</summary>
    private static void WriteInfo(InfoFields to, IFeatureHost node)
    {
        var reports = MirrorReport.All(node);
        to.Add("mirrors", reports.Count);
        for (var i = 0; i < reports.Count; i++)
        {
            // The rest is text of any length.
            var fields = reports[i].Fields.Where(static field => field.Name is not ("url" or "last_conflict" or "problem"));
            to.Add($"mirror{i}", $"prefix={reports[i].PrefixText},{string.Join(',', fields.Select(static field => $"{field.Name}={InfoFields.InList(field.Value)}"))}");
        }
    }

    private static Dictionary<string, Mirror> Wanted(IFeatureHost host)
    {
        using var view = host.OpenView();
        return Mirror.All(view).Where(static mirror => mirror.IsCaller).ToDictionary(static mirror => Convert.ToHexString(mirror.Prefix), StringComparer.Ordinal);
    }
}

internal static class MirrorsFeatureAccess
{
    extension(ClusterState state)
    {
        public MirrorChangeTracker Mirrors => state.Feature<MirrorsFeature>().Tracker;
    }

    extension(IFeatureHost host)
    {
        /// <summary>The name of this cluster among the sites.</summary>
        public string Site => $"{host.ClusterId:x16}";
    }
}
