using System.Runtime.ExceptionServices;
using KvNode.Raft;
using KvNode.Raft.Identity;
using KvNode.Server.Configuration;
using KvNode.Server.Health;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Runs a node from its start to its stop, for the program and for the library. A node may end so that another one
/// takes its place, as in a repair. <see cref="RunNodesAsync"/> decides that.</summary>
/// <param name="kept">Null: nothing has been read or changed yet.</param>
internal sealed class NodeRunner(NodeOptions options, ILogger target, RestartSettings? kept = null)
{
    private readonly RestartSettings _kept = kept ?? RestartSettings.New();
    private readonly TaskCompletionSource<string> _stop = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly RepairFiles _repair = new(options.DataDirectory);
    private volatile Node? _node;
    private volatile bool _isRepairing;

    public LogFilter Log { get; } = new(target) { LevelMin = (kept?.ApplyTo(options) ?? options).LogLevel };

    /// <summary>Null while a node starts, and after the last one has stopped. Any thread.</summary>
    public Node? Node => _node;

    public bool IsStopping => _stop.Task.IsCompleted;

    /// <summary>Any thread, any number of times.</summary>
    public void Stop(string reason) => _stop.TrySetResult(reason);

    /// <summary>Throws the cause of a failed start, or of a guest's fatal error. The node has released its ports and files by then.</summary>
    /// <param name="listening">Runs whenever a node has read its files and listens.</param>
    /// <returns>As <see cref="Node.IsDrained"/>.</returns>
    public async Task<bool> RunAsync(Action listening)
    {
        try
        {
            return await (options.IsGuest ? NodeScope.RunGuestAsync(() => RunAsGuestAsync(listening)) : RunNodesAsync(listening));
        }
        catch (Exception e)
        {
            if (!TryOrderRepair(e))
            {
                Stop("a fatal error");
                throw;
            }

            // Nobody can tell what the damage has left of the process's state. So the program executes itself again, and a guest gets a new scope.
            if (!options.IsGuest)
            {
                FatalExit.NewHandler(static _ => true, _kept.TryRestart)(e);
            }
        }

        return await RunAsync(listening);
    }

    private async Task<bool> RunAsGuestAsync(Action listening)
    {
        var scope = NodeScope.Current;
        try
        {
            return await RunNodesAsync(listening);
        }
        catch when (scope.Cause is { } cause)
        {
            // Other exceptions only follow from this one.
            ExceptionDispatchInfo.Throw(cause);
            throw;
        }
    }

    private async Task<bool> RunNodesAsync(Action listening)
    {
        WarnOfSettings();
        var start = await PrepareAsync();
        Node? earlier = null;
        while (true)
        {
            var end = await RunOrAdviseAsync(start, earlier, listening);
            NodeScope.Current.ThrowIfFailed();
            switch (end)
            {
                case NodeEnd.Stop stop:
                    Server.Log.Stopped(Log);
                    return stop.IsDrained;
                case NodeEnd.Restart restart:
                    earlier = restart.Stopped;
                    if (earlier.IsUnused)
                    {
                        StateFiles.Delete(start.Options);
                    }

                    start = await PrepareAsync();
                    break;
                case NodeEnd.LogCut:
                    start = await PrepareAsync();
                    break;
                case NodeEnd.LoadRedisFiles load:
                    StateFiles.Delete(start.Options);
                    start = await NodeStart.PrepareAsync(start.Options with { NewNodeId = null }, start.Owner, load.Settings);
                    break;
                case NodeEnd.LeaveUnusedCluster unused:
                    Server.Log.UnusedClusterLeft(Log, $"{unused.ClusterId:x16}");
                    StateFiles.Delete(start.Options);
                    start = start.AsNewMember();
                    break;
                case NodeEnd.ForgetRemoval:
                    RemovedState.SetAside(start.Options, Log);
                    start = start.AsNewMember();
                    break;
                default:
                    throw new InvalidOperationException($"nothing follows {end.GetType().Name}");
            }
        }
    }

    private Task<NodeStart> PrepareAsync()
    {
        _isRepairing = _repair.ReadMark() is { Stage: RepairStage.Due };
        var owner = new NodeOwner(Log, _kept.Changes, () => Stop("SHUTDOWN"), _stop.Task, FatalExit.NewHandler(TryOrderRepair, _kept.TryRestart));
        return NodeStart.PrepareAsync(_kept.ApplyTo(options), owner);
    }

    /// <summary>The node has closed its files when a refusal of its start arrives here.</summary>
    private async Task<NodeEnd> RunOrAdviseAsync(NodeStart start, Node? earlier, Action listening)
    {
        var refused = new RefusedStart(start.Options, _isRepairing, Log);
        try
        {
            return await RunOneAsync(start, earlier, listening);
        }
        catch (LogMissingException e)
        {
            throw new DirectoryNotFoundException(refused.AdviseOnOwner(e.Finding), e);
        }
        catch (LogCorruptException e) when (e.OwnerFinding is { } finding)
        {
            throw new LogCorruptException(refused.AdviseOnOwner(finding));
        }
        catch (LogCorruptException e) when (!NodeScope.Current.HasFailed)
        {
            return await refused.TryCutLogAsync(e, _stop.Task) ? new NodeEnd.LogCut() : new NodeEnd.Stop(IsDrained: false);
        }
        catch (Exception e) when (StoreDamage.Explains(e) && refused.AdviseOnStore(e) is { } advice)
        {
            throw new InvalidDataException(advice, e);
        }
    }

    /// <param name="earlier">The last node that has listened. It may have left connections open.</param>
    private async Task<NodeEnd> RunOneAsync(NodeStart start, Node? earlier, Action listening)
    {
        var node = await Node.OpenAsync(start);
        await using (node)
        {
            if (await node.StartAsync() is { } earlyEnd)
            {
                return earlyEnd;
            }

            _node = node;
            node.Succeed(earlier);
            listening();
            var end = await Task.WhenAny(node.Failed, _stop.Task, node.Restart);
            _node = end == node.Failed ? null : node;
            Server.Log.Stopping(Log, end is Task<string> reason ? await reason : "a fatal error");
        }

        _node = null;
        return IsStopping ? new NodeEnd.Stop(node.IsDrained) : new NodeEnd.Restart(node);
    }

    /// <summary>Damage that has ended a member, or has kept it from starting, is repaired by the next start.</summary>
    /// <returns>True: that start shall follow at once.</returns>
    private bool TryOrderRepair(Exception cause)
    {
        try
        {
            if (_isRepairing || !StoreDamage.Explains(cause) || !new StateNote(options.DataDirectory).AllowsRepair)
            {
                return false;
            }

            _ = _repair.Order(RepairCause.Damage, StoreDamage.FindingOf(cause));
            return !IsStopping;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            Server.Log.RepairMustWait(Log, e.Message);
            return false;
        }
    }

    private void WarnOfSettings()
    {
        string[] inUse = [.. options.RedisFiles.SettingsInUse(options.DataDirectory), .. options.Export is null ? [] : ExportOptions.Names];
        string[] ignored = [.. options.IgnoredSettings.Except(inUse, StringComparer.Ordinal)];
        if (ignored.Length > 0)
        {
            Server.Log.IgnoredSettings(Log, string.Join(", ", ignored));
        }

        foreach (var warning in options.Warnings)
        {
            Server.Log.SettingWarning(Log, warning);
        }
    }
}
