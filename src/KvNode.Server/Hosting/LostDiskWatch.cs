using KvNode.Native;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>A member that has lost its disk, and has no <c>--join</c>, bootstraps a second cluster without users. Its clients wait until its former cluster
/// has had the chance to call. After such a call it serves nobody. If no client has written to it, it joins that cluster as a new member.</summary>
/// <remarks>With <c>--cluster-mode</c> the shards see to this. PERSISTED: the empty file <c>unconfirmed</c> in the data directory makes the next start wait too.</remarks>
/// <param name="restart">Asks the node's owner to start a new node.</param>
internal sealed class LostDiskWatch(NodeOptions options, RaftEngine engine, Store store, StartupGate gate, ILogger log, Action restart) : IAsyncDisposable
{
    // Members call a missing one about once a second.
    private static readonly TimeSpan RemoteCallTime = TimeSpan.FromMilliseconds(1500);

    private static readonly TimeSpan LocalPause = TimeSpan.FromMilliseconds(100);

    // A later call must not stop a cluster that is in use.
    private static readonly TimeSpan WatchTime = TimeSpan.FromMinutes(1);

    private readonly string _unconfirmedFile = Path.Combine(options.DataDirectory, DataFiles.Unconfirmed);
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _stop = new();
    private Task _watching = Task.CompletedTask;
    private volatile Task _checking = Task.CompletedTask;
    private volatile bool _isLost;
    private volatile string? _member;
    private long _firstRevision;

    /// <summary>False: a former cluster runs on this machine, and shows itself. So a new node need not wait.</summary>
    public required bool MayHaveRemotePeers { get; init; }

    /// <summary>False: the node has lost its disk, or stops first.</summary>
    public Task<bool> Confirmed { get; private set; } = Task.FromResult(true);

    private bool IsConcerned => options is { Join: null, JoinList.Length: 0, IsClusterMode: false };

    private bool IsExpectedLocally => FormerClusterSearch.IsExpectedLocally(options.Advertise);

    private long Revision
    {
        get
        {
            using var view = store.OpenView();
            return view.Revision;
        }
    }

    /// <summary>Call it before the engine can bootstrap.</summary>
    public void Prepare()
    {
        if (IsConcerned && ClusterRecovery.ClusterOf(options.DataDirectory) == 0 && (MayHaveRemotePeers || IsExpectedLocally))
        {
            SetUnconfirmed(true);
        }
    }

    /// <summary>Call it before the node listens.</summary>
    public void Begin(Task listening)
    {
        var isNew = engine.HasBootstrappedAlone || (File.Exists(_unconfirmedFile) && engine.Status.Members.Count == 1 && !store.HasKeys());
        if (!IsConcerned || !isNew)
        {
            SetUnconfirmed(false);
            return;
        }

        _firstRevision = Revision;
        _watching = WatchAsync(new FormerClusterSearch(engine, options.Advertise));
        Confirmed = ConfirmAsync(listening);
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
        await Task.WhenAll(_watching, Confirmed);
        _stop.Dispose();
    }

    private void SetUnconfirmed(bool isUnconfirmed)
    {
        if (isUnconfirmed == File.Exists(_unconfirmedFile))
        {
            return;
        }

        if (isUnconfirmed)
        {
            DurableFile.Mark(options.DataDirectory, DataFiles.Unconfirmed);
        }
        else
        {
            File.Delete(_unconfirmedFile);
            Libc.SyncDirectory(options.DataDirectory);
        }
    }

    private async Task<bool> ConfirmAsync(Task listening)
    {
        await AwaitCallAsync(listening).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _checking;
        using var locked = _lock.EnterScope();
        if (_isLost || _stop.IsCancellationRequested)
        {
            return false;
        }

        try
        {
            SetUnconfirmed(false);
        }
        catch (IOException e)
        {
            engine.Fail(e);
            return false;
        }

        gate.Problem = null;
        _stop.CancelAfter(WatchTime);
        return true;
    }

    private async Task AwaitCallAsync(Task listening)
    {
        if (IsExpectedLocally)
        {
            gate.Problem = "another node on this machine has a member at this address, and has not called yet";
            Log.MemberExpectedHere(log, gate.Problem);
            while (!_isLost && IsExpectedLocally)
            {
                await Task.Delay(LocalPause, _stop.Token);
            }
        }

        if (MayHaveRemotePeers && !_isLost)
        {
            await listening.WaitAsync(_stop.Token);
            await Task.Delay(RemoteCallTime, RunningTime.Shared, _stop.Token);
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
