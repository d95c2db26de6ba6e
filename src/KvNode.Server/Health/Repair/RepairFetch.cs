using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>The job of a repairing member: it waits for its turn, and asks a sound member for a snapshot until one has arrived. Any member can send it,
/// because the leader may be the one with the damage. A sender that finds damage of its own stops offering, and the next round asks another.</summary>
/// <param name="restart">Its completion replaces the node. The result is the reason for the log.</param>
/// <param name="loadUsers">Takes the users of the <see cref="UsersNote"/>, which has changed.</param>
internal sealed class RepairFetch(RepairContext repair, RepairMark mark, RaftEngine engine, Action loadUsers, TaskCompletionSource<string> restart)
{
    public const string Problem = "the node is repairing its store from another member";

    // The links to the members need a moment after the start.
    private const int RoundsBeforeComplaint = 5;

    // A snapshot that was asked for shows as a transfer within so many rounds.
    private const int RoundsToBegin = 3;

    private readonly MemberTurn _turn = new(TimeProvider.System);
    private int _round;
    private int _attempts;
    private volatile int _waitsUntil;
    private volatile bool _isReceived;

    public Rounds Rounds => field ??= new Rounds(RunRoundAsync);

    /// <summary>A snapshot is on its way, or was just asked for. Any thread.</summary>
    private bool IsReceiving => _waitsUntil > Volatile.Read(ref _round);

    /// <summary>Replays the log into a <see cref="StandInMachine"/>, which has the same parameters.</summary>
    public async Task StartEngineAsync(Store store, KvStateMachine idle)
    {
        var noted = repair.Position.Read() ?? throw CannotRepair("the file 'position' is missing or damaged");
        await engine.StartAsync(new StandInMachine(noted, store, idle, OnReceived), CancellationToken.None);
    }

    public byte[] AnswerHealth()
    {
        // In this order, because the claim ends after the work has begun.
        var turn = _turn.IsClaiming ? TurnState.Claiming : TurnState.Idle;
        var fallback = repair.Fallback.IsPossibleAfter(mark) ? FallbackState.Possible : FallbackState.None;
        return new MemberHealth(repair.Health.State, CanSend: false, IsReceiving ? TurnState.Working : turn, fallback).Encode();
    }

    private async Task RunRoundAsync(NodeStatus status)
    {
        if (_isReceived)
        {
            // Not at once, so that the sender hears of its success.
            await repair.Source.AskSenderAsync(engine);
            _ = restart.TrySetResult("to go on with the repaired store");
        }
        else if (!restart.Task.IsCompleted)
        {
            await FetchAsync(status);
            if (status.LeaderId != 0 && await repair.Users.TryFetchAsync(engine, status.LeaderId))
            {
                loadUsers();
            }
        }
    }

    private async Task FetchAsync(NodeStatus status)
    {
        var round = Interlocked.Increment(ref _round);
        if (status is { Role: RaftRole.Leader, Members.Count: 1 })
        {
            GiveUp();
            return;
        }

        var others = await MemberHealth.AskOthersAsync(engine, status);
        await MemberHealth.HandOverAsync(engine, status, others);
        if (mark is { IsRepeated: true, Cause: RepairCause.Damage } && !MayRepeat(status, others, round))
        {
            return;
        }

        if (status.Transfers.Any(static transfer => transfer.Stage == TransferStage.Receive))
        {
            _waitsUntil = round + RoundsToBegin;
        }
        else if (!IsReceiving)
        {
            await AskAsync(status, others, round);
        }
    }

    /// <summary>New damage right after a repair means bad hardware, and further repairs would only hide that. But the cluster may need this vote.</summary>
    private bool MayRepeat(NodeStatus status, (RaftMember Member, MemberHealth? Health)[] others, int round)
    {
        var serving = others.Where(static other => other.Health is { State: not HealthState.Repairing }).Select(static other => other.Member.Id).ToHashSet();
        if (status.VoterSets.Count > 0 && status.VoterSets.All(voters => 2 * voters.Count(serving.Contains) > voters.Count))
        {
            var message = $"{mark.Finding}. The store was repaired just before, so this disk or machine is faulty. Replace it, and start an empty node with --join. "
                + $"To repair the store once more, delete '{repair.Files.MarkPath}'";
            engine.Fail(new DiskFormatException(message));
            return false;
        }

        return round > RoundsBeforeComplaint;
    }

