using System.Diagnostics;
using System.Runtime.ExceptionServices;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Scripting;
using KvNode.Commands.Settings;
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
using KvNode.Server.Execution;
using KvNode.Server.Health;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>The composition root: creates the parts of one node and connects them, so that no part needs to know how another one is made. The node
/// opens the store, replays the log and listens, and its stop takes all down in the opposite order. That order keeps the parts safe: the engine, for
/// example, applies entries until it stops, so the store closes after it.</summary>
/// <remarks>Decisions belong to the parts. <see cref="Admission"/> says when clients and members may enter, <see cref="Periodic"/> lists the jobs of
/// each second, and <see cref="MemberQuestions"/> the answers to other members.</remarks>
internal sealed class Node : IAsyncDisposable
{
    private readonly NodeScope _scope = NodeScope.Current;
    private readonly ServerStats _stats = new();
    private readonly ClusterEvents _events = new();
    private readonly NodeOptions _options;
    private readonly ILogger _log;
    private readonly TransportSecurity _security;
    private readonly CertificateWatch? _certificates;
    private readonly ClientList _clients;
    private readonly FileWatch _files;
    private readonly RedisVolume _volume;
    private readonly DirectoryLock? _logLock;
    private readonly StoreRepair _repair;

    // The store holds this lock, unless it is the new store of a repair.
    private readonly DirectoryLock? _dataLock;
    private readonly Store _store;
    private readonly ChunkedReplies _answers;
    private readonly Executor _executor;
    private readonly NodeFeatures _features;
    private readonly KvStateMachine _machine;
    private readonly SnapshotFolder _snapshots;
    private readonly MemberCondition _condition;
    private readonly RaftEngine _engine;
    private readonly LeaderNews _news;
    private readonly MemberProbes _probes;
    private readonly EventWatch _eventWatch;
    private readonly EventExchange _eventExchange;
    private readonly Admission _admission;
    private readonly Listeners _listeners;
    private readonly OwnSettings _settings;
    private readonly AutoCompaction _compaction;
    private readonly Scrub _scrub;
    private readonly Periodic _periodic;
    private readonly MemoryWatch _memory;
    private readonly CancellationTokenRegistration _failing;

    // Null until the node has replayed its log.
    private NodeControl? _control;
    private ExpiryAlarm? _alarm;

    /// <param name="opened">Gets the parts that the caller must close if this throws.</param>
    private Node(NodeOptions options, TransportSecurity security, FirstUsers firstUsers, RedisVolume volume, NodeOwner owner, Stack<IDisposable?> opened)
    {
        var log = owner.Log;
        _options = options;
        _log = log;
        _security = security;
        _volume = volume;
        _certificates = security.Tls is { } tls ? new CertificateWatch(tls, options, log) : null;
        _clients = new ClientList(_stats, TimeSpan.FromSeconds(options.IdleSeconds)) { HeldBytesMax = options.AllClientsBytes };
        _files = new FileWatch(options.DataDirectory, owner.Fatal, log);
        _logLock = LockLogDirectory(options, opened);
        _repair = new StoreRepair(options, log);
        _dataLock = _repair.IsRepairing ? DirectoryLock.Acquire(options.DataDirectory) : null;
        opened.Push(_dataLock);
        _store = OpenStore(opened);
        _answers = NewChunkedReplies();
        _executor = NewExecutor();
        _features = new NodeFeatures(_executor.State);
        _machine = LoadMachine();
        var users = new UserWatch(_executor.State.Users, _clients, firstUsers, _store, log);
        var settings = new SettingsWatch(options, _store, _executor.State, log);
        _snapshots = new SnapshotFolder(options, log);
        _condition = new MemberCondition(() => SlotTable.Of(_store) is not null, "the cluster is a shard", NodeSettings.ShardRefusal(options));
        _engine = NewEngine(firstUsers);
        _news = new LeaderNews(options, _engine, _executor.Channels, _executor.State.Feature<SentinelNames>(), log);
        _probes = new MemberProbes(_engine, [options.DataDirectory, options.LogDirectory]) { LastBackupMs = _snapshots.FindNewestUnixMs };
        _eventWatch = new EventWatch(_engine, _events, _repair.Health);
        _eventExchange = new EventExchange(_engine, _events);
        _admission = new Admission(options, _engine, _store, _features, users, settings, mayHaveRemotePeers: !security.LoopbackOnly, log);
        _listeners = new Listeners(options, _clients, log);
        _settings = new OwnSettings(options, owner.Changes, new OwnSettings.NodeParts(log, _listeners, _certificates, _machine, _news.Addresses, settings));
        _compaction = new AutoCompaction(_engine, _store, options.Pages.SlackPercent, log) { IsOn = options.CompactsByItself };
        _repair.Attach(_engine, _store, _machine, _executor.State.Users, _admission.Gate, _engine.Fail);
        _scrub = new Scrub(_engine, _store, _repair.Passes, _repair.Health, _repair, options.ScrubSharePercent, _engine.Fail, log);
        _periodic = new Periodic(
            options, _engine, _store, _executor, _clients, _answers, _files, _certificates, _features, _admission, _news, _probes, _compaction, _scrub, _repair,
            _eventWatch, _eventExchange, volume, log);
        ConnectChannels();
        ConnectEngine();
        _memory = new MemoryWatch(options.Memory, () => MemoryBoundBytes, _clients, () => _machine.PresentNeed, log);
        _failing = _scope.Failing.Register(() => _engine.Fail(_scope.Cause!));
    }

