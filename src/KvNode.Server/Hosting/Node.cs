using System.Diagnostics;
using System.Runtime.ExceptionServices;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Scripting;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Transport;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>
/// The composition root: opens the store, recovers the log, listens; and takes all down in the opposite order.
/// </summary>
internal sealed class Node : IAsyncDisposable
{
    private readonly NodeOptions _options;
    private readonly ILogger _log;
    private readonly ServerStats _stats = new();
    private readonly ClientList _clients;
    private readonly TransportSecurity _security;
    private readonly FileWatch _files;
    private readonly DirectoryLock? _logLock;
    private readonly Store _store;
    private readonly Executor _executor;
    private readonly KvStateMachine _machine;
    private readonly UserWatch _users;
    private readonly SettingsWatch _settings;
    private readonly StartupGate _gate;
    private readonly StartupWatch _startup;
    private readonly LostDiskWatch _lostDisk;
    private readonly SnapshotFolder _snapshots;
    private readonly List<INodeFeature> _nodeFeatures;
    private readonly MemberCondition _condition;
    private readonly RaftEngine _engine;
    private readonly SentinelNews _sentinel;
    private readonly MemberAddresses _addresses;
    private readonly ChunkedReplies _answers;
    private readonly CertificateWatch? _certificates;
    private readonly Timer _watch;
    private readonly MemoryWatch _memory;
    private readonly OutageWatch _outages;
    private readonly StaleRoleWatch _staleRoles;
    private readonly TroubleWatch _troubles;
    private readonly ZoneWatch _zones;
    private readonly DurabilityWatch _durabilities;
    private readonly MemberProbes _probes;
    private readonly Listeners _listeners;
    private readonly Rejoin _rejoin;
    private readonly TaskCompletionSource _listening = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _stranded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly NodeScope _scope = NodeScope.Current;
    private readonly CancellationTokenRegistration _failing;

    // A node that starts hears of the leader and of its announced address at the same moment.
    private readonly Lock _leaderNews = new();
    private Task _founding = Task.CompletedTask;
    private Task _featuresServing = Task.CompletedTask;
    private Task _admission = Task.CompletedTask;
    private NodeControl? _control;
    private SizeLimit? _sizeLimit;
    private ExpiryAlarm? _alarm;
    private bool _wasRemoved;

