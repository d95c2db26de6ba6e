using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>The job of a repairing member: it waits for its turn, and asks a sound member for a snapshot until one has arrived. Any member can send it,
/// because the leader may be the one with the damage. A sender that finds damage of its own stops offering, and the next round asks another.</summary>
/// <param name="giveUp">Restarts the node on its old store.</param>
/// <param name="fail">Ends the node.</param>
internal sealed class SnapshotFetch(IConsensusEngine engine, RepairMark mark, string markPath, MemberTurn turn, Action giveUp, Action<Exception> fail, Action<string> mustWait)
{
    // The links to the members need a moment after the start.
    private const int RoundsBeforeComplaint = 5;

    // A snapshot that was asked for shows as a transfer within so many rounds.
    private const int RoundsToBegin = 3;

    private int _round;
    private int _attempts;
    private volatile int _waitsUntil;

    /// <summary>A snapshot is on its way, or was just asked for. Any thread.</summary>
    public bool IsReceiving => _waitsUntil > Volatile.Read(ref _round);

    public async Task RunRoundAsync(NodeStatus status)
    {
        var round = Interlocked.Increment(ref _round);
        if (status is { Role: RaftRole.Leader, Members.Count: 1 })
        {
            giveUp();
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
                + $"To repair the store once more, delete '{markPath}'";
            fail(new DiskFormatException(message));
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
            turn.Withdraw();
            if (round > RoundsBeforeComplaint)
            {
                mustWait($"no other member can send a snapshot. That takes one of version 1.4.0 or later with a sound store. To start on the old store, delete '{markPath}'");
            }

            return;
        }

        if (turn.TryTake(status.NodeId, [.. others.Select(static other => (other.Member.Id, TurnOf(other.Health)))]))
        {
            // A member without room must not keep the turn from the others.
            _waitsUntil = round + (status.IsLeftBehind ? 0 : RoundsToBegin);
            turn.Withdraw();
            _ = await engine.AskHostAsync(senders[_attempts++ % senders.Count], MemberHealth.SnapshotQuestion.EncodeNumbers(status.NodeId));
        }
    }

    private static TurnState? TurnOf(MemberHealth? other) => other is { State: not HealthState.Repairing } ? TurnState.Idle : other?.Turn;
}
