using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Scripting;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Transport;
using KvNode.Server.Admin;
using KvNode.Server.Backups;
using KvNode.Server.Configuration;
using KvNode.Server.Execution;
using KvNode.Server.Health;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.RedisFiles;
using KvNode.Server.Sessions;
using KvNode.Shards.Members;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>The composition root: creates the parts that every node has and connects them, so that no part needs to know how another one is made.
/// <see cref="Node"/> starts and stops them. The parts that need the cluster's state belong to <see cref="ServingNode"/>.</summary>
internal sealed class NodeParts
{
    private readonly ClientPause _pause = new();
    private readonly TaskCompletionSource _stranded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ClusterEvents _events = new();
    private readonly Action _requestStop;
    private readonly SnapshotFolder _snapshots;
    private readonly MemberCondition _condition;

    /// <param name="opened">Has the locks of the directories, and gets the store. The caller must close these if this throws.</param>
    public NodeParts(NodeStart start, RepairContext repair, Func<StoreOptions, Store> openStore, Stack<IDisposable?> opened)
    {
        var (options, log) = (start.Options, start.Owner.Log);
        Options = options;
        Logger = log;
        Security = start.Security;
        Volume = start.Volume;
        Repair = repair;
        Locks = [.. opened.OfType<DirectoryLock>()];
        _requestStop = start.Owner.RequestStop;
        Certificates = Security.Tls is { } tls ? new CertificateWatch(tls, options, log) : null;
        Clients = new ClientList(Stats, TimeSpan.FromSeconds(options.IdleSeconds)) { HeldBytesMax = options.AllClientsBytes };
        Files = new FileWatch(options.DataDirectory, start.Owner.Fatal, log);
        Store = OpenStore(openStore, opened);
        Replies = NewChunkedReplies();
        Executor = NewExecutor();
        Features = new NodeFeatures(Executor.State);
        Machine = LoadMachine();
        Users = new UserWatch(Executor.State.Users, Clients, start.Users, Store, log);
        _snapshots = new SnapshotFolder(options, Store.Reserve, log);
        _condition = new MemberCondition(() => SlotTable.Of(Store) is not null, "the cluster is a shard", NodeSettings.ShardRefusal(options));
        Engine = NewEngine(start.Users);
        News = new LeaderNews(options, Engine, Executor.Channels, Executor.State.Feature<SentinelNames>(), log);
        Probes = new MemberProbes(Engine, [options.DataDirectory, options.LogDirectory]) { LastBackupMs = _snapshots.FindNewestUnixMs };
        var asideFolders = AsideFolder.List(options.DataDirectory, options.LogDirectory);
        Repair.Health.LastLogCutMs = asideFolders.Where(static folder => folder.HasOnlyLog).Select(static folder => folder.UnixMs).DefaultIfEmpty().Max();
        EventWatch = new EventWatch(Engine, _events, Repair.Health, asideFolders);
        LossWatch = new LossWatch(_events, member => Probes.Of(member) is { } probe ? probe.RoundTrip is not null : null);
        ShardWatch = new ShardWatch(_events);
        EventExchange = new EventExchange(Engine, _events);
        Replication = new ReplicationWatch(Engine, Executor.State, () => Control?.Replicas, text => Log.SettingWarning(log, text));
        ApplyGuards(options.ReplicaGuards);
        Gate = new StartupGate(TimeSpan.FromMilliseconds(options.LeaderWaitMs));
        Listeners = new Listeners(options, Clients, log);
        ConnectChannels();
        ConnectEngine();
    }

    public ServerStats Stats { get; } = new();

    public NodeOptions Options { get; }

    public LogFilter Logger { get; }

    public TransportSecurity Security { get; }

    public RedisVolume Volume { get; }

    public RepairContext Repair { get; }

    public CertificateWatch? Certificates { get; }

    public ClientList Clients { get; }

    public FileWatch Files { get; }

    public Store Store { get; }

    public ChunkedReplies Replies { get; }

    public Executor Executor { get; }

    public NodeFeatures Features { get; }

