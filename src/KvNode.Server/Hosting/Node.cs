using System.Diagnostics;
using KvNode.Commands;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Health;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>One run of a node. It opens the store, replays the log and listens, and its stop takes all down in the opposite order. That order keeps
/// the parts safe: the engine, for example, applies entries until it stops, so the store closes after it.</summary>
/// <remarks>A node is a <see cref="ServingNode"/> or a <see cref="RepairingNode"/>. Each lists the steps of its start, and this class has those that they share.</remarks>
internal abstract class Node(NodeParts parts) : IAsyncDisposable
{
    private readonly NodeScope _scope = NodeScope.Current;
    private MemoryWatch? _memory;
    private CancellationTokenRegistration _failing;

    /// <summary>Raised on the thread pool, in no fixed order.</summary>
    public event Action<LeaderChange> LeaderChanged
    {
        add => Parts.Engine.LeaderChanged += value;
        remove => Parts.Engine.LeaderChanged -= value;
    }

    /// <summary>Completes, with a reason for the log, when another node must take this one's place. Its owner then disposes it.</summary>
    public Task<string> Restart => Parts.Restart.Task;

    /// <summary>Completes when a guest has met a fatal error. Its owner then disposes it.</summary>
    public Task<Exception> Failed => _scope.Failed;

    /// <summary>The node has stopped, no feature has work left on its log, and no last export has failed.</summary>
    public bool IsDrained { get; private set; }

    /// <summary>The node is stranded with a state that nobody needs. Ask after the stop, because a leader may send it a write until then.</summary>
    public bool IsUnused => Parts.Stranded.IsCompleted && Parts.Engine.IsUnused;

    public INodeControl Control => Parts.Control!;

    protected NodeParts Parts { get; } = parts;

    /// <summary>Completes when the node has the users by which it checks logins.</summary>
    protected abstract Task KnowsUsers { get; }

    /// <summary>Locks the directories, opens the store and creates all parts.</summary>
    public static async Task<Node> OpenAsync(NodeStart start)
    {
        Node? node = null;
        await NodeWork.BlockAsync(() => node = Open(start));
        return node!;
    }

    /// <summary>The caller disposes the node, whatever the result.</summary>
    /// <returns>Null: the node listens. Otherwise its state must make way for another one.</returns>
    public async Task<NodeEnd?> StartAsync()
    {
        _memory = new MemoryWatch(Parts.Options.Memory, () => Parts.MemoryBoundBytes, Parts.Clients, Parts.Stats.Purges, () => Parts.Machine.PresentNeed, Parts.Logger);
        _failing = _scope.Failing.Register(() => Parts.Engine.Fail(_scope.Cause!));
        try
        {
            await using var loading = new ReplayListener(Parts.Options, Parts.Security.Tls, Parts.Engine, Parts.Logger);
            var end = await ReplayAndListenAsync(loading);
            _scope.ThrowIfFailed();
            return end;
        }
        catch (UnusedClusterException unused)
        {
            return new NodeEnd.LeaveUnusedCluster(unused.ClusterId);
        }
        catch (NodeRemovedException) when (Parts.Options.ForgetsRemoval)
        {
            return new NodeEnd.ForgetRemoval();
        }
    }

    /// <summary>Looks at once whether there are new certificates and secrets. Any thread.</summary>
    public void ReadSecurityFiles()
    {
        Parts.Certificates?.Poll(DateTimeOffset.UtcNow, Parts.Engine.Status, isAsked: true);
        Parts.Options.Security.RenewSecrets(Parts.Security.Secrets, Parts.Logger);
        Parts.Features.ReadSecurityFiles();
    }

