using KvNode.Archive;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;
using KvNode.Server.Admin;
using KvNode.Storage;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvNode.Server.Tests;

/// <summary>Byte strings in byte order.</summary>
internal sealed class ByteOrder : IComparer<byte[]>
{
    public static ByteOrder Instance { get; } = new();

    public int Compare(byte[]? x, byte[]? y) => x.AsSpan().SequenceCompareTo(y);
}

/// <summary>A connection that remembers what was asked of it.</summary>
internal sealed class FakeClient : IClientControl, ISubscriber, ITrackingOutput
{
    public FakeClient() => Subscriptions = new Subscriptions(new Channels(), this);

    public Subscriptions Subscriptions { get; }

    public bool IsSubscriber => Subscriptions.Total > 0;

    public void Push(ReadOnlySpan<Delivery> deliveries) => throw new NotSupportedException("nothing is published here");

    public TrackingClient Tracking => Info.Tracking ??= new TrackingClient(new KeyTracking(), this);

    public int Protocol => Info.Protocol;

    public void Push(ReadOnlySpan<byte> message) => throw new NotSupportedException("no key changes here");

    public void Dismiss(string reason) => Closed = true;

    public ClientInfo Info { get; init; } = new()
    {
        Id = 7,
        RemoteAddress = "127.0.0.1:50001",
        LocalAddress = "127.0.0.1:4920",
        FileDescriptor = 12,
        ConnectedAtMs = Environment.TickCount64,
        LastActiveMs = Environment.TickCount64,
    };

    public bool Closed { get; private set; }

    public void SetProtocol(int version) => Info.Protocol = version;

    public void SelectDatabase(int database) => Info.Database = database;

    public bool ReadOnly { get; private set; }

    public void SetReadOnly(bool readOnly) => ReadOnly = readOnly;

    public ValueTask<byte[]?> WriteAsNodeAsync(IReadOnlyList<byte[][]> commands) => throw new NotSupportedException("there is no log here");

    public void CloseAfterReply() => Closed = true;

    public void Monitor() => Info.IsMonitor = true;

    public void HandOver(Func<IHandedConnection, Task> serve) => throw new NotSupportedException();

    public void EndMonitor() => Info.IsMonitor = false;

    public ReplyMode Replies { get; private set; }

    public void SetReplies(ReplyMode mode) => Replies = mode;

    public void EndTurn()
    {
    }

    public Caller User { get; } = new User(KvNode.Commands.Users.User.DefaultName, UserRights.OfDefault());

    public bool IsLoggedIn => true;

    public LoginOutcome LogIn(ReadOnlySpan<byte> name, ReadOnlySpan<byte> password) => name.SequenceEqual("default"u8) ? LoginOutcome.Accepted : LoginOutcome.WrongPassword;

    public void NoteFailedLogin(ReadOnlySpan<byte> command, ReadOnlySpan<byte> name)
    {
    }

    public void Logout()
    {
    }

    public void DiscardTransaction()
    {
    }

    public void Unwatch()
    {
    }
}

/// <summary>A node with settable facts.</summary>
internal sealed class FakeNode : INodeControl
{
    public IShardCalls? ShardCalls { get; set; }

    public static NodeStatus OfLeader { get; } = new()
    {
        NodeId = 1,
        Role = RaftRole.Leader,
        Term = 3,
        LeaderAddress = "127.0.0.1:4920",
        LeaderId = 1,
        ClusterId = 0xC1,
        CommitIndex = 120,
        AppliedIndex = 118,
        DurableIndex = 121,
        LastLog = new EntryId(3, 122),
        FirstLogIndex = 10,
        LastSnapshot = new EntryId(2, 90),
        Members = [new RaftMember(1, "127.0.0.1:4920", Voter: true, RaftRole.Leader)],
        LogBytes = 67_108_864,
        WriteRefusal = null,
    };

    public NodeStatus Status { get; set; } = OfLeader;

    public EngineMetrics Metrics { get; set; } = new(122, 40, 30, 3_000, 900, 5_000_000);

    public long UptimeMs { get; set; } = 90_061_000;

    public TestKeyspace Keyspace { get; } = new();

    /// <summary>The node's store, if it is not that of <see cref="Keyspace"/>.</summary>
    public Store? Store { get; init; }

    public StoreStatus StoreStatus { get; set; } = new()
    {
        AppliedIndex = 118,
        AppliedTerm = 3,
        DurableIndex = 100,
        BufferBytes = 4_096,
        BufferKeys = 5,
        FileBytes = 1_048_576,
        LiveBytes = 1_000_000,
        Compaction = new CompactionStatus(),
        MapBytes = 1L << 40,
        Flushes = 6,
        ExpiredKeys = 8,
        FlushMicroseconds = 7_000,
        LastFlushUnixMs = 1_700_000_000_123,
        FlushError = null,
        Readers = 2,
    };