    private async Task AskAsync(NodeStatus status, (RaftMember Member, MemberHealth? Health)[] others, int round)
    {
        // Followers first, so that the leader is spared the work.
        var senders = others.Where(static other => other.Health is { CanSend: true }).Select(static other => other.Member.Id).OrderBy(id => id == status.LeaderId).ToList();
        if (senders.Count == 0)
        {
            _turn.Withdraw();
            if (round > RoundsBeforeComplaint)
            {
                DoWithoutSender(status, others);
            }

            return;
        }

        if (_turn.TryTake(status.NodeId, [.. others.Select(static other => (other.Member.Id, TurnOf(other.Health)))]))
        {
            // A member without room must not keep the turn from the others.
            _waitsUntil = round + (status.IsLeftBehind ? 0 : RoundsToBegin);
            _turn.Withdraw();
            _ = await engine.AskHostAsync(senders[_attempts++ % senders.Count], MemberHealth.SnapshotQuestion.EncodeNumbers(status.NodeId));
        }
    }

    /// <summary>The voter with the lowest id that can fall back does so. The others see it as silent or serving meanwhile, so only one tries at a time.</summary>
    private void DoWithoutSender(NodeStatus status, (RaftMember Member, MemberHealth? Health)[] others)
    {
        var voters = status.VoterSets.SelectMany(static set => set).ToHashSet();
        var isNext = voters.Contains(status.NodeId) && repair.Fallback.IsPossibleAfter(mark) && others.Where(other => voters.Contains(other.Member.Id)).All(IsStuck);
        if (!isNext)
        {
            var orOldStore = mark.Cause == RepairCause.Difference ? $". Or delete '{repair.Files.MarkPath}', to serve from the store that differs" : "";
            repair.Log.MustWait(repair.Advice.WithoutSender(others, isServing: false) + orOldStore);
        }
        else if (status.LeaderId != 0 && status.CommitIndex == status.LastLog.Index)
        {
            FallBack(status.CommitIndex);
        }

        bool IsStuck((RaftMember Member, MemberHealth? Health) other) => other.Health is { State: HealthState.Repairing, Turn: TurnState.Idle } health
            && (health.Fallback != FallbackState.Possible || other.Member.Id > status.NodeId);
    }

    private void FallBack(ulong index)
    {
        try
        {
            repair.Fallback.Begin(mark, index);
            repair.Files.GiveUp();
        }
        catch (Exception e) when (e is (IOException and not SyncFailedException) or UnauthorizedAccessException)
        {
            repair.Log.MustWait(e.Message);
            return;
        }

        repair.Log.OnFallingBack(index);
        _ = restart.TrySetResult("to try the old store");
    }

    private void OnReceived(SnapshotMeta snapshot)
    {
        repair.Source.OnInstalled(snapshot);
        repair.Fallback.End();
        repair.Files.Advance(RepairStage.Due, RepairStage.Done);
        _isReceived = true;
    }

    /// <summary>The others were removed, or an operator has made this node a cluster of its own. Its old store is all that there is.</summary>
    private void GiveUp()
    {
        repair.Files.Delete();
        _ = restart.TrySetResult("to go on with the old store, because no other member is left");
    }

    /// <summary>The next start would find damage again by itself, but not a difference. So only that mark stays.</summary>
    private DiskFormatException CannotRepair(string reason)
    {
        if (mark.Cause == RepairCause.Damage)
        {
            repair.Files.GiveUp();
        }

        return new DiskFormatException($"{mark.Finding}. The node cannot repair it: {reason}");
    }

    private static TurnState? TurnOf(MemberHealth? other) => other is { State: not HealthState.Repairing } ? TurnState.Idle : other?.Turn;
}