    /// <summary>Raised on the thread pool, in no fixed order.</summary>
    public event Action<LeaderChange> LeaderChanged
    {
        add => _engine.LeaderChanged += value;
        remove => _engine.LeaderChanged -= value;
    }

    /// <summary>Completes, with a reason for the log, when the node can be of use only as a new one, or a repair takes its next step. Its owner disposes it,
    /// calls <see cref="ForgetIfUnused"/> and starts another.</summary>
    public Task<string> Restart => field ??= Task.WhenAny(_repair.Restart, WhenStrandedAsync()).Unwrap();

    /// <summary>Completes when a guest has met a fatal error. Its owner then disposes it.</summary>
    public Task<Exception> Failed => _scope.Failed;

    /// <summary>The node has stopped, and no feature has work left on its log.</summary>
    public bool IsDrained { get; private set; }

    public INodeControl Control => _control!;

    /// <summary>A guest cannot tell its part of the heap, so it counts its queues as full. The flush thread may ask while the store opens.</summary>
    private long GuestBytes => _options.Memory.BoundBytes(writeBufferBytes: 0) + (_store?.Status.BufferBytes ?? 0);

    private long MemoryBoundBytes => _options.Memory.BoundBytes(_store.WriteBufferBytes);

    public static async Task<Node> StartAsync(NodeOptions options, NodeOwner owner)
    {
        var scope = NodeScope.Current;
        Invariant.Check(options.IsGuest == scope.IsGuest, "a guest runs in a scope of its own");
        scope.Halvings = options.Memory.Halvings;
        scope.GarbageBytesMax = options.Memory.GarbageBytesMax;
        scope.TextSpill = (options.DataDirectory, options.Memory.SpillFromBytes);
        try
        {
            return await PrepareAndStartAsync(options, owner);
        }
        catch when (scope.Cause is { } cause)
        {
            // Other exceptions only follow from this one.
            ExceptionDispatchInfo.Throw(cause);
            throw;
        }
    }

