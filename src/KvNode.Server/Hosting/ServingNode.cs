using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Raft;
using KvNode.Server.Configuration;
using KvNode.Server.Execution;
using KvNode.Server.Front;
using KvNode.Server.Health;
using KvNode.Server.RedisFiles;
using KvNode.Server.Sessions;
using KvNode.Shards.Records;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>The ordinary node, whose store holds its cluster's state. This class has all parts, steps and periodic jobs that need that state.</summary>
internal sealed class ServingNode : Node
{
    private readonly Admission _admission;
    private readonly LineWatch _lines;
    private readonly OwnSettings _settings;
    private readonly AutoCompaction _compaction;
    private readonly RepairOrder _repairOrder;
    private readonly Scrub _scrub;
    private readonly LogScrub _logScrub;
    private readonly Periodic _periodic;
    private readonly Task<string> _stopping;

    // Null until the node has replayed its log.
    private ExpiryAlarm? _alarm;
    private Fronts? _fronts;
    private RdbExport? _export;

    private ServingNode(NodeParts parts, NodeOwner owner)
        : base(parts)
    {
        var (options, engine, store, log) = (parts.Options, parts.Engine, parts.Store, parts.Logger);
        parts.Features.Open(options.DataDirectory);
        var settings = new SettingsWatch(options, store, parts.Executor.State, log);
        _lines = new LineWatch(options, engine, store, parts.Executor.State, parts.Users, log);
        _admission = new Admission(parts, settings, _lines);
        _settings = new OwnSettings(options, owner.Changes, parts, settings, _lines);
        _stopping = owner.Stopping;
        _compaction = new AutoCompaction(engine, store, options.Pages.SlackPercent, log) { IsOn = options.CompactsByItself };
        _repairOrder = new RepairOrder(parts.Repair, engine, store, parts.Machine, parts.Executor.State.Users, parts.Gate, parts.Restart, log);
        _scrub = new Scrub(engine, store, parts.Repair.Passes, parts.Repair.Health, parts.Repair.Source, _repairOrder, options.ScrubSharePercent, engine.Fail, log);
        _logScrub = new LogScrub(engine, parts.Repair.Passes, options.ScrubSharePercent, log);
        _periodic = new Periodic(parts, NewJobs());
        parts.Machine.Questions = new QuestionTable(
        [
            .. MemberQuestions.AboutNode(engine, parts.Executor, parts.News.Addresses, parts.Probes, parts.EventExchange, _repairOrder.AnswerHealth),
            .. MemberQuestions.AboutState(store, parts.Executor, _admission.Startup, _compaction, _scrub, _repairOrder, () => parts.Control, _lines),
            .. MemberQuestions.AboutReplication(parts.Replication),
        ]);
    }

    protected override Task KnowsUsers => _admission.Startup.Opened;

    public static ServingNode Open(NodeStart start, RepairContext repair, Stack<IDisposable?> opened)
    {
        repair.Position.Resume();
        return new ServingNode(new NodeParts(start, repair, OpenStore, opened), start.Owner);

        Store OpenStore(StoreOptions options) => Store.Open(start.Options.DataDirectory, options with { Damaged = repair.OnDamage, MadeDurable = repair.Position.Write });
    }

    protected override async Task<NodeEnd?> ReplayAndListenAsync(ReplayListener loading)
    {
        var report = new RecoveryReport(Parts.Store, Parts.Logger);
        SkippedEntryNote.Check(Parts.Options, report.DurableIndex, Parts.Logger);
        _admission.Prepare();
        await ReplayAsync(loading, _repairOrder.StartEngineAsync);
        Parts.Machine.ScrubApplied = start => _scrub.Steps.Begin(start, isCompared: true);
        report.Write(Parts.Options, Parts.Engine, Parts.Stats, Parts.Machine.HasData);
        if (await Parts.Volume.ReviewAsync(Parts.Store, Parts.Engine) is (true, var kept))
        {
            return new NodeEnd.LoadRedisFiles(kept);
        }

        var services = Parts.CreateServices(_settings, _admission.Rejoin);
        _export = Parts.CreateExport();
        _alarm = new ExpiryAlarm(Parts.Store, Parts.Engine, services.Proposer, Parts.Executor.Channels);
        _ = Control.ClusterPause!.Learn();
        await _admission.BeginAsync(services.Proposer, Control);
        if (_export is not null)
        {
            await loading.AnswerMeanwhileAsync(Task.WhenAny(_export.BeginAsync(Parts.Volume.HasLoaded), _stopping).Unwrap());
        }

        await ListenAsync(loading, services with { Fronts = BeginFronts(services) });
        _admission.OnListening();
        _periodic.Start();
        Parts.Volume.NoteStart();
        return null;
    }

