using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>The cluster is a replica of another Redis. The leader has the link.</summary>
internal sealed class ReplicaOfFeature : IFeature, ITies
{
    private const string JobName = "source";
    private const string TieName = "the source of REPLICAOF";
    private const int SentinelPauseMilliseconds = 600_000;
    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(250);

    private LeaderJobs<SourceOrder, SourceLink>? _links;
    private string _directory = "";
    private long _sentinelQuietUntilMs;

    // The source to which this node had a link last.
    private volatile string? _followed;

    public static CommandSpec[] Commands => [.. ReplicaOfCommands.Table, .. SourceCommands.Table];

    public static CommandSpec[] NodeCommands => SourceCommands.OfNodes;

    public SourceState State { get; } = new();

    /// <summary>This node has still to end, replace or start its link.</summary>
    public bool IsLinkPending => _links?.Pending().Count > 0;

    public InfoSection[] InfoSections => State.Current is { } source ? [new("Replication", (to, host) => WriteInfo(to, host, source))] : [];

    public void Attach(ClusterState state) => State.Attach(state);

    public void Load(KeyspaceView view) => State.Load(view);

    public void Undo(WriteView view) => State.Load(view);

    /// <summary>The source's deadlines are in wall time, and each stored one has moved against it. A full sync brings them again.</summary>
    public void StepClock(WriteView view)
    {
        if (State.Current is { Phase: not SourcePhase.Connect } source)
        {
            // The link's batches on their way watch the record's revision, and must fail.
            view.RaiseRevision(view.Revision + 1);
            view.ClearAside();
            State.Change(view, new Source(source.Host, source.Port) { Copies = source.Copies }.Text);
        }
    }

    public void BeginCluster(WriteView view, NewCluster cluster)
    {
        // A full sync would replace the restored keys.
        if (cluster.IsRestored && State.Current is { } source)
        {
            view.ClearAside();
            State.Change(view, default);
            cluster.SwitchedOff?.Invoke($"REPLICAOF {source.Host} {source.Port}");
        }
    }

    public void Open(string dataDirectory) => _directory = dataDirectory;

    public void Start(IFeatureHost host, TimeProvider time) => _links = new(
        host, time, PollPeriod, () => Wanted(host), order =>
        {
            _followed = order.Address;
            return new SourceLink(host, time, order, _directory);
        }, State.InUse);

    public void Poll(IFeatureHost host)
    {
        if (_followed is { } left && State.Current is null)
        {
            _followed = null;
            TransferLog.SourceLeft(host.Logger, left);
        }

        // A Sentinel repeats its order every ten seconds.
        if (State.RefusedSentinel is { } sentinel && Environment.TickCount64 >= _sentinelQuietUntilMs)
        {
            _sentinelQuietUntilMs = Environment.TickCount64 + SentinelPauseMilliseconds;
            TransferLog.SentinelRefused(host.Logger, sentinel);
        }

        State.RefusedSentinel = null;
    }

    public void Stop() => _links?.Stop();

    /// <summary>A copy's acknowledgements would count for WAIT and <c>min-replicas-to-write</c> at the source.</summary>
    public IEnumerable<Tie> TiesOf(IFeatureHost host, ICopyCheck check) => State.Current is null ? [] : [new Tie(TieName)];

    private static Dictionary<string, SourceOrder> Wanted(IFeatureHost host) =>
        host.State.CopyCheck?.HoldOn(TieName) is null && SourceLink.OrderOf(host) is { } order
            ? new(StringComparer.Ordinal) { [JobName] = order }
            : [with(StringComparer.Ordinal)];

    private static void WriteInfo(InfoFields to, IFeatureHost host, Source source)
    {
        var progress = host.State.Source.Progress;
        var leader = host.IsLeader ? null : host.LeaderForClients ?? "not known";

        // Only the leader has the connection. The others know that all keys are there.
        var isUp = source.Phase == SourcePhase.Follow && (leader is not null || progress.IsConnected);
        var problem = leader is null ? host.State.CopyCheck?.HoldOn(TieName) ?? progress.Problem : "";
        var stop = FullSyncLimit.StopOf(source);
        if (stop?.BytesMax == host.Stats.Settings.MaxMemoryBytes)
        {
            problem = FullSyncLimit.Describe(stop);
        }

        to.Add("role", "slave");
        to.Add("master_host", source.Host);
        to.Add("master_port", source.Port);
        to.Add("master_link_status", isUp ? "up" : "down");
        to.Add("master_sync_in_progress", source is { Phase: SourcePhase.Copy, Id: not FullSyncLoader.StoppedId } && stop is null ? 1 : 0);
        if (progress.Copy is { } copy)
        {
            to.Add("master_sync_total_bytes", copy.BytesInAll);
            to.Add("master_sync_read_bytes", copy.Bytes);
            to.Add("master_sync_left_bytes", Math.Max(0, copy.BytesInAll - copy.Bytes));
            to.Add("master_sync_keys", copy.Keys);
        }

        if (progress.Skipped > 0)
        {
            to.Add("master_skipped", progress.Skipped);
        }

        if (problem.Length > 0)
        {
            to.Add("master_link_problem", problem);
        }
        else if (!isUp && leader is not null)
        {
            // It shows how far the full sync is, and what is in its way.
            to.Add("master_link_leader", leader);
        }

        if (leader is null && progress.SettingsProblem.Length > 0)
        {
            to.Add("master_settings_problem", progress.SettingsProblem);
        }

        to.Add("slave_read_repl_offset", source.Offset);
        to.Add("slave_repl_offset", source.Offset);

        // The source's Sentinels neither promote this node nor send readers to it.
        to.Add("slave_priority", 0);
        to.Add("replica_announced", 0);
        to.Add("slave_read_only", 1);
        to.Add("connected_slaves", 0);
        to.Add("master_failover_state", "no-failover");
        to.Add("master_replid", stop is null ? source.Id : Source.NoId);
        to.Add("master_repl_offset", source.Offset);
        to.Add("master_replid2", new string('0', 40));
        to.Add("repl_backlog_size", CommandLimits.OwnBacklogBytes(host.Stats.Settings.ReplicaBacklogBytes));
        to.AddConstants("second_repl_offset:-1 repl_backlog_active:0 repl_backlog_first_byte_offset:0 repl_backlog_histlen:0");
    }
}

internal static class ReplicaOfFeatureAccess
{
    extension(ClusterState state)
    {
        public SourceState Source => state.Feature<ReplicaOfFeature>().State;
    }
}