    /// <param name="opened">Gets the parts that the caller must close if this throws.</param>
    private Node(NodeOptions options, TransportSecurity security, FirstUsers users, ILogger log, Stack<IDisposable?> opened)
    {
        _options = options;
        _log = log;
        _security = security;
        _certificates = security.Tls is { } tls ? new CertificateWatch(tls, options, log) : null;
        _clients = new ClientList(_stats, TimeSpan.FromSeconds(options.IdleSeconds)) { HeldBytesMax = options.AllClientsBytes };
        _files = new FileWatch(options.DataDirectory, log);
        _logLock = NodeOptions.IsSameDirectory(options.LogDirectory, options.DataDirectory) ? null : DirectoryLock.Acquire(options.LogDirectory);
        opened.Push(_logLock);
        _store = OpenStore(_files.Fail);
        opened.Push(_store);

        // The features would fail at the records of a newer level, before the engine could name the cause.
        _ = ClusterRestore.LevelIn(_store.DurablePosition.EngineState.Span, ClusterLevel.OfThisProgram);
        _store.Compactor.Changed = new CompactionLog(log).Note;
        _answers = new ChunkedReplies(
            _store, () => _store.WriteBufferBytes * Limits.StreamKeptBuffersMax, _stats, log, TimeProvider.System, options.Memory.StreamsMax);
        _executor = new Executor(CommandTable.Default, _stats, () => _engine!.TimeMs);
        _executor.State.OwnMemory = new MemoryBound(options.Memory.WriteMiB);
        ScriptLog.Connect(_executor.State.Scripts, log);
        _nodeFeatures = [.. _executor.State.Features.OfType<INodeFeature>()];
        _nodeFeatures.ForEach(feature => feature.Configure(options, _executor.State, _store, log));
        _machine = new KvStateMachine(_store, _executor) { SkippedEntry = options.SkippedEntry };
        _executor.State.MassDeleted = (client, what) => Log.MassDeleted(log, client.User, client.RemoteAddress, what, _machine.PresentIndex);
        _machine.LoadState();
        EachFeature(feature => feature.Open(options.DataDirectory));
        _executor.Channels.Tracking.Find = _clients.Find;
        _outages = new OutageWatch(_clients, _executor.Channels, options.LeaderWaitMs);
        _staleRoles = new StaleRoleWatch(_clients);
        _executor.Channels.Skipped = reason => _clients.EndSubscribers(reason);
        _executor.Channels.Tracking.Begun = _machine.WatchExpiry;
        _users = new UserWatch(_executor.State.Users, _clients, users, _store, log);
        _settings = new SettingsWatch(options, _store, _executor.State, log);
        _snapshots = new SnapshotFolder(options, log);
        _condition = new MemberCondition(() => SlotTable.Of(_store) is not null, "the cluster is a shard", NodeSettings.ShardRefusal(options));
        _engine = NewEngine(users, _files.Fail);
        _sentinel = new SentinelNews(Announce) { Listed = _executor.State.Feature<SentinelNames>() };
        _sentinel.Listed.OfFlags = options.Sentinel.Names.Split(',', StringSplitOptions.RemoveEmptyEntries);
        _addresses = new MemberAddresses(_engine, options.Announce)
        {
            OwnZone = options.Zone,
            OwnPriority = options.ReplicaPriority,
            OwnDurability = NodeSettings.Name(options.Durability),
            SentinelFound = _sentinel.OnSentinel,
            AnnouncedChanged = OnAnnouncedChanged,
        };
        _zones = new ZoneWatch(_addresses, log);
        _durabilities = new DurabilityWatch(_addresses, log);
        var others = new OtherNodes(_executor.Channels, _engine) { Connected = _addresses.Ask };
        (_engine.NotesReader, _executor.Channels.Others) = (others, others);
        _engine.Noted += (isWarning, text) => Log.Membership(log, isWarning ? LogLevel.Warning : LogLevel.Information, text);
        _engine.Stranded += OnStranded;
        _engine.LeaderChanged += OnLeaderChanged;
        _stats.HasReadsToReport = () => ReadReports.SendSoon(_engine, _stats);
        _troubles = new TroubleWatch(_engine, _stats, _clients, log);
        _probes = new MemberProbes(_engine, [options.DataDirectory, options.LogDirectory]);
        _gate = new StartupGate(TimeSpan.FromMilliseconds(options.LeaderWaitMs));
        _startup = new StartupWatch(_engine);
        _machine.Questions = MemberQuestions.TableOf(_engine, _store, _executor, _addresses, _probes, _startup, () => _control);
        _listeners = new Listeners(options, _clients, log);
        _rejoin = new Rejoin(options.DataDirectory, _engine, Strand);
        _lostDisk = new LostDiskWatch(options, _engine, _store, _gate, log, Strand) { MayHaveRemotePeers = !security.LoopbackOnly };
        _watch = new Timer(NodeWork.Guard(_ => Watch()), state: null, Timeout.Infinite, Timeout.Infinite);
        _memory = new MemoryWatch(options.Memory, () => MemoryBoundBytes, _clients, () => _machine.PresentNeed, log);
        _failing = _scope.Failing.Register(() => _engine.Fail(_scope.Cause!));
    }

    /// <summary>Completes when the node can be of use only as a new one. Its owner disposes it, calls <see cref="ForgetIfUnused"/> and starts another.</summary>
    public Task Stranded => _stranded.Task;

    /// <summary>Completes when a guest has met a fatal error. Its owner then disposes it.</summary>
    public Task<Exception> Failed => _scope.Failed;

    /// <summary>The node has stopped, and no feature has work left on its log.</summary>
    public bool IsDrained { get; private set; }

    public INodeControl Control => _control!;

    /// <summary>A guest cannot tell its part of the heap, so it counts its queues as full. The flush thread may ask while the store opens.</summary>
    private long GuestBytes => _options.Memory.BoundBytes(writeBufferBytes: 0) + (_store?.Status.BufferBytes ?? 0);

    private long MemoryBoundBytes => _options.Memory.BoundBytes(_store.WriteBufferBytes);

