using KvNode.Archive;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>The node, for admin commands. Any thread.</summary>
/// <remarks>A part is null only in tests, unless its comment says otherwise.</remarks>
internal interface INodeControl : IFeatureHost
{
    NodeStatus Status { get; }

    /// <summary><see cref="Status"/> with the announced addresses. Each reply that tells a client where to connect takes them from here.</summary>
    NodeStatus StatusForClients => Addresses?.ForClients(Status) ?? Status;

    ILogger Logger { get; }

    /// <summary>The handler of fatal errors.</summary>
    Action<Exception> Fail { get; }

    RaftEngine? Engine { get; }

    MemberAddresses? Addresses { get; }

    MemberProbes? Probes { get; }

    ClusterEvents? Events { get; }

    StoreHealth? Health { get; }

    ScrubPasses? Passes { get; }

    /// <summary>Null: the node has no certificate.</summary>
    TlsMaterial? Tls { get; }

    /// <summary>Null while the node repairs its store.</summary>
    IOwnSettings? OwnSettings { get; }

    /// <summary>Null unless the node stands in for <c>redis-server</c>, and has its state.</summary>
    IRdbExport? Export => null;

    /// <summary>Null without <c>--backup-to</c>.</summary>
    IArchiveReport? Archive { get; }

    /// <summary>False: clients' commands wait, because the node does not have its cluster's state.</summary>
    bool AdmitsClients { get; }

    /// <summary>The reason for which it admits none, if <see cref="Status"/> does not show that.</summary>
    string? AdmissionProblem { get; }

    /// <summary>Empty: this node has no <c>--availability-zone</c>.</summary>
    string Zone => Addresses?.OwnZone ?? "";

    /// <summary>The member's <c>--replica-priority</c>; 0 if it has no vote.</summary>
    int PriorityOf(RaftMember member) => member.Voter ? Addresses?.PriorityOf(member.Id, Status) ?? (int)Limits.ReplicaPriority.Default : 0;

    string? IFeatureHost.AnnouncedBy(ulong member) => Addresses?.AnnouncedBy(member, Status);

    int IFeatureHost.Level => Status.Level;

    ulong IFeatureHost.ClusterId => Status.ClusterId;

    IEnumerable<(ulong Id, string Address)> IFeatureHost.Members => Status.Members.Select(static member => (member.Id, member.Address));

    IEnumerable<ulong> IFeatureHost.OtherMembers => Status.Members.Select(static member => member.Id).Except([Status.NodeId]);

    Task<byte[]?> IFeatureHost.AskMemberAsync(ulong member, byte[] question) => Engine!.AskHostAsync(member, question).AsTask();

    bool IFeatureHost.IsLeader => Status is { Role: RaftRole.Leader, IsBelowLevelMin: false };

    string? IFeatureHost.LeaderAddress => Status.LeaderAddress;

    string? IFeatureHost.LeaderForClients => StatusForClients.LeaderAddress;

    EngineMetrics Metrics { get; }

    /// <summary>Milliseconds since the node started.</summary>
    long UptimeMs { get; }

    /// <summary>A view without the keys that have expired by the cluster's time. It is for reports, which write no entry to move the state's
    /// clock: it can lack a key whose renewal is in flight.</summary>
    StoreReadView OpenPresentView();

    StoreStatus StoreStatus { get; }

    /// <summary>Below 0 once the node's certificate or a CA above it has expired; null without TLS.</summary>
    double? CertificateDaysLeft => (Tls?.Expiry.At - DateTime.UtcNow)?.TotalDays;

    /// <summary>0 without TLS.</summary>
    double CertificateLifetimeSeconds => Tls?.Expiry.Lifetime.TotalSeconds ?? 0;

    /// <summary>The TLS files fail the node's check. It uses the old ones, unless it has started with these.</summary>
    bool HasFailedRenewal => Tls is { HasFailedRenewal: true } or { IsRefused: true };

    ClientCounts ClientCounts { get; }

    /// <summary>Up to a second old.</summary>
    ClientMemory ClientMemory { get; }

    SharedInfo SharedInfo { get; }

    /// <summary>Clients in the order of their ids.</summary>
    /// <param name="ids">The caller needs only the clients with these ids, at this node or in the cluster. Null: all, which costs by their number.</param>
    IEnumerable<ClientInfo> ListClients(IEnumerable<long>? ids);

    /// <summary>Closes a connection.</summary>
    /// <returns>False when there is none of this number.</returns>
    bool Kill(long client);

    /// <summary>The news for SENTINEL's clients.</summary>
    SentinelNews Sentinel { get; }

    /// <summary>The clients that see the others' commands.</summary>
    Monitors Monitors { get; }

    ClientPause Pause { get; }

    /// <summary>Null: the node has no engine, so each pause is its own.</summary>
    ClusterPause? ClusterPause => null;

    /// <summary>Null without <c>--cluster-mode</c>. The fronts set it, because they start after the commands.</summary>
    IShardCalls? ShardCalls { get; set; }

    /// <summary>Null: the node enforces none.</summary>
    Execution.SizeLimits? SizeLimits => null;

    /// <inheritdoc cref="Execution.SizeLimits.RoomBytes"/>
    long RoomBytes => long.MaxValue;

    /// <inheritdoc cref="Execution.SizeLimit.UnevictableBytes"/>
    long UnevictableBytes => 0;

    /// <summary>The full path of <c>--config</c>; empty for none.</summary>
    string ConfigFile => "";

    /// <summary><c>--enable-debug-command</c>.</summary>
    bool IsDebugAllowed { get; }

    /// <summary>The size of the live data, which <c>maxmemory</c> limits.</summary>
    long DatasetBytes { get; }

    /// <summary>Writes a backup. When the newest backup on disk already holds exactly the applied state, it succeeds with that one's id and
    /// writes nothing: asking twice must not push an older backup out.</summary>
    ValueTask<AdminOutcome> SnapshotAsync();

    /// <summary>The bytes of a <c>state.bin</c> of the present state. Reading may block, and fails when the backup would fill the disk.</summary>
    Stream OpenBackup();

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

    async ValueTask IFeatureHost.TakeLeadershipAsync(RespWriter reply) =>
        MemberCommands.Answer(reply, IsLeader ? new AdminOutcome(true, "") : await TransferLeadershipAsync(MemberCommands.IdOf(Status.NodeId)));

    /// <summary>Stops the node cleanly, as SIGTERM does. Returns at once.</summary>
    void RequestShutdown();
}

/// <summary>The contexts stand below Raft, so they name only a part of the node. Admin commands see all of it.</summary>
internal static class NodeControlAccess
{
    extension(LocalContext cx)
    {
        public INodeControl Control => (INodeControl)cx.Node;
    }

    extension(AsyncContext cx)
    {
        public INodeControl Control => (INodeControl)cx.Node;
    }
}
