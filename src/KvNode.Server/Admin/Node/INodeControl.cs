using KvNode.Raft;
using KvNode.Raft.Snapshots;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>The node, for admin commands. Any thread.</summary>
internal interface INodeControl
{
    NodeStatus Status { get; }

    EngineMetrics Metrics { get; }

    /// <summary>Milliseconds since the node started.</summary>
    long UptimeMs { get; }

    /// <summary>A fresh picture of the keyspace as this node has applied it. Dispose it.</summary>
    StoreReadView OpenView();

    /// <summary>The same without the keys that have expired by the cluster's time. It is for reports, which write no entry to move the state's
    /// clock: it can lack a key whose renewal is in flight.</summary>
    StoreReadView OpenPresentView();

    StoreStatus StoreStatus { get; }

    ServerStats Stats { get; }

    IReadOnlyCollection<ClientInfo> Clients { get; }

    /// <summary>All users of the cluster.</summary>
    UserDirectory Users { get; }

    /// <summary>The channels of this node's subscribers.</summary>
    Channels Channels { get; }

    /// <summary>Closes a connection.</summary>
    /// <returns>False when there is none of this number.</returns>
    bool Kill(long client);

    /// <summary>The news for SENTINEL's clients.</summary>
    SentinelNews Sentinel { get; }

    /// <summary>The clients that see the others' commands.</summary>
    Monitors Monitors { get; }

    ClientPause Pause { get; }

    /// <summary>The keys that this node moves to other servers.</summary>
    SlotMoves Moves { get; }

    /// <summary>Name and value of every setting CONFIG GET knows, in Redis's spelling where Redis has it. <c>save</c> (empty: no periodic
    /// snapshots) and <c>appendonly</c> (yes: there is always a log) are among them, because redis-cli and redis-benchmark ask for them; INFO
    /// takes <c>port</c> and <c>maxclients</c> from here.</summary>
    IReadOnlyList<KeyValuePair<string, string>> Settings { get; }

    /// <summary><c>--enable-debug-command</c>.</summary>
    bool IsDebugAllowed { get; }

    /// <summary>The Redis that the cluster follows.</summary>
    SourceState Source { get; }

    /// <summary>The stream of writes for plain Redis replicas.</summary>
    ReplicaStream Replicas { get; }

    ReplicaFeeds? Feeds { get; }

    /// <summary>The connections with other clusters that share keys.</summary>
    IMirrorLinks Mirrors { get; }

    /// <summary>The store has outgrown <c>maxmemory</c>: writes that need space are refused.</summary>
    bool IsFull { get; }

    /// <summary>Disk that the keys and values take, without the free pages between them.</summary>
    long DatasetBytes { get; }

    /// <summary>Clients see a Redis Cluster: CLUSTER answers, and there is database 0 only.</summary>
    bool IsClusterMode { get; }

    /// <summary>Writes a backup. When the newest backup on disk already holds exactly the applied state, it succeeds with that one's id and
    /// writes nothing: asking twice must not push an older backup out.</summary>
    ValueTask<AdminOutcome> SnapshotAsync();

    ValueTask<AdminOutcome> ShrinkLogAsync();

    /// <summary>Begins to rewrite this node's store, and returns at once. <see cref="StoreStatus"/> tells how it goes.</summary>
    AdminOutcome StartCompaction();

    AdminOutcome CancelCompaction();

    /// <summary>The backups on this node's disk, newest first.</summary>
    IReadOnlyList<SnapshotInfo> Snapshots { get; }

    /// <inheritdoc cref="IConsensusEngine.ChangeMembershipAsync"/>
    ValueTask<AdminOutcome> ChangeMembershipAsync(MembershipChange change);

    /// <inheritdoc cref="IConsensusEngine.ReplaceMemberAsync"/>
    ValueTask<AdminOutcome> ReplaceMemberAsync(string member, string address);

    /// <inheritdoc cref="IConsensusEngine.TransferLeadershipAsync"/>
    ValueTask<AdminOutcome> TransferLeadershipAsync(string? target);

    /// <summary>Stops the node cleanly, as SIGTERM does. Returns at once.</summary>
    void RequestShutdown();
}