    /// <param name="requestStop">Asks the owner to dispose the node; for SHUTDOWN.</param>
    /// <param name="stop">Its completion ends a load of Redis's files.</param>
    public static async Task<Node> StartAsync(NodeOptions options, ILogger log, Action requestStop, Task? stop = null)
    {
        var scope = NodeScope.Current;
        Invariant.Check(options.IsGuest == scope.IsGuest, "a guest runs in a scope of its own");
        scope.Halvings = options.Memory.Halvings;
        scope.GarbageBytesMax = options.Memory.GarbageBytesMax;
        scope.TextSpill = (options.DataDirectory, options.Memory.SpillFromBytes);
        try
        {
            return await PrepareAndStartAsync(options, log, requestStop, stop);
        }
        catch when (scope.Cause is { } cause)
        {
            // Other exceptions only follow from this one.
            ExceptionDispatchInfo.Throw(cause);
            throw;
        }
    }

    private static async Task<Node> PrepareAndStartAsync(NodeOptions options, ILogger log, Action requestStop, Task? stop)
    {
        // First: a file that is missing is a wrong setting, and nothing has been touched yet.
        var security = options.Security.Load();
        var users = FirstUsers.Read(options.Security);
        options = await Preflight.RunAsync(options, log);
        var volume = new RedisVolume(options, log);
        if (volume.Choose() is var (path, isAppendOnly))
        {
            if (users.Objection is { } objection)
            {
                throw new TextFileException(objection);
            }

            await volume.LoadAsync(path, isAppendOnly, security.Tls, stop);
        }

        try
        {
            return await StartAsync(options, security, users, log, requestStop);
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
        options.DeleteState();
        return await StartAsync(options with { NewNodeId = null }, options.Security.Load(), users, log, requestStop);
    }

    private static async Task<Node> StartAsync(NodeOptions options, TransportSecurity security, FirstUsers users, ILogger log, Action requestStop)
    {
        Node node = null!;
        await NodeWork.BlockAsync(() => node = Open(options, security, users, log));
        try
        {
            await node.RecoverAsync();
            await node.ListenAsync(requestStop);
            node._scope.ThrowIfFailed();
            return node;
        }
        catch
        {
            await node.DisposeAsync();
            throw;
        }
    }

    private static Node Open(NodeOptions options, TransportSecurity security, FirstUsers users, ILogger log)
    {
        var opened = new Stack<IDisposable?>([security.Tls]);
        try
        {
            return new Node(options, security, users, log, opened);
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

    private Store OpenStore(Action<Exception> fatal)
    {
        var options = PartOptions.OfStore(_options, Fail) with
        {
            AvailableMemory = () => _options.Memory.Limit.ReadAvailable(ownBytes: _options.IsGuest ? GuestBytes : null),
            EnsureLogDurable = index => _engine.EnsureLogDurable(index),
        };
        return Store.Open(_options.DataDirectory, options);

        void Fail(Exception e)
        {
            // The users are read from the store before there is an engine.
            _engine?.Fail(e);
            fatal(e);
        }
    }

    private RaftEngine NewEngine(FirstUsers users, Action<Exception> fatal)
    {
        var options = PartOptions.OfRaft(_options) with
        {
            Condition = _condition,
            WhenOpenToMembers = WhenOpenToMembersAsync,
            FoundingObjection = async () => users.Objection ?? await ObjectToBootstrapAsync(),
            WhenListening = () => _listening.Task,
            IsInOtherZone = member => _addresses.IsInOtherZone(member),
            ReleasedIndex = ReleasedIndex,
        };
        return new RaftEngine(options, _snapshots, _security, PeerLog.To(_log), fatal);
    }

    /// <summary>Looks at once whether there are new certificates and secrets. Any thread.</summary>
    public void ReadSecurityFiles()
    {
        _certificates?.Poll(DateTimeOffset.UtcNow, _engine.Status, isAsked: true);
        _options.Security.RenewSecrets(_security.Secrets, _log);
        _nodeFeatures.ForEach(static feature => feature.ReadSecurityFiles());
    }

    /// <summary>After the node has stopped, because a leader may have sent it a write until then. The next start deletes a removed member.</summary>
    public void ForgetIfUnused()
    {
        if (!_scope.HasFailed && _engine.IsUnused)
        {
            _options.DeleteState();
        }
    }

    /// <summary>Takes the connections that the process's earlier node has left open.</summary>
    public void Succeed(Node? earlier) => earlier?._listeners.PassOn(_listeners, _startup.Opened);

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
        _gate.Abandon();
        if (_scope.HasFailed)
        {
            _ = _listeners.StopAsync();
        }

        var steps = new StopSteps(_scope, _log);
        await StopJobsAsync(steps);
        await steps.RunAsync(() => _engine.HandOverAsync().AsTask());
        await steps.RunAsync(_listeners.StopAsync);
        var clients = clock.ElapsedMilliseconds;
        await steps.RunAsync(async () => IsDrained = !(await Task.WhenAll(_nodeFeatures.Select(static feature => feature.DrainAsync()))).Contains(false));
        await steps.RunAsync(_engine);
        await _failing.DisposeAsync();
        var log = clock.ElapsedMilliseconds;
        await steps.RunBlockingAsync(() => UnlessFailed(() => _lostDisk.OrderIfUnused(_rejoin)), _machine.Dispose, _store.Dispose);
        await steps.RunBlockingAsync(LogEnd, () => UnlessFailed(() => EachFeature(feature => feature.Close(_options.DataDirectory))));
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
        await steps.RunAsync(_lostDisk);
        await _featuresServing;
        await _watch.DisposeAsync();
        _memory.Dispose();
        await steps.RunAsync(_startup);
        await steps.RunAsync(_users);
        await steps.RunAsync(_settings);
        await steps.RunAsync(() => _founding);
        _alarm?.Dispose();
        await steps.RunBlockingAsync([.. _executor.State.Features.Select(static feature => (Action)feature.Stop)]);
    }

    private void UnlessFailed(Action write)
    {
        if (!_scope.HasFailed)
        {
            write();
        }
    }

    private async Task RecoverAsync()
    {
        var began = Stopwatch.GetTimestamp();
        var durable = _store.DurableIndex;
        SkippedEntryNote.Check(_options, durable, _log);
        _lostDisk.Prepare();
        _store.BeginReplay();
        await _engine.StartAsync(_machine, CancellationToken.None);
        _store.EndReplay();
        DirectoryLock[] locks = _logLock is null ? [_store.DirectoryLock] : [_store.DirectoryLock, _logLock];
        _files.Begin(new FileWatch.Parts(_store, _engine, _machine, locks, () => NodeWork.Queue(static ports => _ = ports.StopAsync(), _listeners)));
        LogPlace.Note(_options.DataDirectory, _options.LogDirectory);
        if (!_options.HasTcp && _engine.Status.Members.Count > 1)
        {
            throw new TextFileException("port 0: this node is one of several members, and the others need its TCP port");
        }

        _machine.LastBeforeStart = _engine.Status.LastLog;
        _executor.Cursors.Node = _engine.Status.NodeId;
        _stats.Apply(ClusterSettings.Of(_store));
        _executor.Channels.Tracking.Limit(_stats.Settings.TrackedKeysMax);
        if (_engine.TornTail is { } torn)
        {
            Log.TornTail(_log, torn);
        }

        // The replay has counted its own changes. The number of those between the last backup and the last flush is not stored.
        _stats.Entries.AddChanges(durable > _engine.Status.LastSnapshot.Index && _machine.HasData ? 1 : 0);
        var store = _store.Status;
        (_stats.KeysAtStart, _stats.LogBaseBytes) = (CountRecoveredKeys(store.BufferKeys), _engine.Status.LogBytes);
        Log.Recovered(
            _log,
            _stats.KeysAtStart,
            store.AppliedIndex,
            store.AppliedTerm,
            store.AppliedIndex - durable,
            (long)Stopwatch.GetElapsedTime(began).TotalMilliseconds);
        Log.Promises(
            _log, NodeSettings.Name(_options.Durability), NodeSettings.Meaning(_options.Durability),
            NodeSettings.Name(_options.Consistency));
    }

    private long CountRecoveredKeys(long replayedKeys)
    {
        if (replayedKeys <= Limits.StartColdLookupsMax || (replayedKeys <= Limits.StartLookupsMax && !_store.HasColdPages))
        {
            return _store.CountKeys();
        }

        Log.ReplayedKeysUncounted(_log, replayedKeys);
        using var view = _store.OpenView();
        return view.FlushedKeys;
    }

    private async Task ListenAsync(Action requestStop)
    {
        var allowed = OpenFiles.ClientsAllowed(_options.MaxClients, OpenFiles.Max(), _options.Threads);
        if (allowed < _options.MaxClients)
        {
            Log.ClientsLowered(_log, allowed, _options.MaxClients, OpenFiles.Max());
        }

        _stats.Memory = (_options.Memory.Limit.Bytes, _options.Memory.Limit.Source, MemoryBoundBytes);
        var proposer = new Proposer(
            _engine,
            new FailureReplies(CommandTable.Default, moved: _options.Follower == FollowerReply.Moved)
            {
                ForClients = _addresses.ForClients,
                IsClusterMode = _options.IsClusterMode,
            })
        {
            ReplyBytesMax = Math.Max(_options.OutputBufferBytes, _options.Memory.BufferBytesMax),
            Latency = new BatchLatency(CommandTable.Default, _stats),
        };
        _sizeLimit = new SizeLimit(_store, _engine, proposer, _stats);
        _alarm = new ExpiryAlarm(_store, _engine, proposer, _executor.Channels);
        _control = new NodeControl(
            _engine, _store, _executor, proposer, _clients, _snapshots, NodeSettings.Of(_options), _options.IsClusterMode, requestStop)
        {
            Sentinel = _sentinel,
            BackupSource = () => NodeControl.LeaseSnapshot(_machine, _options.DataDirectory),
            IsDebugAllowed = _options.IsDebugAllowed,
            ConfigFile = _options.ConfigFile,
            SizeLimit = _sizeLimit,
            ValueBytesMax = _options.MaxValueBytes,
            Parts = [_log, _probes, _addresses, _condition, _rejoin, _gate, _engine, _engine.Acceptor, (Action<Exception>)_files.Fail, _security.Tls,
                .. _nodeFeatures.SelectMany(static feature => feature.Parts)],
        };
        var services = new SessionServices(
            CommandTable.Default,
            _store,
            _engine,
            proposer,
            _executor,
            _control,
            _stats,
            new RespLimits { ValueBytesMax = _options.MaxValueBytes, CommandBytesMax = _options.QueryBufferBytes },
            new SessionSettings(
                _options.OutputBufferBytes, _options.Consistency, allowed, TimeSpan.FromSeconds(_options.KeepAliveSeconds),
                _options.Security.IsProtected, _options.HangsUp)
            {
                Loops = _options.Threads,
                PortsOfOneAddress = _options.PortsOfOneAddress(),
                HandOverWait = TimeSpan.FromMilliseconds(_options.LeaderWaitMs),
            },
            _answers)
        {
            ReplyRoom = new ReplyRoom(_options.AllClientsBytes / 2, Limits.ReplyRoomPatience),
            Startup = _gate,
            ClientIds = ClientIds.Draw(_engine.Status.NodeId),
        };
        await ServeAsync(services, _control);
    }

    private async Task ServeAsync(SessionServices services, NodeControl control)
    {
        await _users.BeginAsync(_engine, services.Proposer).WaitAsync(_scope.Failing);
        await _settings.BeginAsync(_engine, services.Proposer).WaitAsync(_scope.Failing);
        _startup.Begin(_users, _settings);
        _lostDisk.Begin(_listening.Task);
        _founding = EndFoundingAsync();
        EachFeature(feature => feature.Start(control, TimeProvider.System));
        _admission = Task.WhenAll([_lostDisk.Confirmed, .. _executor.State.Features.Select(static feature => feature.Admission)]);
        _gate.FirstChecks = Task.WhenAny(OpenGateAsync(), Task.Delay(_admission.IsCompleted ? TimeSpan.Zero : Limits.FirstChecksTimeMax));
        await _listeners.StartAsync(services, _security.Tls, _engine.Acceptor);
        _listening.SetResult();
        _featuresServing = ServeFeaturesAsync();
        _probes.Poll(_engine.Status, _store.Status.FileBytes);
        _ = _watch.Change(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));
    }

    /// <summary>A cluster that may be deleted again must leave no history in the archive.</summary>
    private async Task ServeFeaturesAsync()
    {
        try
        {
            if (await _lostDisk.Confirmed)
            {
                _nodeFeatures.ForEach(feature => feature.Serve(_engine, _machine));
            }
        }
        catch (Exception e)
        {
            _engine.Fail(e);
        }
    }

    private async Task OpenGateAsync()
    {
        await _admission;
        if (await _lostDisk.Confirmed && await _startup.Opened)
        {
            _gate.Open();
        }
    }

    private ulong ReleasedIndex()
    {
        var index = ulong.MaxValue;
        foreach (var feature in _nodeFeatures)
        {
            index = Math.Min(index, feature.ReleasedIndex);
        }

        return index;
    }

    private async Task<string?> ObjectToBootstrapAsync()
    {
        foreach (var feature in _executor.State.Features)
        {
            if (await feature.ObjectToBootstrapAsync() is { } objection)
            {
                return objection;
            }
        }

        return null;
    }

    private async Task EndFoundingAsync()
    {
        try
        {
            if (await _startup.Opened && await _users.Settled && await _settings.Settled)
            {
                _engine.EndFounding();
            }
        }
        catch (IOException e)
        {
            _engine.Fail(e);
        }
    }

    /// <summary>A node that joins would forward its clients' writes. It must not enter a cluster that is about to be deleted either.</summary>
    private async Task WhenOpenToMembersAsync()
    {
        await _admission;
        await (_engine.IsFounding ? _startup.Opened : Task.CompletedTask);
        await (_stranded.Task.IsCompleted || _gate.Problem is not null ? new TaskCompletionSource().Task : Task.CompletedTask);
    }

    private void OnStranded()
    {
        if (!_engine.Status.IsRemoved || _options.ForgetsRemoval)
        {
            Strand();
        }
    }

    private void Strand()
    {
        _gate.Abandon();
        _ = _stranded.TrySetResult();
    }

    private void EachFeature(Action<IFeature> action) => _executor.State.Features.ToList().ForEach(action);

    private void OnLeaderChanged(LeaderChange change)
    {
        Log.Leader(_log, change.Term, change.IsSelf ? "this node" : change.LeaderAddress ?? "not known");
        _staleRoles.OnLeaderChanged();
        lock (_leaderNews)
        {
            _sentinel.OnLeader(change.Term, change.LeaderAddress is { } leader ? _addresses.ForClients(leader) : null);
        }
    }

    private void OnAnnouncedChanged()
    {
        lock (_leaderNews)
        {
            if (_addresses.ForClients(_engine.Status) is { LeaderAddress: not null } status)
            {
                _sentinel.OnLeader(status.Term, status.LeaderAddress);
            }
        }
    }

    private void Announce(string channel, string message) =>
        _executor.Channels.Announce(Encoding.ASCII.GetBytes(channel), Encoding.UTF8.GetBytes(message));

    // Once a second: clients that are idle or too slow, those turned away, and whether writes are being refused.
    private void Watch()
    {
        if (!_files.Poll())
        {
            return;
        }

        // The raft thread does so too, but it sleeps on a single node to which nobody writes.
        SocketLoop.ReplaceIfStuck();
        _stats.Measure(_control!.DatasetBytes);
        _stats.Memory = _stats.Memory with { BoundBytes = MemoryBoundBytes };

        // CONFIG SET applies them at once. A snapshot may bring others.
        _stats.Apply(ClusterSettings.Of(_store));
        _executor.Channels.Tracking.Limit(_stats.Settings.TrackedKeysMax);
        _ = _sizeLimit?.CheckAsync();
        _stats.KeyUses?.Maintain(_store, _options.Memory.KeyUsesBytes);
        ReadReports.Send(_engine, _stats.KeyUses);
        EachFeature(feature => feature.Poll(_control!));
        _clients.Sweep();
        if (_startup.Opened.IsCompleted)
        {
            _ = _clients.ConfirmLoginsAsync(_engine);
        }

        _answers.Sweep();
        _certificates?.Poll(DateTimeOffset.UtcNow, _engine.Status);
        var status = _engine.Status;
        _users.Compare(status);
        _sentinel.Poll(_addresses.ForClients(status));
        _addresses.Poll(status, _engine);
        _zones.Poll(status);
        _durabilities.Poll(status);
        _executor.Channels.Others?.Notify();
        var store = _store.Status;
        _troubles.Poll(status, store.StallMicroseconds, store.GuardedFlushes);
        _rejoin.EndIfJoined();
        _probes.Poll(status, store.FileBytes);
        _outages.Poll(status);
        _staleRoles.Poll(status);
        StopGuestIfRemoved(status);
    }

    /// <summary>It waits for the second look, so the reply to its own removal has left. In cluster mode, CLUSTER RESET may follow.</summary>
    private void StopGuestIfRemoved(NodeStatus status)
    {
        if (_wasRemoved && _options is { IsGuest: true, IsClusterMode: false } && !_stranded.Task.IsCompleted)
        {
            _scope.Fail(new NodeRemovedException("this node was removed from its cluster"));
        }

        _wasRemoved = status.IsRemoved;
    }
}
