using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>A plain Redis can be a replica of any node.</summary>
internal sealed class ReplicasFeature : IFeature
{
    private ReplicaHeartbeat _heartbeat = null!;

    public static CommandSpec[] Commands => ReplicaCommands.Table;

    public static CommandSpec[] NodeCommands => ReplicaLogCommands.Table;

    public ReplicaStream Stream { get; } = new();

    /// <summary>Set before the node takes clients.</summary>
    public ReplicaFeeds Feeds { get; private set; } = null!;

    public void Attach(ClusterState state) => Stream.Attach(state);

    public void Load(KeyspaceView view) => Stream.Load(view);

    public void StepClock(WriteView view) => Stream.StepClock(view);

    public void BeginCluster(WriteView view, NewCluster cluster)
    {
        // The replication id follows from the cluster's id, so replicas need a full sync after a recovery too.
        if (cluster.IsRestored && Stream.TryEnd())
        {
            cluster.SwitchedOff?.Invoke("the stream for plain Redis replicas; each gets a full sync when it connects");
        }
    }

    public void Open(string dataDirectory) => ReplicaTail.Load(dataDirectory, Stream);

    public void Start(IFeatureHost host, TimeProvider time)
    {
        _heartbeat = new ReplicaHeartbeat(host, Stream);
        Feeds = new ReplicaFeeds(host, _heartbeat, Stream);
        TakeSettings(host);
    }

    public void Poll(IFeatureHost host)
    {
        TakeSettings(host);
        Stream.IsOnlyTapped = !Stream.Taps.IsEmpty && !Feeds.HaveServed && !host.OtherMembers.Any();
        _heartbeat.Poll();
    }

    public void Close(string dataDirectory) => ReplicaTail.Save(dataDirectory, Stream);

    private void TakeSettings(IFeatureHost host) => Stream.BacklogBytesMax = CommandLimits.OwnBacklogBytes(ClusterSettings.Of(host.Store).ReplicaBacklogBytes);
}

internal static class ReplicasFeatureAccess
{
    extension(ClusterState state)
    {
        public ReplicaStream Replicas => state.Feature<ReplicasFeature>().Stream;
    }
}
