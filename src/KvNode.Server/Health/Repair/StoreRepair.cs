using KvNode.Commands.Users;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Snapshots;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>Takes one node through its part of a repair. Damage can end an apply or a flush in the middle, and a store may not open at all, so a node
/// does not repair itself in place. It restarts twice within its process:</summary>
/// <remarks>
/// <list type="number">
/// <item>A serving node orders the repair in its <see cref="RepairFiles"/>, and stops. The <see cref="DamageWatch"/> or the scrub decides that, or the
/// node's runner after a fatal error.</item>
/// <item>The next node <see cref="IsRepairing"/>. It has an empty store and a <see cref="StandInMachine"/>, admits no client, and runs the
/// <see cref="SnapshotFetch"/>.</item>
/// <item>The third one starts on the received store, and replays its own log from there. It is on probation until a pass of the scrub is clean.</item>
/// </list>
/// <para>Create it before the store opens, and <see cref="Attach"/> it before the engine starts. Any thread.</para>
/// </remarks>
internal sealed class StoreRepair : IScrubOutcomes
{
    private const string Problem = "the node is repairing its store from another member";

    private readonly NodeOptions _options;
    private readonly ILogger _log;
    private readonly RepairFiles _files;
    private readonly StateNote _note;
    private readonly UsersNote _usersNote;
    private readonly MemberTurn _turn = new(TimeProvider.System);
    private readonly LogRateLimiter _damageLines = new(Limits.FindingLogInterval, TimeProvider.System);
    private readonly TaskCompletionSource<string> _restart = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // As of this node's start.
    private readonly RepairMark? _mark;
    private string? _obstacle;
    private volatile bool _isReceived;

    // Set by Attach.
    private RaftEngine _engine = null!;
    private Store _store = null!;
    private KvStateMachine _machine = null!;
    private UserDirectory _users = null!;
    private StartupGate _gate = null!;
    private SnapshotFetch? _fetch;
    private Func<NodeStatus, Task> _job = null!;

    public StoreRepair(NodeOptions options, ILogger log)
    {
        (_options, _log) = (options, log);
        _files = new RepairFiles(options.DataDirectory);
        _note = new StateNote(options.DataDirectory);
        _usersNote = new UsersNote(options.DataDirectory);
        _mark = _files.ReadMark();
        IsRepairing = _mark is { Stage: RepairStage.Due };
        Health.LastRepairMs = _mark?.UnixMs ?? 0;
        Passes = new ScrubPasses(Health, TimeSpan.FromSeconds(options.ScrubSeconds), TimeProvider.System) { IsOnProbation = _mark is { Stage: RepairStage.Done } };
        if (IsRepairing)
        {
            Health.Note(HealthState.Repairing, _mark!.Finding);
            Log.Repairing(log, _mark.Finding);
        }
        else
        {
            _note.Resume();
        }
    }

    /// <summary>This node is the second one.</summary>
    public bool IsRepairing { get; }

    public StoreHealth Health { get; } = new();

    public ScrubPasses Passes { get; }

    /// <summary>The node has other members. During the replay only its note knows that.</summary>
    public bool HasOthers => _engine.Status.Members is [_, ..] members ? members.Count > 1 : _note.Read() is not null;

    public Rounds Rounds => field ??= new Rounds(RunRoundAsync);

    public string StoreDirectory => IsRepairing ? _files.NewStoreDirectory : _options.DataDirectory;

    /// <summary>Completes, with a reason for the log, when the next node must take this one's place.</summary>
    public Task<string> Restart => _restart.Task;

    /// <summary>The store's options with this class's handlers.</summary>
    public StoreOptions Watch(StoreOptions options) => IsRepairing ? options : options with { Damaged = OnDamage, MadeDurable = _note.Write };

    /// <param name="fail">Ends the node.</param>
    public void Attach(RaftEngine engine, Store store, KvStateMachine machine, UserDirectory users, StartupGate gate, Action<Exception> fail)
    {
        (_engine, _store, _machine, _users, _gate) = (engine, store, machine, users, gate);
        if (IsRepairing)
        {
            gate.KnowsUsers = _usersNote.TryLoad(users);
            users.IsPending = !gate.KnowsUsers;
            gate.Close(Problem);
            _fetch = new SnapshotFetch(engine, _mark!, _files.MarkPath, _turn, GiveUp, fail, MustWait);
            _job = _fetch.RunRoundAsync;
        }
        else
        {
            _job = new DamageWatch(engine, store, Health, _turn, DiskRoom.Of(Store.FolderIn(_options.DataDirectory)), OrderForDamage, MustWait).RunRoundAsync;
        }
    }

    /// <summary>Replays the log into the node's own machine, or into its stand-in.</summary>
    public async Task StartEngineAsync()
    {
        try
        {
            await _engine.StartAsync(IsRepairing ? NewStandIn() : _machine, CancellationToken.None);
        }
        catch (LogCorruptException e) when (IsRepairing)
        {
            throw CannotRepair(e.Message);
        }
        catch (LogCorruptException) when (_note.Read()?.Durable.Index > _store.DurableIndex)
        {
            throw new DiskFormatException($"the store is damaged: it has lost its flushes after entry {_store.DurableIndex}");
        }

        KeepNotes(_engine.Status);
    }