    public ServerStats Stats { get; init; } = new();

    public List<ClientInfo> ClientList { get; } = [];

    public Channels Channels { get; init; } = new();

    public SentinelNews Sentinel => field ??= new(static (_, _) => { }) { Listed = State.Feature<SentinelNames>() };

    public ReplicaList Replicas { get; } = new();

    public Monitors Monitors { get; } = new();

    public ClientPause Pause { get; } = new();

    public List<long> Killed { get; } = [];

    public bool Kill(long client)
    {
        Killed.Add(client);
        return true;
    }

    public bool IsFull => false;

    public Execution.SizeLimits? SizeLimits { get; set; }

    public long RoomBytes => SizeLimits?.RoomBytes ?? long.MaxValue;

    public bool IsDebugAllowed { get; set; }

    public long DatasetBytes => 12_345;

    public ClusterState State { get; init; } = new(CommandTable.Default);

    Store IFeatureHost.Store => Store ?? Keyspace.Store;

    public int ValueBytesMax => (int)CommandLimits.ValueBytes.Default;

    public long TimeMs => 0;

    public ClientCounts ClientCounts => new() { Connected = ClientList.Count };

    public ClientMemory ClientMemory => ClientMemory.Of(ClientList);

    public SharedInfo SharedInfo { get; } = new();

    public IEnumerable<ClientInfo> ListClients(IEnumerable<long>? ids) => ClientList;

    public List<KeyValuePair<string, string>> SettingList { get; } =
    [
        new("maxclients", "10000"),
        new("durability", "high"),
    ];

    public IReadOnlyList<KeyValuePair<string, string>> Settings => SettingList;

    public bool IsClusterMode { get; set; }

    public AdminOutcome SnapshotOutcome { get; set; } = new(true, "3-118-1");

    public AdminOutcome ShrinkOutcome { get; set; } = new(true, "");

    public int SnapshotsMade { get; private set; }

    public IReadOnlyList<SnapshotInfo> Snapshots { get; set; } = [];

    /// <summary>What was asked of the cluster, in words.</summary>
    public List<string> Asked { get; } = [];

    public AdminOutcome ClusterOutcome { get; set; } = new(true, "done");

    public ValueTask<AdminOutcome> ChangeMembershipAsync(MembershipChange change)
    {
        Asked.Add($"{change.Kind} {change.NodeId} {change.Address}");
        return new(ClusterOutcome);
    }

    public AdminOutcome StartCompaction()
    {
        Asked.Add("compact");
        return ClusterOutcome;
    }

    public AdminOutcome CancelCompaction()
    {
        Asked.Add("cancel the compaction");
        return ClusterOutcome;
    }

    public ValueTask<AdminOutcome> ReplaceMemberAsync(string member, string address)
    {
        Asked.Add($"Replace {member} {address}");
        return new(ClusterOutcome);
    }

    public ValueTask<AdminOutcome> TransferLeadershipAsync(string? target)
    {
        Asked.Add($"Transfer {target ?? "any"}");
        return new(ClusterOutcome);
    }

    public bool ShutdownRequested { get; private set; }

    public StoreReadView OpenView() => (Store ?? Keyspace.Store).OpenView();

    public ILogger Logger => NullLogger.Instance;

    public Action<Exception> Fail => static _ => throw new NotSupportedException();

    public RaftEngine? Engine => null;

    public MemberAddresses? Addresses => null;

    public MemberProbes? Probes => null;

    public ClusterEvents? Events => null;

    public StoreHealth? Health => null;

    public ScrubPasses? Passes => null;

    public TlsMaterial? Tls => null;

    public IOwnSettings? OwnSettings => null;

    public IArchiveReport? Archive => null;

    public bool AdmitsClients => true;

    public string? AdmissionProblem => null;

    public T? Part<T>()
        where T : class => null;

    public ValueTask<bool> ReadBarrierAsync() => new(true);

    public string? ProposalReply { get; init; }

    public Task<byte[]> ProposeAsync(ReadOnlySpan<byte> write, bool isLong = false, Action<ReadOnlySpan<byte>>? takePart = null) =>
        Task.FromResult(Wire.Bytes(ProposalReply ?? throw new NotSupportedException()));

    public Task<byte[]> ProposeAsync(List<(int Database, byte[] Raw)> writes) => throw new NotSupportedException();

    public StoreReadView OpenPresentView() => OpenView();

    public async ValueTask<AdminOutcome> SnapshotAsync()
    {
        await Task.Yield();
        SnapshotsMade++;
        return SnapshotOutcome;
    }

    public Stream OpenBackup() => Stream.Null;

    public ValueTask<AdminOutcome> ShrinkLogAsync() => new(ShrinkOutcome);

    public void RequestShutdown() => ShutdownRequested = true;
}
