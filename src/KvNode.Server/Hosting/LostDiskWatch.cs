using System.Diagnostics;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>A member that has lost its disk, and has no <c>--join</c>, bootstraps a second cluster without users. Its clients wait until its former cluster
/// has had the chance to call. After such a call it serves nobody. If no client has written to it, it joins that cluster as a new member.
/// Otherwise it ends, and keeps its files for the operator.</summary>
/// <remarks>The former cluster may be down for days, so the watch lasts through restarts, for as long as the node has its <see cref="LoneMark"/>.
/// With <c>--cluster-mode</c> the shards see to this. PERSISTED: the empty file <c>unconfirmed</c> in the data directory makes the next start wait too.</remarks>
/// <param name="restart">Asks the node's owner to start a new node.</param>
internal sealed class LostDiskWatch(NodeOptions options, RaftEngine engine, Store store, StartupGate gate, ILogger log, Action restart) : IAsyncDisposable
{
    // Members call a missing one about once a second.
    private static readonly TimeSpan RemoteCallTime = TimeSpan.FromMilliseconds(1500);

    private static readonly TimeSpan LocalPause = TimeSpan.FromMilliseconds(100);

    // After this time the cluster may be in use. Only a cluster with a leader stops it then, and not a single forgotten member.
    private static readonly TimeSpan YoungTime = TimeSpan.FromMinutes(1);

    private readonly string _unconfirmedFile = Path.Combine(options.DataDirectory, DataFiles.Unconfirmed);
    private readonly LoneMark _mark = new(options.DataDirectory);
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _stop = new();
    private Task _watching = Task.CompletedTask;
    private volatile Task _checking = Task.CompletedTask;
    private volatile bool _isLost;
    private volatile string? _member;
    private bool _isMarked;

    // Null: an earlier start has begun the cluster, so clients may have written to it.
    private long? _firstRevision;
    private long _confirmedAt;

    /// <summary>False: a former cluster runs on this machine, and shows itself. So a new node need not wait.</summary>
    public required bool MayHaveRemotePeers { get; init; }

    /// <summary>False: the node has lost its disk, or stops first.</summary>
    public Task<bool> Confirmed { get; private set; } = Task.FromResult(true);

    private bool IsConcerned => options is { Join: null, JoinList.Length: 0, IsClusterMode: false };

    private bool IsExpectedLocally => FormerClusterSearch.IsExpectedLocally(options.Advertise);

    private bool IsYoung => _firstRevision is not null && (!Confirmed.IsCompleted || Stopwatch.GetElapsedTime(_confirmedAt) < YoungTime);

    private long Revision
    {
        get
        {
            using var view = store.OpenView();
            return view.Revision;
        }
    }

    /// <summary>Call it before the engine can bootstrap.</summary>
    /// <exception cref="JoinRefusedException">A former cluster has claimed this node.</exception>
    public void Prepare()
    {
        _mark.RefuseStartIfClaimed();
        if (options is not { Join: null, JoinList.Length: 0 } || ClusterRecovery.ClusterOf(options.DataDirectory) != 0)
        {
            return;
        }

        _mark.Set();
        if (IsConcerned && (MayHaveRemotePeers || IsExpectedLocally))
        {
            SetUnconfirmed(true);
        }
    }

    /// <summary>Call it before the node listens.</summary>
    public void Begin(Task listening)
    {
        var isNew = engine.HasBootstrappedAlone || (File.Exists(_unconfirmedFile) && engine.Status.Members.Count == 1 && !store.HasKeys());
        _isMarked = _mark.Exists;
        if (IsConcerned && isNew)
        {
            _firstRevision = Revision;
            _watching = WatchAsync(new FormerClusterSearch(engine, options.Advertise));
            Confirmed = ConfirmAsync(listening);
            return;
        }

        SetUnconfirmed(false);
        if (_isMarked && !options.IsClusterMode)
        {
            _watching = WatchAsync(new FormerClusterSearch(engine, options.Advertise));
        }
    }

    /// <summary>Once a second. An operator who has added a member has accepted this cluster.</summary>
    public void Poll(NodeStatus status)
    {
        if (_isMarked && status.Members.Count > 1)
        {
            _mark.Remove();
            _isMarked = false;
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
        _confirmedAt = Stopwatch.GetTimestamp();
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
            // The node stops.
        }
    }

    private async Task CheckAsync(FormerClusterSearch search, string caller)
    {
        if (engine.Status.Members.Count > 1 || !_mark.Exists || await search.AskAsync(caller, _stop.Token) is not { } former || !(former.HasLeader || IsYoung))
        {
            return;
        }

        var problem = $"{former.Member} says that a member of cluster {former.Id:x16} has this address, so a disk is lost";
        lock (_lock)
        {
            if (!_isLost)
            {
                gate.Close(problem);
                _isLost = true;
                Log.DiskLost(log, problem);
            }
        }

        if (!former.HasLeader)
        {
            return;
        }

        _member = former.Member;
        if (Revision == _firstRevision)
        {
            restart();
        }
        else
        {
            EndForGood(problem, former.Member);
        }
    }

    private void EndForGood(string problem, string member)
    {
        var commands = new OperatorCommands(options.DataDirectory, options.LogDirectory);
        var message = $"{problem}. This node began empty, and has served as a second cluster. It keeps its files, and does not start on them. "
            + $"To make it a member of that cluster again, run {commands.SetAside(member)}. To let it serve as a cluster of its own, run {commands.Recover(options.Advertise)}";
        try
        {
            _mark.NoteClaim(message);
        }
        catch (IOException)
        {
            // The disk may be full. The empty mark stays, so the next call ends the next start too.
        }

        engine.Fail(new JoinRefusedException(message));
    }
}
