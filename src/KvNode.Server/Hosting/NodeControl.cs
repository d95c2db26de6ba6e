using System.Diagnostics;
using KvNode.Raft;
using KvNode.Raft.Snapshots;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>The node as admin commands see it: engine, store, clients and settings behind one small port.</summary>
internal sealed class NodeControl(
    IConsensusEngine engine,
    Store store,
    ClientList clients,
    Channels channels,
    UserDirectory users,
    ServerStats stats,
    SnapshotFolder snapshots,
    IReadOnlyList<KeyValuePair<string, string>> settings,
    bool isClusterMode,
    Action shutdown) : INodeControl
{
    private readonly long _startedAt = Stopwatch.GetTimestamp();

    public NodeStatus Status => engine.Status;

    public EngineMetrics Metrics => engine.Metrics;

    public long UptimeMs => (long)Stopwatch.GetElapsedTime(_startedAt).TotalMilliseconds;

    public StoreStatus StoreStatus => store.Status;

    public ServerStats Stats => stats;

    public IReadOnlyCollection<ClientInfo> Clients => clients.Infos;

    public bool Kill(long client) => clients.Kill(client);

    public Monitors Monitors { get; } = new();

    public ClientPause Pause { get; } = new();

    public SlotMoves Moves { get; } = new();

    public Channels Channels => channels;

    public UserDirectory Users => users;

    public IReadOnlyList<KeyValuePair<string, string>> Settings => settings;

    public bool IsClusterMode => isClusterMode;

    public SentinelNews Sentinel { get; init; } = new(static (_, _) => { });

    public bool IsDebugAllowed { get; init; }

    public SizeLimit? SizeLimit { get; init; }

    public SourceState Source { get; init; } = new();

    public ReplicaStream Replicas { get; init; } = new();

    public ReplicaFeeds? Feeds { get; init; }

    public IMirrorLinks Mirrors { get; init; } = NoMirrorLinks.Instance;

    public bool IsFull => SizeLimit is { IsFull: true };

    public long DatasetBytes => store.LiveBytes + store.Status.BufferBytes;

    public StoreReadView OpenView() => store.OpenView();

    public StoreReadView OpenPresentView()
    {
        var view = store.OpenView();
        view.HideExpired(engine.TimeMs);
        return view;
    }

    public ValueTask<AdminOutcome> SnapshotAsync() => engine.SnapshotNowAsync();

    public ValueTask<AdminOutcome> ShrinkLogAsync() => engine.ShrinkLogAsync();

    public AdminOutcome StartCompaction() => OutcomeOf(store.Compactor.Start());

    public AdminOutcome CancelCompaction() => OutcomeOf(store.Compactor.Cancel("a client sent RAFT COMPACT CANCEL"));

    public IReadOnlyList<SnapshotInfo> Snapshots => snapshots.List();

    public ValueTask<AdminOutcome> ChangeMembershipAsync(MembershipChange change) => engine.ChangeMembershipAsync(change);

    public ValueTask<AdminOutcome> ReplaceMemberAsync(string member, string address) =>
        engine.ReplaceMemberAsync(member, address);

    public ValueTask<AdminOutcome> TransferLeadershipAsync(string? target) => engine.TransferLeadershipAsync(target);

    public void RequestShutdown() => shutdown();

    private static AdminOutcome OutcomeOf(string? refusal) => new(refusal is null, refusal ?? "");
}