    private static async Task<Node> PrepareAndStartAsync(NodeOptions options, NodeOwner owner, ClusterSettings? keptSettings = null)
    {
        var log = owner.Log;

        // First: a file that is missing is a wrong setting, and nothing has been touched yet.
        var security = options.Security.Load();
        var users = FirstUsers.Read(options.Security);
        options = await Preflight.RunAsync(options, log);
        var volume = new RedisVolume(options, log) { KeptSettings = keptSettings };
        if (volume.Choose() is var (path, isAppendOnly))
        {
            if (users.Objection is { } objection)
            {
                throw new TextFileException(objection);
            }

            await volume.LoadAsync(path, isAppendOnly, security.Tls, owner.Stopping);
        }

        try
        {
            return await StartAsync(options, security, users, volume, owner);
        }
        catch (RedisFilesWaitException waiting)
        {
            NodeScope.Current.ThrowIfFailed();
            StateFiles.Delete(options);
            return await PrepareAndStartAsync(options with { NewNodeId = null }, owner, waiting.Settings);
        }
        catch (UnusedClusterException unused)
        {
            // Usual after an installation: the service ran before anybody could tell it which cluster to join.
            Log.UnusedClusterLeft(log, $"{unused.ClusterId:x16}");
        }
        catch (NodeRemovedException) when (options.ForgetsRemoval)
        {
            Log.Rejoining(log);
        }

        NodeScope.Current.ThrowIfFailed();
        StateFiles.Delete(options);
        return await StartAsync(options with { NewNodeId = null }, options.Security.Load(), users, volume, owner);
    }

    private static async Task<Node> StartAsync(NodeOptions options, TransportSecurity security, FirstUsers users, RedisVolume volume, NodeOwner owner)
    {
        Node node = null!;
        await NodeWork.BlockAsync(() => node = Open(options, security, users, volume, owner));
        try
        {
            await using var loading = new ReplayListener(options, security.Tls, node._engine, owner.Log);
            await node.RecoverAsync(loading);
            var noteStart = await volume.ReviewAsync(node._store, node._engine, hasState: !node._repair.IsRepairing);
            await node.ListenAsync(loading, owner.RequestStop);
            noteStart();
            node._scope.ThrowIfFailed();
            return node;
        }
        catch
        {
            await node.DisposeAsync();
            throw;
        }
    }

    private static Node Open(NodeOptions options, TransportSecurity security, FirstUsers users, RedisVolume volume, NodeOwner owner)
    {
        var opened = new Stack<IDisposable?>([security.Tls]);
        try
        {
            return new Node(options, security, users, volume, owner, opened);
        }
        catch when (options.IsGuest)
        {
            foreach (var part in opened)
            {
                part?.Dispose();
            }

            throw;
        }
    }

    private static DirectoryLock? LockLogDirectory(NodeOptions options, Stack<IDisposable?> opened)
    {
        var held = NodeOptions.IsSameDirectory(options.LogDirectory, options.DataDirectory) ? null : DirectoryLock.Acquire(options.LogDirectory);
        opened.Push(held);
        return held;
    }

    private Store OpenStore(Stack<IDisposable?> opened)
    {
        var options = PartOptions.OfStore(_options, Fail) with
        {
            AvailableMemory = () => _options.Memory.Limit.ReadAvailable(ownBytes: _options.IsGuest ? GuestBytes : null),
            EnsureLogDurable = index => _engine.EnsureLogDurable(index),
        };
        var store = Store.Open(_repair.StoreDirectory, _repair.Watch(options));
        opened.Push(store);

        // The features would fail at the records of a newer level, before the engine could name the cause.
        _ = ClusterRestore.LevelIn(store.DurablePosition.EngineState.Span, ClusterLevel.OfThisProgram);
        store.Compactor.Changed = new CompactionLog(_log).Note;
        return store;

        void Fail(Exception e)
        {
            // The users are read from the store before there is an engine.
            _engine?.Fail(e);
            _files.Fail(e);
        }
    }

    private ChunkedReplies NewChunkedReplies() =>
        new(_store, () => _store.WriteBufferBytes * Limits.StreamKeptBuffersMax, _stats, _log, TimeProvider.System, _options.Memory.StreamsMax);

    private Executor NewExecutor()
    {
        var executor = new Executor(CommandTable.Default, _stats, () => _engine.TimeMs);
        executor.State.OwnMemory = new MemoryBound(_options.Memory.WriteMiB);
        ScriptLog.Connect(executor.State.Scripts, _log);
        return executor;
    }

