using KvNode.Raft.Engine;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>A member that has lost its disk, and has no <c>--join</c>, bootstraps a second cluster without users. When its former cluster calls, it
/// stops serving. If no client has written to it, it joins that cluster as a new member.</summary>
/// <remarks>With <c>--cluster-mode</c> the shards see to this.</remarks>
/// <param name="restart">Asks the node's owner to start a new node.</param>
internal sealed class LostDiskWatch(RaftEngine engine, Store store, StartupGate gate, ILogger log, Action restart) : IAsyncDisposable
{
    // Members call a missing one about once a second.
    private static readonly TimeSpan AdmissionDelay = TimeSpan.FromMilliseconds(1500);

    private static readonly TimeSpan LocalPause = TimeSpan.FromMilliseconds(100);

    // A later call must not stop a cluster that is in use.
    private static readonly TimeSpan WatchTime = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _stop = new();
    private Task _watching = Task.CompletedTask;
    private volatile Task _checking = Task.CompletedTask;
    private volatile bool _isLost;
    private volatile string? _member;
    private long _firstRevision;

    /// <summary>Clients wait for this, so that the former cluster can call first.</summary>
    public Task Admission { get; private set; } = Task.CompletedTask;

    private long Revision
    {
        get
        {
            using var view = store.OpenView();
            return view.Revision;
        }
    }

    /// <summary>Call it before the node listens.</summary>
    /// <param name="mayHaveRemotePeers">False: a former cluster runs on this machine, and shows itself. So a new node need not wait.</param>
    public void Begin(NodeOptions options, Task listening, bool mayHaveRemotePeers)
    {
        if (engine.HasBootstrappedAlone && !options.IsClusterMode)
        {
            _firstRevision = Revision;
            var search = new FormerClusterSearch(engine, options.Advertise);
            _watching = WatchAsync(search);
            Admission = AdmitAfterAsync(mayHaveRemotePeers ? AwaitRemoteCallAsync(listening) : AwaitLocalCallAsync(search));
        }
    }

    /// <summary>Call it after the engine has stopped, because a write may be in flight until then.</summary>
    public void OrderIfUnused(Rejoin rejoin)
    {
        if (_member is { } member && Revision == _firstRevision)
        {
            _ = rejoin.Begin(member, keepsId: false);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_watching, Admission);
        _stop.Dispose();
    }

    private async Task AdmitAfterAsync(Task waiting)
    {
        await waiting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _checking;
        lock (_lock)
        {
            if (!_isLost)
            {
                gate.Problem = null;
                _stop.CancelAfter(WatchTime);
            }
        }
    }

    private async Task AwaitRemoteCallAsync(Task listening)
    {
        await listening.WaitAsync(_stop.Token);
        await Task.Delay(AdmissionDelay, RunningTime.Shared, _stop.Token);
    }

    private async Task AwaitLocalCallAsync(FormerClusterSearch search)
    {
        if (!search.IsExpectedLocally())
        {
            return;
        }

        gate.Problem = "another node on this machine has a member at this address, and has not called yet";
        Log.MemberExpectedHere(log, gate.Problem);
        while (!_isLost && search.IsExpectedLocally())
        {
            await Task.Delay(LocalPause, _stop.Token);
        }
    }

    private async Task WatchAsync(FormerClusterSearch search)
    {
        try
        {
            while (_member is null)
            {
                _checking = CheckAsync(search, await search.NextCallerAsync(_stop.Token));
                await _checking;
            }
        }
        catch (OperationCanceledException)
        {
            // The time is over, or the node stops.
        }
    }

    private async Task CheckAsync(FormerClusterSearch search, string caller)
    {
        if (engine.Status.Members.Count > 1 || await search.AskAsync(caller, _stop.Token) is not { } former)
        {
            return;
        }

        lock (_lock)
        {
            if (!_isLost)
            {
                var problem = $"{former.Member} says that a member of cluster {former.Id:x16} has this address, so a disk is lost";
                gate.Close(problem);
                _isLost = true;
                _stop.CancelAfter(Timeout.InfiniteTimeSpan);
                Log.DiskLost(log, problem, Revision - _firstRevision);
            }
        }

        if (former.HasLeader)
        {
            _member = former.Member;
            if (Revision == _firstRevision)
            {
                restart();
            }
        }
    }
}
