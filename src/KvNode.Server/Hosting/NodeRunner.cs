using System.Runtime.ExceptionServices;
using KvNode.Server.Health;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Runs a node from its start to its stop, for the program and for the library. It replaces a stranded node by a new one, and
/// does the restarts of a <see cref="StoreRepair"/>.</summary>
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
        while (true)
        {
            try
            {
                return await (options.IsGuest ? NodeScope.RunGuestAsync(() => RunAllAsync(listening)) : RunAllAsync(listening));
            }
            catch (Exception e)
            {
                if (!TryOrderRepair(e))
                {
                    Stop("a fatal error");
                    throw;
                }

                // A guest goes on in a new scope. The program cannot tell what the damage has left of its state, so it starts again.
                if (!options.IsGuest)
                {
                    FatalExit.NewHandler(static _ => true, _kept.TryRestart)(e);
                }
            }
        }
    }

    private async Task<bool> RunAllAsync(Action listening)
    {
        WarnOfSettings();
        var node = await RunOneAsync(earlier: null, listening);
        while (!IsStopping)
        {
            node.ForgetIfUnused();
            node = await RunOneAsync(node, listening);
        }

        Server.Log.Stopped(Log);
        return node.IsDrained;
    }

    private async Task<Node> RunOneAsync(Node? earlier, Action listening)
    {
        _isRepairing = _repair.ReadMark() is { Stage: RepairStage.Due };
        var owner = new NodeOwner(Log, _kept.Changes, () => Stop("SHUTDOWN"), _stop.Task, FatalExit.NewHandler(TryOrderRepair, _kept.TryRestart));
        var node = await Node.StartAsync(_kept.ApplyTo(options), owner);
        await using (node)
        {
            _node = node;
            node.Succeed(earlier);
            listening();
            var end = await Task.WhenAny(node.Failed, _stop.Task, node.Restart);
            _node = end == node.Failed ? null : node;
            Server.Log.Stopping(Log, end is Task<string> reason ? await reason : "a fatal error");
        }

        _node = null;
        if (node.Failed.IsCompleted)
        {
            ExceptionDispatchInfo.Throw(await node.Failed);
        }

        return node;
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
        string[] ignored = [.. options.IgnoredSettings.Except(options.RedisFiles.SettingsInUse(options.DataDirectory), StringComparer.Ordinal)];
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