    private KvStateMachine LoadMachine()
    {
        _features.Configure(_options, _store, _log);
        var omissions = new OmissionFile(_options.DataDirectory);
        var machine = new KvStateMachine(_store, _executor) { SkippedEntry = _options.SkippedEntry, OnlyMember = new OnlyMember(() => _repair.HasOthers), Omissions = omissions };
        var refused = new RefusedWrites(omissions, machine, () => _control is null ? null : _engine.OpenLog().BeforeFirst.Index, _log);
        _executor.WriteRefused = refused.OnRefused;
        _executor.WritesPostponed = refused.OnPostponed;
        _executor.State.MassDeleted = (client, what) => Log.MassDeleted(_log, client.User, client.RemoteAddress, what, machine.PresentIndex);
        machine.LoadState();
        WithState(() => _features.Open(_options.DataDirectory));
        return machine;
    }

    private RaftEngine NewEngine(FirstUsers users)
    {
        var options = PartOptions.OfRaft(_options) with
        {
            Condition = _condition,
            WhenOpenToMembers = () => _admission.WhenOpenToMembersAsync(),
            FoundingObjection = async () => users.Objection ?? await _features.ObjectToBootstrapAsync(),
            WhenListening = () => _admission.Listening,
            IsInOtherZone = member => _news.Addresses.IsInOtherZone(member),
            ReleasedIndex = _features.ReleasedIndex,
        };
        return new RaftEngine(options, _snapshots, _security, PeerLog.To(_log), _files.Fail);
    }

    private void ConnectChannels()
    {
        var channels = _executor.Channels;
        channels.Tracking.Find = _clients.Find;
        channels.Tracking.Begun = _machine.WatchExpiry;
        channels.Skipped = reason => _clients.EndSubscribers(reason);
        var others = new OtherNodes(channels, _engine) { Connected = _news.Addresses.Ask };
        channels.Others = others;
        _engine.NotesReader = others;
    }

    private void ConnectEngine()
    {
        _engine.Noted += (isWarning, text) => Log.Membership(_log, isWarning ? LogLevel.Warning : LogLevel.Information, text);
        _engine.LeaderChanged += _news.OnLeaderChanged;
        _engine.LeaderChanged += _eventWatch.OnLeaderChanged;
        _store.Compactor.Changed += _eventWatch.OnCompactionChanged;
        _stats.HasReadsToReport = () => ReadReports.SendSoon(_engine, _stats);
        _machine.Questions = MemberQuestions.TableOf(
            _engine, _store, _executor, _news.Addresses, _probes, _admission.Startup, _compaction, _scrub, _repair, _eventExchange, () => _control);
    }

    /// <summary>Looks at once whether there are new certificates and secrets. Any thread.</summary>
    public void ReadSecurityFiles()
    {
        _certificates?.Poll(DateTimeOffset.UtcNow, _engine.Status, isAsked: true);
        _options.Security.RenewSecrets(_security.Secrets, _log);
        _features.ReadSecurityFiles();
    }

    /// <summary>After the node has stopped, because a leader may have sent it a write until then. The next start deletes a removed member.</summary>
    public void ForgetIfUnused()
    {
        if (_admission.Stranded.IsCompleted && !_scope.HasFailed && _engine.IsUnused)
        {
            StateFiles.Delete(_options);
        }
    }

    /// <summary>Takes the connections that the process's earlier node has left open.</summary>
    public void Succeed(Node? earlier) => earlier?._listeners.PassOn(_listeners, _admission.Startup.Opened);

    /// <summary>For a guest it throws nothing: an error of the stop completes <see cref="Failed"/>.</summary>
    public async ValueTask DisposeAsync()
    {
        var stopping = StopAsync();
        if (await Task.WhenAny(stopping, Failed) == stopping)
        {
            await stopping;
            return;
        }

        try
        {
            await stopping.WaitAsync(Limits.FailedStopTimeMax, CancellationToken.None);
        }
        catch (TimeoutException) when (_files.HasLoss)
        {
            await stopping;
        }
        catch (TimeoutException)
        {
            // A thread may hang in the broken disk. Its memory and the directory must stay until it returns.
            Log.StopIsLate(_log, _options.DataDirectory);
        }
    }

