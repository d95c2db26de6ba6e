using KvNode.Raft;
using KvNode.Raft.Snapshots;
using KvNode.Server.Admin;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>The job that decides when a member with a damaged store stops serving and repairs it. Such a member gives no wrong answer: it only fails the
/// commands that touch the damage. So it goes on serving for as long as a repair could not succeed or would cost the quorum, or another member repairs.</summary>
/// <param name="order">Orders the repair, and restarts the node.</param>
internal sealed class DamageWatch(IConsensusEngine engine, Store store, RepairContext repair, MemberTurn turn, DiskRoom room, Action order)
{
    public async Task RunRoundAsync(NodeStatus status)
    {
        if (repair.Health.State != HealthState.Damaged || status.Members.Count < 2)
        {
            turn.Withdraw();
            return;
        }

        var others = await MemberHealth.AskOthersAsync(engine, status);
        await MemberHealth.HandOverAsync(engine, status, others);
        if (FindObstacle(status, others) is { } obstacle)
        {
            turn.Withdraw();
            repair.Log.MustWait(obstacle);
        }
        else if (turn.TryTake(status.NodeId, [.. others.Select(static other => (other.Member.Id, TurnOf(other.Health)))]))
        {
            order();
        }
    }

    /// <summary>A repair restarts the node twice. Two voters that are both up accept that, because they have no better time to wait for.</summary>
    /// <returns>A voter that is down, if the others have no quorum without this node.</returns>
    internal static ulong? FindMissedVoter(ulong self, IReadOnlyList<IReadOnlyList<ulong>> voterSets, HashSet<ulong> othersUp) => voterSets
        .Where(voters => voters.Contains(self) && 2 * voters.Count(othersUp.Contains) <= voters.Count)
        .SelectMany(static voters => voters)
        .Where(voter => voter != self && !othersUp.Contains(voter))
        .Select(static voter => (ulong?)voter)
        .FirstOrDefault();

    private static TurnState? TurnOf(MemberHealth? other) => other is { State: HealthState.Repairing } ? TurnState.Working : other?.Turn;

    private string? FindObstacle(NodeStatus status, (RaftMember Member, MemberHealth? Health)[] others)
    {
        if (!Array.Exists(others, static other => other.Health is { CanSend: true }))
        {
            return repair.Advice.WithoutSender(others, isServing: true);
        }

        if (FindMissedVoter(status.NodeId, status.VoterSets, [.. others.Where(static other => other.Health is not null).Select(static other => other.Member.Id)]) is { } down)
        {
            return $"the voter {Array.Find(others, other => other.Member.Id == down).Member.Address} is down, so the quorum needs this node. Start or replace that voter";
        }

        return room.SpareBytes < store.CompactedBytes ? "the disk has no room for a second store" : null;
    }
}
