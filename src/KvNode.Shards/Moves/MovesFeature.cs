using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Shards.Copy;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Moves.Room;
using KvNode.Shards.Records;
using KvNode.Storage;

namespace KvNode.Shards.Moves;

/// <summary>Slots move between shards. It stores what the <see cref="MoveSteps"/> decide, and starts the leader's jobs.</summary>
/// <remarks>As a key index it follows only the commands that remove all keys, and only during an import.</remarks>
internal sealed class MovesFeature : IFeature, IMoves, IKeyIndex
{
    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private ClusterState _cluster = null!;
    private volatile MoveState _state = MoveState.Empty;
    private volatile MoveProgress? _progress;
    private TaskCompletionSource _news = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // A cluster that has never moved a slot has no leader jobs. Null before the start, and after the stop.
    private Func<LeaderJobs<ulong, ShardJob>>? _startJobs;
    private LeaderJobs<ulong, ShardJob>? _jobs;
    private ShardJob? _reserve;

    // Null before the start.
    private volatile IFeatureHost? _host;
    private volatile ImportGate? _gate;

    // The apply thread's.
    private WriteView? _view;
    private bool _isFlushed;

    public static CommandSpec[] Commands => MigrationCommands.Table;

    public static CommandSpec[] NodeCommands => MoveLogCommands.Table;

    public ShardCommand[] ShardCommands => MoveLinkCommands.Table;

    /// <summary>As this node has applied it. Views show it when the present batch has ended. Any thread.</summary>
    public MoveState State => _state;

    /// <summary>Null unless this node runs an attempt.</summary>
    public MoveProgress? Progress
    {
        get => _progress;
        set => _progress = value;
    }

    /// <summary>Says why this leader cannot delete the leftovers now; empty: it can.</summary>
    public string TrimObstacle { get; set; } = "";

    /// <exception cref="ShardErrorException">The node has not started yet.</exception>
    public ImportGate Gate => _gate ?? throw new ShardErrorException("TRYAGAIN the node is starting");

    /// <summary>Completes at the next change of the state, or at <see cref="Wake"/>. Read it before the state.</summary>
    public Task News => Volatile.Read(ref _news).Task;

    /// <summary>Made at the first step of a move. The apply thread's.</summary>
    public MovedExpiry Expiry => field ??= new MovedExpiry();

    public SlotSet Hidden => _state.Leftovers.Slots.Union(_state.Leftovers.Kept);

    public ulong SealEpoch => _state.Current?.Seal.Epoch ?? 0;

    public IKeyIndex KeyIndex => this;

    /// <summary>An import is open.</summary>
    public bool IsOn { get; private set; }

    public InfoSection[] InfoSections => _cluster.Shards.HasOthers ? [new("Moves", MoveReport.WriteInfo)] : [];

    public void Attach(ClusterState state) => _cluster = state;

    public void Load(KeyspaceView view) => Publish(view, MoveRecords.Load(view));

    /// <summary>A FLUSHALL that is taken back has dropped no import.</summary>
    public void Undo(WriteView view)
    {
        _isFlushed = false;
        if (!_state.Imports.IsEmpty)
        {
            Load(view);
        }
    }

    public void BeginCluster(WriteView view, NewCluster cluster)
    {
        if (IsOn || _state.Jobs.Exists(static job => job.Phase < JobPhase.Trimming))
        {
            cluster.SwitchedOff?.Invoke("the moves of slots");
        }

        Recover(view);
    }

    public void Recover(WriteView view)
    {
        var steps = BeginSteps(view);
        steps.Recover();
        EndSteps(view, steps);
    }

    public void Start(IFeatureHost host, TimeProvider time)
    {
        Func<CancellationToken, Task>[] jobs = [stop => new MoveLeader(host, time).RunAsync(stop), new Trimmer(host, time).RunAsync];
        Dictionary<string, ulong> wanted = new(StringComparer.Ordinal) { ["driver"] = 0, ["trimmer"] = 1 };
        lock (_lock)
        {
            _startJobs = () => new(host, time, PollPeriod, () => wanted, job => new ShardJob(jobs[job], host.Fail));
            _reserve = host.IsClusterMode ? new ShardJob(new MoveReserves(host, time).RunAsync, host.Fail) : null;
        }

        (_host, _gate) = (host, new ImportGate(host, time));
        host.Store.Size.ImportedBytes = _state.ImportedBytes;
        StartJobs();
    }

    public byte[] AnswerRoom(ReadOnlySpan<byte> argument) => _host is { } host ? MemberRoom.Answer(host, MemberQuestion.NumberIn(argument)) : [];

    public void WriteMetrics(MetricsText text, IFeatureHost host)
    {
        if (_cluster.Shards.HasOthers)
        {
            MoveReport.WriteMetrics(text, _state, _progress);
        }
    }

