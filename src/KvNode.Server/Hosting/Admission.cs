using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Server.Configuration;
using KvNode.Server.Execution;

namespace KvNode.Server.Hosting;

/// <summary>Decides when clients and new members may enter a node that starts. The node must listen before it has its cluster's state, because that
/// state arrives on the same port. But an empty state has no password, and a member that has lost its disk looks like a new cluster. A node that
/// served at once would admit anybody, and acknowledge writes to a cluster that is about to be deleted.</summary>
/// <remarks>
/// <para>The order of a start:</para>
/// <list type="number">
/// <item><see cref="Prepare"/> marks a directory that may be that of a lost disk. The engine then replays the log, or bootstraps a cluster.</item>
/// <item><see cref="BeginAsync"/> stores the users, the settings and the edited lines of the flags. A node that is not alone does so later, when it has caught up.</item>
/// <item>The same call begins the checks: <see cref="StartupWatch"/> for the cluster's state, <see cref="LostDiskWatch"/> for a former cluster, and
/// the <see cref="IFeature.Admission"/> of the features, which start here.</item>
/// <item>The node listens, and calls <see cref="OnListening"/>. Peers and health checks get answers. Other commands wait at the <see cref="NodeParts.Gate"/>.</item>
/// <item>When no disk was lost, the features begin their work on the log.</item>
/// <item>When all checks have passed, the gate opens. New members enter after the checks of the disk and the features; at a founder, after all.</item>
/// <item>A founder ends the founding when the cluster has all its users and settings.</item>
/// </list>
/// </remarks>
#pragma warning disable CA1001 // the stop disposes the watches in two steps
internal sealed class Admission
#pragma warning restore CA1001
{
    private readonly NodeParts _parts;
    private readonly SettingsWatch _settings;
    private readonly LineWatch _lines;
    private readonly LostDiskWatch _lostDisk;
    private readonly NodeScope _scope = NodeScope.Current;
    private Task _checks = Task.CompletedTask;
    private Task _founding = Task.CompletedTask;
    private Task _featuresServing = Task.CompletedTask;

    public Admission(NodeParts parts, SettingsWatch settings, LineWatch lines)
    {
        _parts = parts;
        _settings = settings;
        _lines = lines;
        Startup = new StartupWatch(parts.Engine);
        Rejoin = new Rejoin(parts.Options.DataDirectory, parts.Engine, parts.Strand);
        _lostDisk = new LostDiskWatch(parts.Options, parts.Engine, parts.Store, parts.Gate, parts.Logger, parts.Strand) { MayHaveRemotePeers = !parts.Security.LoopbackOnly };
        parts.WhenOpenToMembers = WhenOpenToMembersAsync;
    }

    public StartupWatch Startup { get; }

    public Rejoin Rejoin { get; }

    /// <inheritdoc cref="LostDiskWatch.Prepare"/>
    public void Prepare() => _lostDisk.Prepare();

    /// <summary>Call it when the node has replayed its log, and before it listens.</summary>
    public async Task BeginAsync(Proposer proposer, IFeatureHost host)
    {
        await _parts.Users.BeginAsync(_parts.Engine, proposer, _lines.HadNotes).WaitAsync(_scope.Failing);
        await _settings.BeginAsync(_parts.Engine, proposer, _lines.HadNotes).WaitAsync(_scope.Failing);
        await _lines.BeginAsync(proposer).WaitAsync(_scope.Failing);
        Startup.Begin(_parts.Users, _settings, _lines.Judged);

        // A member that waits for the upgrade of the others has its users, so its operator can log in for INFO and SHUTDOWN.
        _parts.Gate.KnowsUsers = _parts.Engine.Status.IsBelowLevelMin && _parts.Engine.CanReadLocally(ReadLevel.Local) && !_parts.Users.IsPending;
        _parts.Gate.WaitsForUpgrade = _parts.Engine.Status is { IsBelowLevelMin: true, Members.Count: > 1 };
        _lostDisk.Begin(_parts.Listening.Task);
        _founding = EndFoundingAsync();
        _parts.Features.Start(host);
        _checks = Task.WhenAll([_lostDisk.Confirmed, .. _parts.Features.Admissions]);
        _parts.Gate.FirstChecks = Task.WhenAny(OpenGateAsync(), Task.Delay(_checks.IsCompleted ? TimeSpan.Zero : Limits.FirstChecksTimeMax));
    }

    /// <inheritdoc cref="LostDiskWatch.Poll"/>
    public void Poll(NodeStatus status) => _lostDisk.Poll(status);

    public void OnListening() => _featuresServing = ServeFeaturesAsync();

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
        await steps.RunAsync(_lines);
        await steps.RunAsync(_parts.Users);
        await steps.RunAsync(_settings);
        await steps.RunAsync(() => _founding);
    }

    /// <inheritdoc cref="LostDiskWatch.OrderIfUnused"/>
    public void OrderRejoinIfUnused() => _lostDisk.OrderIfUnused(Rejoin);

    /// <summary>A node that joins would forward its clients' writes. It must not enter a cluster that is about to be deleted either.</summary>
    private async Task WhenOpenToMembersAsync()
    {
        await _checks;
        if (_parts.Engine.IsFounding)
        {
            _ = await Startup.Opened;
        }

        if (_parts.Stranded.IsCompleted || _parts.Gate.Problem is not null)
        {
            var never = new TaskCompletionSource().Task;
            await never;
        }
    }

    /// <summary>A cluster that may be deleted again must leave no history in the archive.</summary>
    private async Task ServeFeaturesAsync()
    {
        try
        {
            if (await _lostDisk.Confirmed)
            {
                _parts.Features.Serve(_parts.Engine, _parts.Machine);
            }
        }
        catch (Exception e)
        {
            _parts.Engine.Fail(e);
        }
    }

    private async Task OpenGateAsync()
    {
        await _checks;
        if (await _lostDisk.Confirmed && await Startup.Opened)
        {
            _parts.Gate.Open();
        }
    }

    private async Task EndFoundingAsync()
    {
        try
        {
            if (await Startup.Opened && await _parts.Users.Settled && await _settings.Settled)
            {
                _parts.Engine.EndFounding();
            }
        }
        catch (IOException e)
        {
            _parts.Engine.Fail(e);
        }
    }
}
