using System.Diagnostics;
using KvNode.Archive;
using KvNode.Archive.Writing;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.PubSub;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Rdb;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;
using KvNode.Server.Admin;
using KvNode.Server.Backups;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Shards.Leaders;
using KvNode.Shards.Members;
using KvNode.Shards.Overview;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>The node as commands and features see it: engine, store, clients and settings behind one small port.</summary>
internal sealed class NodeControl(
    RaftEngine engine,
    Store store,
    Executor executor,
    Proposer proposer,
    ClientList clients,
    SnapshotFolder snapshots,
    IReadOnlyList<KeyValuePair<string, string>> settings,
    bool isClusterMode,
    Action shutdown) : INodeControl, IMeasuredNode
{
    private readonly long _startedAt = Stopwatch.GetTimestamp();

    public required Func<Stream> BackupSource { get; init; }

    public required ILogger Logger { get; init; }

    public required Action<Exception> Fail { get; init; }

    public required MemberAddresses? Addresses { get; init; }

    public required MemberProbes? Probes { get; init; }

    public required ClusterEvents? Events { get; init; }

    public required StoreHealth? Health { get; init; }

    public required ScrubPasses? Passes { get; init; }

    public required StartupGate Gate { get; init; }

    public required TlsMaterial? Tls { get; init; }

    public required IOwnSettings? OwnSettings { get; init; }

    public required IRejoin? Rejoin { get; init; }

    public required MemberCondition? Condition { get; init; }

    public IRdbExport? Export { get; set; }

    public RdbFormat? ReplacedFormat => Export?.Format;

    public RaftEngine Engine => engine;

    public IArchiveReport? Archive => State.Feature<ArchiveFeature>().Archiver;

    public bool AdmitsClients => Gate.IsOpen;

    public string? AdmissionProblem => Gate.Problem;

    public NodeStatus Status => engine.Status;

    public EngineMetrics Metrics => engine.Metrics;

    public long UptimeMs => (long)Stopwatch.GetElapsedTime(_startedAt).TotalMilliseconds;

    public StoreStatus StoreStatus => store.Status;

    public ServerStats Stats => executor.Stats;

    public ClientCounts ClientCounts => clients.Counts;

    public ClientMemory ClientMemory => clients.Memory;

    public SharedInfo SharedInfo { get; } = new();

    public IEnumerable<ClientInfo> ListClients(IEnumerable<long>? ids) => ids is null ? clients.Infos : clients.InfosOf(ids);

    public bool Kill(long client) => clients.Kill(client);

    public Monitors Monitors { get; } = new();

    public ClientPause Pause { get; init; } = new();

    public ClusterPause? ClusterPause { get; init; }

    public IShardCalls? ShardCalls { get; set; }

    public ReplicaList Replicas { get; } = new();

    public Channels Channels => executor.Channels;

    public ClusterState State => executor.State;

    public Store Store => store;

    public long TimeMs => engine.TimeMs;

    public IReadOnlyList<KeyValuePair<string, string>> Settings { get; set; } = settings;

    public bool IsClusterMode => isClusterMode;

    public SentinelNews Sentinel { get; init; } = new(static (_, _) => { });

    public bool IsDebugAllowed { get; init; }

    public string ConfigFile { get; init; } = "";

    public SizeLimits? SizeLimits { get; init; }

    public int ValueBytesMax { get; set; } = (int)CommandLimits.ValueBytes.Default;

    public bool IsFull => SizeLimits is { AreSet: true, Present.Other.IsFull: true };

    public long RoomBytes => SizeLimits?.RoomBytes ?? long.MaxValue;

    public long UnevictableBytes => SizeLimits?.Present.Other.UnevictableBytes ?? 0;

    public bool IsFullUnder(byte[] prefix) => SizeLimits?.IsFullUnder(prefix) == true;

    public long DatasetBytes => store.Size.IsCounted ? store.Size.Bytes : store.LiveBytes;

    /// <summary>Transfer and Shards cannot name <see cref="INodeControl"/>, so they find these by their types.</summary>
    private object?[] ForOtherProjects => field ??= [Logger, Fail, Tls, Rejoin, Condition, engine, engine.Acceptor, State.Feature<ArchiveFeature>().Shared];

    T? IFeatureHost.Part<T>()
        where T : class => ForOtherProjects.OfType<T>().FirstOrDefault();

    public async ValueTask<bool> ReadBarrierAsync() => (await engine.ReadBarrierAsync(ReadLevel.Linearizable)).Ok;

    public Task<byte[]> ProposeAsync(ReadOnlySpan<byte> write, bool isLong = false, Action<ReadOnlySpan<byte>>? takePart = null) =>
        OwnReply.ToAsync(proposer, write, isLong, takePart);

    public Task<byte[]> ProposeUrgentAsync(ReadOnlySpan<byte> write) => OwnReply.ToUrgentAsync(proposer, write);

    public Task<byte[]> ProposeAsync(List<(int Database, byte[] Raw)> writes) => OwnReply.ToAsync(proposer, writes);

    public int OutgoingBytesMax => proposer.ReplyBytesMax;

    public MemoryBound WriteMemory => new(engine.WriteMemory.MiB);

    public StoreReadView OpenPresentView()
    {
        var view = store.OpenView();
        view.HideExpired(engine.TimeMs);
        return view;
    }

    public ValueTask<AdminOutcome> SnapshotAsync() => engine.SnapshotNowAsync();

    public Stream OpenBackup() => BackupSource();

    /// <summary>The <see cref="BackupSource"/> of a running node: a client that hangs cannot fill its disk.</summary>
    public static Stream LeaseSnapshot(KvStateMachine machine, string dataDirectory) =>
        new SnapshotLease(machine.OpenBackup, DiskRoom.Of(dataDirectory), TimeProvider.System);

    public ValueTask<AdminOutcome> ShrinkLogAsync() => engine.ShrinkLogAsync();

    public AdminOutcome StartCompaction() => OutcomeOf(store.Compactor.Start());

    public AdminOutcome CancelCompaction() => OutcomeOf(store.Compactor.Cancel("a client sent RAFT COMPACT CANCEL"));

    public IReadOnlyList<SnapshotInfo> Snapshots => snapshots.List();

    public ValueTask<AdminOutcome> ChangeMembershipAsync(MembershipChange change) => engine.ChangeMembershipAsync(change);

    public ValueTask<AdminOutcome> ReplaceMemberAsync(string member, string address) =>
        engine.ReplaceMemberAsync(member, address);

    public async ValueTask<AdminOutcome> TransferLeadershipAsync(string? target)
    {
        var outcome = await engine.TransferLeadershipAsync(target);
        if (outcome.Ok)
        {
            await State.Feature<LeadersFeature>().KeepLeaderAsync(this);
        }

        return outcome;
    }

    public NodeFigures Measure() => NodeMeasures.Of(this);

    public void RequestShutdown() => shutdown();

    private static AdminOutcome OutcomeOf(string? refusal) => new(refusal is null, refusal ?? "");
}