    public void Stop()
    {
        lock (_lock)
        {
            _startJobs = null;
        }

        _jobs?.Stop();
        using var reserve = Interlocked.Exchange(ref _reserve, null);
        reserve?.Stop();
        reserve?.Wait();
    }

    /// <summary>Any thread.</summary>
    public void Wake() => Interlocked.Exchange(ref _news, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

    /// <summary>The apply thread's. Nothing changes before <see cref="EndSteps"/>.</summary>
    public MoveSteps BeginSteps(WriteView view) => new(_state, SlotTable.In(view) ?? SlotTable.AllServed, view.Revision, view.WallMs);

    public void EndSteps(WriteView view, MoveSteps steps)
    {
        if (_state.OpenImport is { } before && steps.State.Imports[before.Source] is var after && (after.Attempt != before.Attempt || !after.IsOpen))
        {
            if (after.Status == ImportStatus.Taken)
            {
                SlotImport.Take(view, steps.Revision, steps.ClockMs);
            }
            else
            {
                SlotImport.Drop(view);
            }
        }

        if (steps.Table != (SlotTable.In(view) ?? SlotTable.AllServed))
        {
            _cluster.Records.Change(view, steps.Table);
        }

        MoveRecords.Save(view, steps.State, _state);
        Publish(view, steps.State);
    }

    public SlotSet? Leaving => _state.Current?.Slots;

    public bool IsBusy(KeyspaceView view) => _state is not { Current: null, OpenImport: null, Leftovers.Slots.IsEmpty: true };

    public bool KeepsHiddenKeys(KeyspaceView view) => SlotTable.In(view) is { } table && (table.IsHandingOver || table.HasImported || MoveRecords.HasLeftovers(view));

    public async Task DropAllAsync(ShardConnection other, CancellationToken cancellation)
    {
        var drop = new TargetStep.Drop(_cluster.Shards.Own?.Id ?? 0, TargetStep.Drop.AnyAttempt, "the source was recovered or restored");
        await other.SendAsync(MoveWords.Encode(drop), cancellation);
        if (MoveWords.AnswerOf(await other.ReadAsync(cancellation)) is { Status: not ImportStatus.Dropped } answer)
        {
            throw new IOException(answer.Message);
        }
    }

    public void Trim(WriteView view, SlotSet slots)
    {
        var steps = BeginSteps(view);
        steps.AddLeftovers(slots);
        EndSteps(view, steps);
    }

    public void Leave(WriteView view)
    {
        var steps = BeginSteps(view);
        steps.Leave();
        EndSteps(view, steps);
    }

    /// <summary>The pieces so far were stored by the old offset, so the source must begin again.</summary>
    public void StepClock(WriteView view)
    {
        if (_state.OpenImport is not null)
        {
            var steps = BeginSteps(view);
            steps.DropImport(ImportStatus.Dropped, "the target's clock has stepped");
            EndSteps(view, steps);
        }
    }

    public void BeginCommand(WriteView view) => _view = view;

    public void EndCommand()
    {
        if (_isFlushed)
        {
            _isFlushed = false;
            var steps = BeginSteps(_view!);
            steps.DropImport(ImportStatus.Dropped, "all keys of the target were deleted");
            EndSteps(_view!, steps);
        }
    }

    public void Changing(int database, ReadOnlySpan<byte> key)
    {
    }

    public void Clearing(int database) => _isFlushed |= database == 0;

    public void Replacing(int database) => Clearing(database);

    public void Swapping(int first, int second) => Clearing(Math.Min(first, second));

    private void Publish(KeyspaceView view, MoveState state)
    {
        view.KeepTime(state.Current is { Phase: JobPhase.Sealed } job ? view.ClockOffset.FromWall(job.Seal.ClockMs) : long.MaxValue);
        if (_host?.Store is { } store)
        {
            store.Size.ImportedBytes = state.ImportedBytes;
            if ((IsOn && state.OpenImport is null) || (state.Leftovers.Slots.IsEmpty && !_state.Leftovers.Slots.IsEmpty))
            {
                // Without maxmemory, only a flush counts the keys that have come or gone.
                store.RequestFlush();
            }
        }

        (_state, IsOn) = (state, state.OpenImport is not null);
        Wake();
        StartJobs();
    }

    private void StartJobs()
    {
        if (_jobs is null && _state != MoveState.Empty)
        {
            lock (_lock)
            {
                _jobs ??= _startJobs?.Invoke();
            }
        }
    }
}

internal static class MovesFeatureAccess
{
    extension(ClusterState state)
    {
        public MovesFeature Moves => state.Feature<MovesFeature>();
    }
}
