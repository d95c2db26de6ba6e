using KvNode.Raft.Engine;
using KvNode.Server.Http;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>A member that has lost its disk, and has no <c>--join</c>, bootstraps a second cluster without users. When its former cluster calls, it
/// stops serving. If no client has written to it, it joins that cluster as a new member.</summary>
/// <remarks>With <c>--cluster-mode</c> the shards see to this.</remarks>
/// <param name="restart">Asks the node's owner to start a new node.</param>
internal sealed class LostDiskWatch(RaftEngine engine, Store store, ILogger log, Action restart) : IReadinessCheck, IAsyncDisposable
{
    // Members call a missing one about once a second.
    private static readonly TimeSpan AdmissionDelay = TimeSpan.FromMilliseconds(1500);

    // A later call must not stop a cluster that is in use.
    private static readonly TimeSpan WatchTime = TimeSpan.FromMinutes(1);

    private readonly CancellationTokenSource _stop = new();
    private Task _watching = Task.CompletedTask;
    private volatile Task _checking = Task.CompletedTask;
    private volatile string? _problem;
    private volatile string? _member;
    private long _firstRevision;

    /// <summary>Clients wait for this, so that the former cluster can call first.</summary>
    public Task Admission { get; private set; } = Task.CompletedTask;

    public string? Problem => _problem;

    /// <summary>Null unless the node can delete its state, and join this member. It is final once the engine has stopped.</summary>
    public string? MemberToJoin => _member is not null && Revision == _firstRevision ? _member : null;

    private long Revision
    {
        get
        {
            using var view = store.OpenView();
            return view.Revision;
        }
    }

    /// <summary>Call it before the node listens.</summary>
    /// <param name="mayHaveRemotePeers">False: it is most likely a single node, whose first start should not wait.</param>
    public void Begin(NodeOptions options, StartupGate gate, bool mayHaveRemotePeers)
    {
        if (engine.HasBootstrappedAlone && !options.IsClusterMode)
        {
            _firstRevision = Revision;
            _stop.CancelAfter(WatchTime);
            _watching = WatchAsync(new FormerClusterSearch(engine, options.Advertise), gate);
            Admission = mayHaveRemotePeers ? AwaitCallsAsync() : Task.CompletedTask;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_watching, Admission);
        _stop.Dispose();
    }

    private async Task AwaitCallsAsync()
    {
        await Task.Delay(AdmissionDelay, RunningTime.Shared, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _checking;
    }

    private async Task WatchAsync(FormerClusterSearch search, StartupGate gate)
    {
        try
        {
            while (_member is null)
            {
                _checking = CheckAsync(search, await search.NextCallerAsync(_stop.Token), gate);
                await _checking;
            }
        }
        catch (OperationCanceledException)
        {
            // The time is over, or the node stops.
        }
    }

    private async Task CheckAsync(FormerClusterSearch search, string caller, StartupGate gate)
    {
        if (engine.Status.Members.Count > 1 || await search.AskAsync(caller, _stop.Token) is not { } former)
        {
            return;
        }

        if (_problem is null)
        {
            gate.Close();
            _stop.CancelAfter(Timeout.InfiniteTimeSpan);
            _problem = $"{former.Member} says that a member of cluster {former.Id:x16} has this address, so a disk is lost";
            Log.DiskLost(log, _problem, Revision - _firstRevision);
        }

        if (former.HasLeader)
        {
            _member = former.Member;
            if (MemberToJoin is not null)
            {
                restart();
            }
        }
    }
}