    /// <summary>Takes the connections that the process's earlier node has left open.</summary>
    public void Succeed(Node? earlier) => earlier?.Parts.Listeners.PassOn(Parts.Listeners, KnowsUsers);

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
        catch (TimeoutException) when (Parts.Files.HasLoss)
        {
            await stopping;
        }
        catch (TimeoutException)
        {
            // A thread may hang in the broken disk. Its memory and the directory must stay until it returns.
            Log.StopIsLate(Parts.Logger, Parts.Options.DataDirectory);
        }
    }

    /// <returns>As <see cref="StartAsync"/>.</returns>
    protected abstract Task<NodeEnd?> ReplayAndListenAsync(ReplayListener loading);

    /// <summary>Ends all work in the background. The engine still runs.</summary>
    protected abstract Task StopJobsAsync(StopSteps steps);

    /// <summary>The node has handed over its leadership and applied its last entry, and its store is still open.</summary>
    /// <returns>False: some of its work has failed, and it has logged why.</returns>
    protected virtual Task<bool> AfterEngineStopsAsync() => Task.FromResult(true);

    /// <summary>Writes files for the next start, when the engine has stopped. A guest that has failed skips it.</summary>
    protected virtual void BeforeStoreCloses()
    {
    }

    /// <inheritdoc cref="BeforeStoreCloses"/>
    protected virtual void AfterStoreCloses()
    {
    }

    protected async Task ReplayAsync(ReplayListener loading, Func<Task> startEngine)
    {
        var storedIndex = Parts.Store.DurableIndex;
        Parts.Store.BeginReplay();
        await loading.AnswerDuringAsync(startEngine(), storedIndex);
        Parts.Store.EndReplay();
        Parts.Store.Reserve.Begin(Parts.Options.DiskReservePercent);
        DirectoryLock[] locks = [Parts.Store.DirectoryLock, .. Parts.Locks];
        Parts.Files.Begin(new FileWatch.Parts(Parts.Store, Parts.Engine, Parts.Machine, locks, () => NodeWork.Queue(static ports => _ = ports.StopAsync(), Parts.Listeners)));
        LogPlace.Note(Parts.Options.DataDirectory, Parts.Options.LogDirectory);
        if (!Parts.Options.HasTcp && Parts.Engine.Status.Members.Count > 1)
        {
            throw new TextFileException("port 0: this node is one of several members, and the others need its TCP port");
        }

        Parts.Machine.LastBeforeStart = Parts.Engine.Status.LastLog;
        Parts.Executor.SlowWrites.FindAddress = id => Parts.Engine.Status.Members.FirstOrDefault(member => member.Id == id).Address;
        Parts.Executor.Cursors.Node = Parts.Engine.Status.NodeId;
    }

    protected async Task ListenAsync(ReplayListener loading, SessionServices services)
    {
        await loading.DisposeAsync();
        await Parts.Listeners.StartAsync(services, Parts.Security.Tls, Parts.Engine.Acceptor);
        Parts.Listening.SetResult();
        Parts.Probes.Poll(Parts.Engine.Status, Parts.Store.Status.FileBytes);
    }

    private static Node Open(NodeStart start)
    {
        var options = start.Options;
        var opened = new Stack<IDisposable?>([start.Security.Tls]);
        try
        {
            if (!NodeOptions.IsSameDirectory(options.LogDirectory, options.DataDirectory))
            {
                opened.Push(DirectoryLock.Acquire(options.LogDirectory));
            }

            var repair = new RepairContext(options, start.Owner.Log);
            return repair.Mark is { Stage: RepairStage.Due } mark ? RepairingNode.Open(start, repair, mark, opened) : ServingNode.Open(start, repair, opened);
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

    private async Task StopAsync()
    {
        var clock = Stopwatch.StartNew();
        await NodeWork.BlockAsync(Parts.Files.BeginStop);
        Parts.Gate.Abandon();
        if (_scope.HasFailed)
        {
            _ = Parts.Listeners.StopAsync();
        }

        var steps = new StopSteps(_scope, Parts.Logger);
        await StopJobsAsync(steps);
        _memory?.Dispose();
        await Parts.Features.StopAsync(steps);
        await steps.RunAsync(() => Parts.Engine.HandOverAsync().AsTask());
        await steps.RunAsync(Parts.Listeners.StopAsync);
        var clients = clock.ElapsedMilliseconds;
        await steps.RunAsync(async () => IsDrained = await Parts.Features.DrainAsync());
        await steps.RunAsync(Parts.Engine);
        await _failing.DisposeAsync();
        var log = clock.ElapsedMilliseconds;
        await steps.RunAsync(async () => IsDrained &= await AfterEngineStopsAsync());
        await steps.RunBlockingAsync(() => UnlessFailed(BeforeStoreCloses), Parts.Machine.Dispose, Parts.Store.Dispose);
        await steps.RunBlockingAsync(LogEnd, () => UnlessFailed(AfterStoreCloses));
        Array.ForEach(Parts.Locks, static held => held.Dispose());
        Parts.Security.Tls?.Dispose();

        void LogEnd()
        {
            if (Parts.Store.AppliedIndex > Parts.Store.DurableIndex && !_scope.HasFailed)
            {
                Log.LeftUnflushed(Parts.Logger, Parts.Store.AppliedIndex - Parts.Store.DurableIndex);
            }

            Log.Ended(Parts.Logger, clients, log - clients, clock.ElapsedMilliseconds - log);
        }
    }

    private void UnlessFailed(Action write)
    {
        if (!_scope.HasFailed)
        {
            write();
        }
    }
}