    private async Task RunRoundAsync(NodeStatus status)
    {
        KeepNotes(status);
        _machine.DeclinesLead = Health.State == HealthState.Damaged;

        // A write that replaces a damaged key leaves the old record on disk, where backups and the neighbors' misses meet it until the next flush.
        if (Health.State == HealthState.Damaged && (_store.HasMendableDamage || _store.Status.BufferKeys is > 0 and <= Limits.HealingFlushKeysMax))
        {
            _store.RequestFlush();
        }

        if (_isReceived)
        {
            // Not at once, so that the sender hears of its success.
            _ = _restart.TrySetResult("to go on with the repaired store");
        }
        else if (!Restart.IsCompleted)
        {
            await _job(status);
        }
    }

    public byte[] AnswerHealth()
    {
        // In this order, because the claim ends after the work has begun.
        var turn = _turn.IsClaiming ? TurnState.Claiming : TurnState.Idle;
        return new MemberHealth(Health.State, CanSend, _fetch is { IsReceiving: true } ? TurnState.Working : turn).Encode();
    }

    public byte[] AnswerSnapshot(ReadOnlySpan<byte> argument)
    {
        if (!CanSend)
        {
            return [];
        }

        _engine.SendRepair(MemberQuestion.NumberIn(argument));
        return [1];
    }

    public void OnCleanPass()
    {
        if (Passes.IsOnProbation && TryWrite(() => _files.Advance(RepairStage.Done, RepairStage.Verified)))
        {
            Passes.IsOnProbation = false;
        }
    }

    /// <summary>The node may be giving wrong answers, so it stops serving at once, whatever the other members do.</summary>
    public async Task OnOutvotedAsync(string finding, Func<Task<List<string>>> listKeys)
    {
        if (TryOrder(RepairCause.Difference, finding) is not { } mark)
        {
            // The next pass tries again.
            Health.Note(HealthState.Damaged, finding);
            _gate.Close("the node's store differs from those of the other members");
            return;
        }

        var keys = await listKeys();
        Log.ScrubOutvoted(_log, $"{finding}: {keys[0]}", _files.KeptFolderOf(mark));
        _ = TryWrite(() => _files.WriteDifferences(mark, keys));
        _ = _restart.TrySetResult("to repair the store");
    }

    private bool CanSend => Health.State == HealthState.Ok && _gate.IsOpen && !_engine.Status.IsLoading;

    private void OnDamage(Exception damage)
    {
        Health.Note(HealthState.Damaged, StoreDamage.FindingOf(damage));
        if (_damageLines.TryLog(out var suppressed))
        {
            Log.StoreDamaged(_log, StoreDamage.FindingOf(damage), AdviceOn(damage), suppressed);
        }
    }

    private string AdviceOn(Exception damage)
    {
        if (_note.AllowsRepair)
        {
            return "The node will repair it from another member";
        }

        return damage switch
        {
            DiskFormatException { Key: not null } => "Overwrite or delete the key",
            DiskFormatException { Kind: DamageKind.Mendable } => "The node mends that by itself",
            _ => "A write there would end the node. Stop it, and restore a backup or save the sound keys with kvnode salvage",
        };
    }

    private void KeepNotes(NodeStatus status)
    {
        if (IsRepairing)
        {
            return;
        }

        if (status.Members.Count > 1)
        {
            _usersNote.Follow(_users);
        }

        _note.Follow(status, _store.DurablePosition);
    }

    private void OrderForDamage()
    {
        if (TryOrder(RepairCause.Damage, Health.Finding) is not null)
        {
            _ = _restart.TrySetResult("to repair the store");
        }
    }

    private RepairMark? TryOrder(RepairCause cause, string finding)
    {
        _note.Follow(_engine.Status, _store.DurablePosition);
        RepairMark? mark = null;
        if (_note.AllowsRepair && TryWrite(() => mark = _files.Order(cause, finding)))
        {
            Health.Note(HealthState.Repairing, finding);
            _gate.Close(Problem);
        }

        return mark;
    }

    private StandInMachine NewStandIn() => new(_note.Read() ?? throw CannotRepair("the file 'position' is missing or damaged"), _store, _machine, OnReceived);

    private void OnReceived()
    {
        _files.Advance(RepairStage.Due, RepairStage.Done);
        _isReceived = true;
    }

    /// <summary>The others were removed, or an operator has made this node a cluster of its own. Its old store is all that there is.</summary>
    private void GiveUp()
    {
        _files.Delete();
        _ = _restart.TrySetResult("to go on with the old store, because no other member is left");
    }

    /// <summary>The next start would find damage again by itself, but not a difference. So only that mark stays.</summary>
    private DiskFormatException CannotRepair(string reason)
    {
        if (_mark!.Cause == RepairCause.Damage)
        {
            _files.GiveUp();
        }

        return new DiskFormatException($"{_mark.Finding}. The node cannot repair it: {reason}");
    }

    private bool TryWrite(Action write)
    {
        try
        {
            write();
            return true;
        }
        catch (Exception e) when (e is (IOException and not SyncFailedException) or UnauthorizedAccessException)
        {
            MustWait(e.Message);
            return false;
        }
    }

    /// <summary>An obstacle may last for days, so it is logged once.</summary>
    private void MustWait(string obstacle)
    {
        if (Interlocked.Exchange(ref _obstacle, obstacle) != obstacle)
        {
            Log.RepairMustWait(_log, obstacle);
        }
    }
}