    public KvStateMachine Machine { get; }

    public UserWatch Users { get; }

    public RaftEngine Engine { get; }

    public LeaderNews News { get; }

    public MemberProbes Probes { get; }

    public EventWatch EventWatch { get; }

    public LossWatch LossWatch { get; }

    public ShardWatch ShardWatch { get; }

    public EventExchange EventExchange { get; }

    public ReplicationWatch Replication { get; }

    public StartupGate Gate { get; }

    public Listeners Listeners { get; }

    /// <summary>The locks that the store does not hold itself.</summary>
    public DirectoryLock[] Locks { get; }

    /// <summary>Null until the node has replayed its log.</summary>
    public NodeControl? Control { get; private set; }

    public TaskCompletionSource Listening { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>New members wait for this. None enters unless an <see cref="Admission"/> has set it.</summary>
    public Func<Task> WhenOpenToMembers { get; set; } = static () => new TaskCompletionSource().Task;

    /// <summary>A part completes it when another node must take this one's place. The result is the reason for the log.</summary>
    public TaskCompletionSource<string> Restart { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes at <see cref="Strand"/>.</summary>
    public Task Stranded => _stranded.Task;

    public long MemoryBoundBytes => Options.Memory.BoundBytes(Store.WriteBufferBytes);

    /// <summary>A guest cannot tell its part of the heap, so it counts its queues as full. The flush thread may ask while the store opens.</summary>
    private long GuestBytes => Options.Memory.BoundBytes(writeBufferBytes: 0) + (Store?.Status.BufferBytes ?? 0);

    /// <summary>The node has other members. During the replay only its noted position shows that.</summary>
    private bool HasOthers => Engine.Status.Members is [_, ..] members ? members.Count > 1 : Repair.Position.Read() is not null;

    /// <summary>Restarts a node that can be of use only as a new one. If its gate is still closed, it never opens. Any thread.</summary>
    public void Strand()
    {
        Gate.Abandon();
        _ = _stranded.TrySetResult();
        _ = Restart.TrySetResult("to start again as a new node");
    }

    public void ApplyGuards(ReplicaGuards guards)
    {
        Replication.Guards = guards;
        Machine.ReplicasMin = guards.NeededReplicas;
    }

    /// <summary>Creates the <see cref="Control"/>, and all else that sessions need. Call it once, after the replay.</summary>
    public SessionServices CreateServices(IOwnSettings? settings, IRejoin? rejoin)
    {
        var clientsMax = OpenFiles.ClientsAllowed(Options.MaxClients, OpenFiles.Max(), Options.Threads);
        if (clientsMax < Options.MaxClients)
        {
            Log.ClientsLowered(Logger, clientsMax, Options.MaxClients, OpenFiles.Max());
        }

        Stats.Memory = (Options.Memory.Limit.Bytes, Options.Memory.Limit.Source, MemoryBoundBytes);
        var proposer = NewProposer();
        Control = NewControl(proposer, settings, rejoin);
        return NewServices(proposer, Control, clientsMax);
    }

    /// <summary>Call it once, after <see cref="CreateServices"/>.</summary>
    /// <returns>Null: the node has not taken the place of a Redis.</returns>
    public RdbExport? CreateExport()
    {
        if (Options.Export is not { } lines)
        {
            return null;
        }

        var export = new RdbExport(Control!, lines, new ExportFiles(Options.DataDirectory, Options.RedisFiles, _snapshots.RoomIn, Logger));
        Control!.Export = export;
        return export;
    }

    private Store OpenStore(Func<StoreOptions, Store> open, Stack<IDisposable?> opened)
    {
        var options = PartOptions.OfStore(Options, Fail) with
        {
            AvailableMemory = () => Options.Memory.Limit.ReadAvailable(ownBytes: Options.IsGuest ? GuestBytes : null),
            EnsureLogDurable = index => Engine.EnsureLogDurable(index),
        };
        var store = open(options);
        opened.Push(store);

        // The features would fail at the records of a newer level, before the engine could name the cause.
        _ = ClusterRestore.LevelIn(store.DurablePosition.EngineState.Span, ClusterLevel.OfThisProgram);
        store.Compactor.Changed = new CompactionLog(Logger).Note;
        return store;

        void Fail(Exception e)
        {
            // The users are read from the store before there is an engine.
            Engine?.Fail(e);
            Files.Fail(e);
        }
    }

    private ChunkedReplies NewChunkedReplies() =>
        new(Store, () => Store.WriteBufferBytes * Limits.StreamKeptBuffersMax, Stats, Logger, TimeProvider.System, Options.Memory.StreamsMax);

    private Executor NewExecutor()
    {
        var executor = new Executor(CommandTable.Default, Stats, () => Engine.TimeMs);
        executor.State.OwnMemory = new MemoryBound(Options.Memory.WriteMiB);
        if (Options.IsClusterMode)
        {
            executor.Origins.Kept = new KeptReplies(Options.Memory.KeptBytes, TimeProvider.System);
            executor.Origins.Messages = new KeptMessages(Options.Memory.KeptBytes, TimeProvider.System);
            executor.Channels.Kept = executor.Origins.Messages;
        }

        ScriptLog.Connect(executor.State.Scripts, Logger);
        return executor;
    }

    private KvStateMachine LoadMachine()
    {
        Features.Configure(Options, Store, Logger);
        var isMember = File.Exists(Path.Combine(Options.DataDirectory, DataFiles.Position));
        var omissions = new OmissionFile(Options.DataDirectory, isMember ? new OperatorCommands(Options.DataDirectory, Options.LogDirectory).SetAside() : null);
        var onlyMember = new OnlyMember(() => HasOthers) { FallbackIndex = Repair.Fallback.Index };
        var machine = new KvStateMachine(Store, Executor) { SkippedEntry = Options.SkippedEntry, OnlyMember = onlyMember, Omissions = omissions };
        var refused = new RefusedWrites(omissions, machine, () => Control is null ? null : Engine.OpenLog().BeforeFirst.Index, Logger);
        Executor.WriteRefused = refused.OnRefused;
        Executor.WritesPostponed = refused.OnPostponed;
        Executor.State.MassDeleted = (client, what) => Log.MassDeleted(Logger, ByteText.Decode(client.User), client.RemoteAddress, what, machine.PresentIndex);
        Executor.State.PolicyRuleSkipped = NewPolicyRuleLog();
        machine.LoadState();
        return machine;
    }

    private Action<byte[]> NewPolicyRuleLog()
    {
        var lines = new LogRateLimiter(Limits.FindingLogInterval, TimeProvider.System);
        return key =>
        {
            if (lines.TryLog(out var suppressed))
            {
                Log.PolicyRuleSkipped(Logger, PrintableText.Of(Encoding.UTF8.GetString(key.AsSpan(0, Math.Min(key.Length, Limits.LoggedKeyBytesMax)))), suppressed);
            }
        };
    }

    private RaftEngine NewEngine(FirstUsers users)
    {
        var options = PartOptions.OfRaft(Options) with
        {
            Condition = _condition,
            Access = new PeerAccess(Executor.State.Users, users, Executor.State.Features.OfType<IOtherShards>().Single(), Store),
            WhenOpenToMembers = () => WhenOpenToMembers(),
            FoundingObjection = async () => users.Objection ?? Options.Objection ?? await Features.ObjectToBootstrapAsync(),
            Restart = reason => Restart.TrySetResult(reason),
            WhenListening = () => Listening.Task,
            IsInOtherZone = member => News.Addresses.IsInOtherZone(member),
            ReleasedIndex = Features.ReleasedIndex,
        };
        return new RaftEngine(options, _snapshots, Security, PeerLog.To(Logger), Files.Fail);
    }

    private void ConnectChannels()
    {
        var channels = Executor.Channels;
        channels.Tracking.Find = Clients.Find;
        channels.Tracking.Begun = Machine.WatchExpiry;
        channels.Skipped = reason => Clients.EndSubscribers(reason);
        var others = new OtherNodes(channels, Engine) { Connected = News.Addresses.Ask };
        channels.Others = others;
        Engine.NotesReader = others;
    }

    private void ConnectEngine()
    {
        Engine.Noted += (isWarning, text) => Log.Membership(Logger, isWarning ? LogLevel.Warning : LogLevel.Information, text);
        Engine.LeaderChanged += News.OnLeaderChanged;
        Engine.LeaderChanged += EventWatch.OnLeaderChanged;
        Store.Compactor.Changed += EventWatch.OnCompactionChanged;
        Stats.HasReadsToReport = () => ReadReports.SendSoon(Engine, Stats);
        Engine.Stranded += () =>
        {
            if (!Engine.Status.IsRemoved || Options.ForgetsRemoval)
            {
                Strand();
            }
        };
    }

    private Proposer NewProposer()
    {
        var failures = new FailureReplies(CommandTable.Default, moved: Options.Follower == FollowerReply.Moved)
        {
            ForClients = News.Addresses.ForClients,
            IsClusterMode = Options.IsClusterMode,
        };
        return new Proposer(Engine, failures)
        {
            ReplyBytesMax = Math.Max(Options.OutputBufferBytes, Options.Memory.BufferBytesMax),
            ReplyDisk = new ReplyDisk(Options.DataDirectory, () => Store.Reserve.KeptFreeBytesIn(Options.DataDirectory), Options.OutputBufferBytes),
            Latency = new BatchLatency(CommandTable.Default, Stats),
            Credit = Executor.Credit,
        };
    }

    private NodeControl NewControl(Proposer proposer, IOwnSettings? settings, IRejoin? rejoin) =>
        new(Engine, Store, Executor, proposer, Clients, _snapshots, NodeSettings.Of(Options), Options.IsClusterMode, _requestStop)
        {
            Sentinel = News.Sentinel,
            BackupSource = () => NodeControl.LeaseSnapshot(Machine, Options.DataDirectory),
            IsDebugAllowed = Options.IsDebugAllowed,
            ConfigFile = Options.ConfigFile,
            SizeLimits = new SizeLimits(new EvictionParts(Store, Engine, proposer, Stats, Executor.State, IsPaused: () => _pause.Holds(writes: true)), Executor.Credit),
            Pause = _pause,
            ClusterPause = new ClusterPause(Engine, _pause, () => new WriteDrain(Clients, proposer, Engine).IsOver, TimeSpan.FromMilliseconds(Options.LeaderWaitMs)),
            ValueBytesMax = Options.MaxValueBytes,
            Logger = Logger,
            Fail = Files.Fail,
            Addresses = News.Addresses,
            Probes = Probes,
            Events = _events,
            Health = Repair.Health,
            Passes = Repair.Passes,
            Gate = Gate,
            Tls = Security.Tls,
            OwnSettings = settings,
            Rejoin = rejoin,
            Condition = _condition,
        };

    private SessionServices NewServices(Proposer proposer, NodeControl control, int clientsMax)
    {
        var limits = new RespLimits { ValueBytesMax = Options.MaxValueBytes, CommandBytesMax = Options.QueryBufferBytes };
        var settings = new SessionSettings(
            Options.OutputBufferBytes, Options.Consistency, clientsMax, TimeSpan.FromSeconds(Options.KeepAliveSeconds), Options.Security.IsProtected, Options.HangsUp)
        {
            Loops = Options.Threads,
            LogsInByCertificate = Options.Security.LogsInByCertificate,
            PortsOfOneAddress = Options.PortsOfOneAddress(),
            HandOverWait = TimeSpan.FromMilliseconds(Options.LeaderWaitMs),
        };
        return new SessionServices(CommandTable.Default, Store, Engine, proposer, Executor, control, Stats, limits, settings, Replies)
        {
            ReplyRoom = new ReplyRoom(Options.AllClientsBytes / 2, Limits.ReplyRoomPatience),
            Startup = Gate,
            Replication = Replication,
            ClientIds = ClientIds.Draw(Engine.Status.NodeId),
        };
    }
}
