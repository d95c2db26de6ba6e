using KvNode.Commands.Users;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Snapshots;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>A serving node's part of a repair. It orders one when the <see cref="DamageWatch"/> or the scrub says so, and keeps the files up to date that
/// a repair needs. It also sends snapshots to members that repair their stores. Any thread.</summary>
/// <param name="restart">Its completion replaces the node. The result is the reason for the log.</param>
internal sealed class RepairOrder(
    RepairContext repair, RaftEngine engine, Store store, KvStateMachine machine, UserDirectory users, StartupGate gate, TaskCompletionSource<string> restart, ILogger log)
    : IScrubOutcomes
{
    private readonly MemberTurn _turn = new(TimeProvider.System);
    private readonly DiskRoom _room = DiskRoom.Of(Store.FolderIn(repair.DataDirectory));
    private readonly Lock _noting = new();
    private bool _hasStopped;

    public Rounds Rounds => field ??= new Rounds(RunRoundAsync);

    private DamageWatch Watch => field ??= new DamageWatch(engine, store, repair, _turn, _room, OrderForDamage);

    private bool CanSend => repair.Health.State == HealthState.Ok && gate.IsOpen && !engine.Status.IsLoading && repair.Fallback.Index == 0;

    /// <summary>Replays the log. A store that is older than its noted position counts as damaged, so that the next start repairs it.</summary>
    public async Task StartEngineAsync()
    {
        machine.SnapshotInstalled = repair.Source.OnInstalled;
        try
        {
            await engine.StartAsync(machine, CancellationToken.None);
        }
        catch (LogCorruptException) when (repair.Position.Read()?.Durable.Index > store.DurableIndex)
        {
            throw new DiskFormatException($"the store is damaged: it has lost its flushes after entry {store.DurableIndex}");
        }

        // A new member must not wait for the next round. If its store broke after a crash in that second, it would not know that others can repair it.
        engine.MembersChanged += KeepNotesUnlessStopped;
        users.Edited += OnUsersEdited;
        KeepNotes();
    }

    /// <summary>After the last poll of <see cref="Rounds"/>, and before the engine stops.</summary>
    public Task StopAsync()
    {
        lock (_noting)
        {
            _hasStopped = true;
        }

        return Rounds.StopAsync();
    }

    /// <summary>Brings the files up to date that a repair needs. A node that does not know its members leaves them as they are.</summary>
    public void KeepNotes()
    {
        lock (_noting)
        {
            var status = engine.Status;
            if (status.Members.Count > 1)
            {
                repair.Users.Follow(users);
            }

            if (status.Members.Count > 0)
            {
                repair.Position.Follow(status, store.DurablePosition);
            }
        }
    }

    public byte[] AnswerHealth()
    {
        // In this order, because the claim ends after the work has begun.
        var turn = _turn.IsClaiming ? TurnState.Claiming : TurnState.Idle;
        return new MemberHealth(repair.Health.State, CanSend, turn, repair.Fallback.Index == 0 ? FallbackState.None : FallbackState.Running).Encode();
    }

    public byte[] AnswerSource(ReadOnlySpan<byte> argument) => repair.Source.Answer(argument, store.DurablePosition.InstalledIndex, engine.Status.NodeId);

    public byte[] AnswerUsers(ReadOnlySpan<byte> argument) => repair.Users.Answer(argument);

    public byte[] AnswerSnapshot(ReadOnlySpan<byte> argument)
    {
        if (!CanSend)
        {
            return [];
        }

        engine.SendRepair(MemberQuestion.NumberIn(argument));
        return [1];
    }

    public void OnCleanPass()
    {
        if (repair.Passes.IsOnProbation && TryWrite(() => repair.Files.Advance(RepairStage.Done, RepairStage.Verified)))
        {
            repair.Passes.IsOnProbation = false;
        }
    }

    /// <summary>The node may be giving wrong answers, so it stops serving at once, whatever the other members do.</summary>
    public async Task OnOutvotedAsync(string finding, Func<Task<List<string>>> listKeys)
    {
        if (TryOrder(RepairCause.Difference, finding) is not { } mark)
        {
            // The next pass tries again.
            repair.Health.Note(HealthState.Damaged, finding);
            gate.Close("the node's store differs from those of the other members");
            return;
        }

        var keys = await listKeys();
        Log.ScrubOutvoted(log, $"{finding}: {keys[0]}", repair.Files.KeptFolderOf(mark));
        _ = TryWrite(() => repair.Files.WriteDifferences(mark, keys));
        _ = restart.TrySetResult("to repair the store");
    }

    private async Task RunRoundAsync(NodeStatus status)
    {
        KeepNotes();
        FinishFallback();
        await repair.Source.AskSenderAsync(engine);
        machine.DeclinesLead = repair.Health.State == HealthState.Damaged;

        // A write that replaces a damaged key leaves the old record on disk, where backups and the neighbors' misses meet it until the next flush.
        if (repair.Health.State == HealthState.Damaged && (store.HasMendableDamage || store.Status.BufferKeys is > 0 and <= Limits.HealingFlushKeysMax))
        {
            store.RequestFlush();
        }

        if (!restart.Task.IsCompleted)
        {
            await Watch.RunRoundAsync(status);
        }
    }

    /// <summary>The flush removes the damaged records that the writes have replaced. A snapshot finds any others.</summary>
    private void FinishFallback()
    {
        var index = repair.Fallback.Index;
        if (index == 0 || store.AppliedIndex < index)
        {
            return;
        }

        if (store.DurableIndex < index)
        {
            store.RequestFlush();
        }
        else if (TryWrite(repair.Fallback.End))
        {
            var findings = repair.Health.Findings;
            if (repair.Health.State == HealthState.Damaged)
            {
                _ = repair.Health.TryClear(findings);
            }

            Log.FellBack(log, index);
        }
    }

    /// <summary>The apply thread has no time for a file.</summary>
    private void OnUsersEdited()
    {
        if (repair.Users.TryOutdate())
        {
            NodeWork.Queue(static order => order.KeepNotesUnlessStopped(), this);
        }
    }

    private void KeepNotesUnlessStopped()
    {
        lock (_noting)
        {
            if (!_hasStopped)
            {
                KeepNotes();
            }
        }
    }

    private void OrderForDamage()
    {
        if (TryOrder(RepairCause.Damage, repair.Health.Finding) is not null)
        {
            _ = restart.TrySetResult("to repair the store");
        }
    }

    private RepairMark? TryOrder(RepairCause cause, string finding)
    {
        KeepNotes();
        RepairMark? mark = null;
        if (repair.Position.AllowsRepair && TryWrite(() => mark = repair.Files.Order(cause, finding)))
        {
            repair.Health.Note(HealthState.Repairing, finding);
            gate.Close(RepairFetch.Problem);
        }

        return mark;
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
            repair.Log.MustWait(e.Message);
            return false;
        }
    }
}