    protected override async Task StopJobsAsync(StopSteps steps)
    {
        if (_fronts is not null)
        {
            Control.State.Records.ServeFront = null;
            await steps.RunAsync(_fronts.LeaveAsync);
        }

        await _admission.StopDiskCheckAsync(steps);
        await _periodic.DisposeAsync();
        await (_export?.BeginStopAsync() ?? Task.CompletedTask);
        await steps.RunAsync(_compaction.Rounds.StopAsync);
        await steps.RunAsync(_scrub.StopAsync);
        await steps.RunAsync(_logScrub.StopAsync);
        await steps.RunAsync(_repairOrder.StopAsync);
        await _admission.StopWaitsAsync(steps);
        _alarm?.Dispose();
    }

    protected override async Task<bool> AfterEngineStopsAsync() =>
        _export is null || await _export.EndStopAsync(_stopping.IsCompleted && !Parts.Files.HasLoss ? await _stopping : null);

    protected override void BeforeStoreCloses()
    {
        _fronts?.Dispose();
        _repairOrder.KeepNotes();
        Parts.Volume.NoteStop(Parts.Engine.Status);
        _admission.OrderRejoinIfUnused();
    }

    protected override void AfterStoreCloses() => Parts.Features.Close(Parts.Options.DataDirectory);

    /// <summary>Every member of a shard serves the links of other nodes' fronts, also one without a balancer port of its own.</summary>
    private Fronts? BeginFronts(SessionServices services)
    {
        if (Parts.Options.IsClusterMode)
        {
            _fronts = new Fronts(
                services, Parts.Clients, Parts.Logger, Parts.Options.ElectionMs, (shard, address, stop) => FrontCall.OpenAsync(Control, shard, address, stop),
                Parts.Listeners.SetBalancerOpenAsync);
            Control.State.Records.ServeFront = _fronts.ServeLinkAsync;
        }

        return _fronts;
    }

    /// <summary>A new job adds one line here. <see cref="Periodic"/> has the rules.</summary>
    private Action<NodeStatus>[] NewJobs()
    {
        var (options, engine, store, log) = (Parts.Options, Parts.Engine, Parts.Store, Parts.Logger);
        var (executor, stats, clients, news) = (Parts.Executor, Parts.Stats, Parts.Clients, Parts.News);
        var staleRoles = new StaleRoleWatch(clients);
        var maxMemory = new MaxMemoryWatch(log);
        engine.LeaderChanged += _ => staleRoles.OnLeaderChanged();
        return
        [
            _repairOrder.Rounds.Poll,
            _ => Measure(),
            NoteFirstReply,

            // A much lower tracking-table-max-keys is reached in steps.
            _ => Parts.Executor.Channels.Tracking.Limit(stats.Settings.TrackedKeysMax),
            _ => CheckSize(),
            _ => maxMemory.Poll(Control),
            _ => stats.KeyUses?.Maintain(store, options.Memory.KeyUsesBytes),
            _ => ReadReports.Send(engine, stats.KeyUses),
            _ => Parts.Features.Poll(Control),
            status => Parts.ShardWatch.Poll(status, executor.State.OtherShards, SlotTable.Of(store), DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()),
            _ => ConfirmLogins(),
            _ => Parts.Replies.Sweep(),
            Parts.Users.Compare,
            _lines.Rounds.Poll,
            status => news.Sentinel.Poll(news.Addresses.ForClients(status)),
            new ZoneWatch(news.Addresses, log).Poll,
            new DurabilityWatch(news.Addresses, log).Poll,
            _ => executor.Channels.Others?.Notify(),
            new TroubleWatch(engine, store, stats, clients, log).Poll,
            new LevelWatch(log, TimeProvider.System).Poll,
            _admission.Poll,
            _ => _admission.Rejoin.EndIfJoined(),
            new RemovedState(options, log).Poll,
            _ => store.Reserve.Poll(),
            _compaction.Rounds.Poll,
            _scrub.Poll,
            _logScrub.Rounds.Poll,
            new OutageWatch(clients, executor.Channels, options.LeaderWaitMs).Poll,
            staleRoles.Poll,
            Parts.Replication.Poll,
            status => Control.ClusterPause!.Poll(status),
            new RemovedGuestWatch(options, Parts.Stranded).Poll,
            Parts.Volume.Poll,
            _ => _export?.Poll(),
            _ => _fronts?.Poll(),
        ];
    }

    private void Measure()
    {
        Parts.Stats.Measure(Control.DatasetBytes);
        Parts.Stats.Memory = Parts.Stats.Memory with { BoundBytes = Parts.MemoryBoundBytes };
    }

    /// <summary>A health check gets its reply before the node can serve data, so that reply alone does not count.</summary>
    private void NoteFirstReply(NodeStatus status)
    {
        if (Parts.Gate.IsOpen && status.LeaderId != 0 && Parts.Stats.NetWrites.Value > 0)
        {
            Parts.Store.NoteFirstReply();
        }
    }

    private void CheckSize() => _ = Parts.Control!.SizeLimits?.CheckAsync();

    private void ConfirmLogins()
    {
        if (KnowsUsers.IsCompleted)
        {
            _ = Parts.Clients.ConfirmLoginsAsync(Parts.Engine);
        }
    }
}
