using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Execution;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Decides when clients and new members may enter a node that starts. The node must listen before it has its cluster's state, because that
/// state arrives on the same port. But an empty state has no password, and a member that has lost its disk looks like a new cluster. A node that
/// served at once would admit anybody, and acknowledge writes to a cluster that is about to be deleted.</summary>
/// <remarks>
/// <para>The order of a start:</para>
/// <list type="number">
/// <item><see cref="Prepare"/> marks a directory that may be that of a lost disk. The engine then replays the log, or bootstraps a cluster.</item>
/// <item><see cref="BeginAsync"/> stores the users and then the settings of the flags. A node that is not alone does so later, when it has caught up.</item>
/// <item>The same call begins the checks: <see cref="StartupWatch"/> for the cluster's state, <see cref="LostDiskWatch"/> for a former cluster, and
/// the <see cref="IFeature.Admission"/> of the features, which start here.</item>
/// <item>The node listens, and calls <see cref="OnListening"/>. Peers and health checks get answers. Other commands wait at the <see cref="Gate"/>.</item>
/// <item>When no disk was lost, the features begin their work on the log.</item>
/// <item>When all checks have passed, the gate opens. New members enter after the checks of the disk and the features; at a founder, after all.</item>
/// <item>A founder ends the founding when the cluster has all its users and settings.</item>
/// </list>
/// <para>A node that can be of use only as a new one is <see cref="Stranded"/>. If its gate is still closed then, it never opens.</para>
/// </remarks>
#pragma warning disable CA1001 // the stop disposes the watches in two steps
internal sealed class Admission
#pragma warning restore CA1001
{
    private readonly RaftEngine _engine;
    private readonly NodeFeatures _features;
    private readonly UserWatch _users;
    private readonly SettingsWatch _settings;
    private readonly LostDiskWatch _lostDisk;
    private readonly NodeScope _scope = NodeScope.Current;
    private readonly TaskCompletionSource _listening = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _stranded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _checks = Task.CompletedTask;
    private Task _founding = Task.CompletedTask;
    private Task _featuresServing = Task.CompletedTask;

    /// <param name="mayHaveRemotePeers">See <see cref="LostDiskWatch.MayHaveRemotePeers"/>.</param>
    public Admission(NodeOptions options, RaftEngine engine, Store store, NodeFeatures features, UserWatch users, SettingsWatch settings, bool mayHaveRemotePeers, ILogger log)
    {
        _engine = engine;
        _features = features;
        _users = users;
        _settings = settings;
        Gate = new StartupGate(TimeSpan.FromMilliseconds(options.LeaderWaitMs));
        Startup = new StartupWatch(engine);
        Rejoin = new Rejoin(options.DataDirectory, engine, Strand);
        _lostDisk = new LostDiskWatch(options, engine, store, Gate, log, Strand) { MayHaveRemotePeers = mayHaveRemotePeers };
        engine.Stranded += () =>
        {
            if (!engine.Status.IsRemoved || options.ForgetsRemoval)
            {
                Strand();
            }
        };
    }

    public StartupGate Gate { get; }

    public StartupWatch Startup { get; }

    public Rejoin Rejoin { get; }

    public Task Listening => _listening.Task;

    /// <summary>Completes when the node can be of use only as a new one.</summary>
    public Task Stranded => _stranded.Task;

    /// <inheritdoc cref="LostDiskWatch.Prepare"/>
    public void Prepare() => _lostDisk.Prepare();

    /// <summary>Call it when the node has replayed its log, and before it listens.</summary>
    public async Task BeginAsync(Proposer proposer, IFeatureHost host)
    {
        await _users.BeginAsync(_engine, proposer).WaitAsync(_scope.Failing);
        await _settings.BeginAsync(_engine, proposer).WaitAsync(_scope.Failing);
        Startup.Begin(_users, _settings);
        _lostDisk.Begin(Listening);
        _founding = EndFoundingAsync();
        _features.Start(host);
        _checks = Task.WhenAll([_lostDisk.Confirmed, .. _features.Admissions]);
        Gate.FirstChecks = Task.WhenAny(OpenGateAsync(), Task.Delay(_checks.IsCompleted ? TimeSpan.Zero : Limits.FirstChecksTimeMax));
    }

    public void OnListening(IReplicatedStateMachine machine)
    {
        _listening.SetResult();
        _featuresServing = ServeFeaturesAsync(machine);
    }

    /// <summary>For a node that repairs its store, in the place of <see cref="BeginAsync"/> and <see cref="OnListening"/>. Its gate is closed for good.</summary>
    public void OnListeningWithoutState() => _listening.SetResult();

    /// <summary>A node that joins would forward its clients' writes. It must not enter a cluster that is about to be deleted either.</summary>
    public async Task WhenOpenToMembersAsync()
    {
        await _checks;
        if (_engine.IsFounding)
        {
            _ = await Startup.Opened;
        }

        if (Stranded.IsCompleted || Gate.Problem is not null)
        {
            var never = new TaskCompletionSource().Task;
            await never;
        }
    }

    /// <inheritdoc cref="UserWatch.Compare"/>
    public void CompareUsers(NodeStatus status) => _users.Compare(status);

    /// <summary>The first half of the stop. No feature begins its work on the log afterwards.</summary>
    public async Task StopDiskCheckAsync(StopSteps steps)
    {
        await steps.RunAsync(_lostDisk);
        await _featuresServing;
    }

    /// <summary>The second half, for a node whose periodic jobs have ended. They would take an abandoned wait for a finished one.</summary>
    public async Task StopWaitsAsync(StopSteps steps)
    {
        await steps.RunAsync(Startup);
        await steps.RunAsync(_users);
        await steps.RunAsync(_settings);
        await steps.RunAsync(() => _founding);
    }

    /// <inheritdoc cref="LostDiskWatch.OrderIfUnused"/>
    public void OrderRejoinIfUnused() => _lostDisk.OrderIfUnused(Rejoin);

    /// <summary>A cluster that may be deleted again must leave no history in the archive.</summary>
    private async Task ServeFeaturesAsync(IReplicatedStateMachine machine)
    {
        try
        {
            if (await _lostDisk.Confirmed)
            {
                _features.Serve(_engine, machine);
            }
        }
        catch (Exception e)
        {
            _engine.Fail(e);
        }
    }

    private async Task OpenGateAsync()
    {
        await _checks;
        if (await _lostDisk.Confirmed && await Startup.Opened)
        {
            Gate.Open();
        }
    }

    private async Task EndFoundingAsync()
    {
        try
        {
            if (await Startup.Opened && await _users.Settled && await _settings.Settled)
            {
                _engine.EndFounding();
            }
        }
        catch (IOException e)
        {
            _engine.Fail(e);
        }
    }

    private void Strand()
    {
        Gate.Abandon();
        _ = _stranded.TrySetResult();
    }
}