    private async Task StopAsync()
    {
        var clock = Stopwatch.StartNew();
        await NodeWork.BlockAsync(_files.BeginStop);
        _admission.Gate.Abandon();
        if (_scope.HasFailed)
        {
            _ = _listeners.StopAsync();
        }

        var steps = new StopSteps(_scope, _log);
        await StopJobsAsync(steps);
        await steps.RunAsync(() => _engine.HandOverAsync().AsTask());
        await steps.RunAsync(_listeners.StopAsync);
        var clients = clock.ElapsedMilliseconds;
        await steps.RunAsync(async () => IsDrained = await _features.DrainAsync());
        await steps.RunAsync(_engine);
        await _failing.DisposeAsync();
        var log = clock.ElapsedMilliseconds;
        await steps.RunBlockingAsync(() => UnlessFailed(() => _volume.NoteStop(_engine.Status)));
        await steps.RunBlockingAsync(() => UnlessFailed(_admission.OrderRejoinIfUnused), _machine.Dispose, _store.Dispose);
        await steps.RunBlockingAsync(LogEnd, () => UnlessFailed(() => _features.Close(_options.DataDirectory)));
        _dataLock?.Dispose();
        _logLock?.Dispose();
        _security.Tls?.Dispose();

        void LogEnd()
        {
            if (_store.AppliedIndex > _store.DurableIndex && !_scope.HasFailed)
            {
                Log.LeftUnflushed(_log, _store.AppliedIndex - _store.DurableIndex);
            }

            Log.Ended(_log, clients, log - clients, clock.ElapsedMilliseconds - log);
        }
    }

    private async Task StopJobsAsync(StopSteps steps)
    {
        await _admission.StopDiskCheckAsync(steps);
        await _periodic.DisposeAsync();
        await steps.RunAsync(_compaction.Rounds.StopAsync);
        await steps.RunAsync(_scrub.StopAsync);
        await steps.RunAsync(_repair.Rounds.StopAsync);
        _memory.Dispose();
        await _admission.StopWaitsAsync(steps);
        _alarm?.Dispose();
        await _features.StopAsync(steps);
    }

    private void UnlessFailed(Action write)
    {
        if (!_scope.HasFailed)
        {
            WithState(write);
        }
    }

    /// <summary>A node that repairs its store has an empty state. It must not draw conclusions from that, or write them into its files.</summary>
    private void WithState(Action step)
    {
        if (!_repair.IsRepairing)
        {
            step();
        }
    }

    private async Task<string> WhenStrandedAsync()
    {
        await _admission.Stranded;
        return "to start again as a new node";
    }

    private async Task RecoverAsync(ReplayListener loading)
    {
        var report = new RecoveryReport(_store, _log);
        WithState(() => SkippedEntryNote.Check(_options, report.DurableIndex, _log));
        WithState(_admission.Prepare);
        _store.BeginReplay();
        await loading.AnswerDuringAsync(_repair.StartEngineAsync(), report.DurableIndex);
        _store.EndReplay();

        // A node that can be a shard keeps its last space in a file, for a move of slots or for deletions (Shards/Moves/Room).
        _store.Reserve.Begin(_options.IsClusterMode ? 0 : _options.DiskReservePercent);
        DirectoryLock[] locks = [.. new[] { _store.DirectoryLock, _dataLock, _logLock }.OfType<DirectoryLock>()];
        _files.Begin(new FileWatch.Parts(_store, _engine, _machine, locks, () => NodeWork.Queue(static ports => _ = ports.StopAsync(), _listeners)));
        LogPlace.Note(_options.DataDirectory, _options.LogDirectory);
        if (!_options.HasTcp && _engine.Status.Members.Count > 1)
        {
            throw new TextFileException("port 0: this node is one of several members, and the others need its TCP port");
        }

        _machine.LastBeforeStart = _engine.Status.LastLog;
        _executor.Cursors.Node = _engine.Status.NodeId;
        Periodic.ApplySettings(_store, _executor);
        _machine.ScrubApplied = start => _scrub.Steps.Begin(start, isCompared: true);
        WithState(() => report.Write(_options, _engine, _stats, _machine.HasData));
    }

    private async Task ListenAsync(ReplayListener loading, Action requestStop)
    {
        var clientsMax = OpenFiles.ClientsAllowed(_options.MaxClients, OpenFiles.Max(), _options.Threads);
        if (clientsMax < _options.MaxClients)
        {
            Log.ClientsLowered(_log, clientsMax, _options.MaxClients, OpenFiles.Max());
        }

        _stats.Memory = (_options.Memory.Limit.Bytes, _options.Memory.Limit.Source, MemoryBoundBytes);
        var proposer = NewProposer();
        var sizeLimit = new SizeLimit(_store, _engine, proposer, _stats);
        _control = NewControl(proposer, sizeLimit, requestStop);
        _settings.Control = _control;
        var services = NewServices(proposer, _control, clientsMax);
        if (_repair.IsRepairing)
        {
            await TakePortsAsync();
            _admission.OnListeningWithoutState();
        }
        else
        {
            _alarm = new ExpiryAlarm(_store, _engine, proposer, _executor.Channels);
            await _admission.BeginAsync(proposer, _control);
            await TakePortsAsync();
            _admission.OnListening(_machine);
        }

        _probes.Poll(_engine.Status, _store.Status.FileBytes);
        _periodic.Start(_control);

        async Task TakePortsAsync()
        {
            await loading.DisposeAsync();
            await _listeners.StartAsync(services, _security.Tls, _engine.Acceptor);
        }
    }

    private Proposer NewProposer()
    {
        var failures = new FailureReplies(CommandTable.Default, moved: _options.Follower == FollowerReply.Moved)
        {
            ForClients = _news.Addresses.ForClients,
            IsClusterMode = _options.IsClusterMode,
        };
        return new Proposer(_engine, failures)
        {
            ReplyBytesMax = Math.Max(_options.OutputBufferBytes, _options.Memory.BufferBytesMax),
            Latency = new BatchLatency(CommandTable.Default, _stats),
            Credit = _executor.Credit,
        };
    }

    private NodeControl NewControl(Proposer proposer, SizeLimit sizeLimit, Action requestStop) =>
        new(_engine, _store, _executor, proposer, _clients, _snapshots, NodeSettings.Of(_options), _options.IsClusterMode, requestStop)
        {
            Sentinel = _news.Sentinel,
            BackupSource = () => NodeControl.LeaseSnapshot(_machine, _options.DataDirectory),
            IsDebugAllowed = _options.IsDebugAllowed,
            ConfigFile = _options.ConfigFile,
            SizeLimit = sizeLimit,
            ValueBytesMax = _options.MaxValueBytes,
            Parts =
            [
                _log, _probes, _news.Addresses, _condition, _admission.Rejoin, _admission.Gate, _engine, _engine.Acceptor, (Action<Exception>)_files.Fail, _security.Tls,
                _repair.Health, _repair.Passes, _settings, _events, .. _features.Parts,
            ],
        };

    private SessionServices NewServices(Proposer proposer, NodeControl control, int clientsMax)
    {
        var limits = new RespLimits { ValueBytesMax = _options.MaxValueBytes, CommandBytesMax = _options.QueryBufferBytes };
        var settings = new SessionSettings(
            _options.OutputBufferBytes, _options.Consistency, clientsMax, TimeSpan.FromSeconds(_options.KeepAliveSeconds), _options.Security.IsProtected, _options.HangsUp)
        {
            Loops = _options.Threads,
            PortsOfOneAddress = _options.PortsOfOneAddress(),
            HandOverWait = TimeSpan.FromMilliseconds(_options.LeaderWaitMs),
        };
        return new SessionServices(CommandTable.Default, _store, _engine, proposer, _executor, control, _stats, limits, settings, _answers)
        {
            ReplyRoom = new ReplyRoom(_options.AllClientsBytes / 2, Limits.ReplyRoomPatience),
            Startup = _admission.Gate,
            ClientIds = ClientIds.Draw(_engine.Status.NodeId),
        };
    }
}
