using KvNode.Raft;
using KvNode.Raft.Snapshots;
using KvNode.Server.Admin;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>The job that decides when a member with a damaged store stops serving and repairs it. Such a member gives no wrong answer: it only fails the
/// commands that touch the damage. So it goes on serving for as long as a repair could not succeed, or another member repairs.</summary>
/// <param name="repair">Orders the repair, and restarts the node.</param>
internal sealed class DamageWatch(IConsensusEngine engine, Store store, StoreHealth health, MemberTurn turn, DiskRoom room, Action repair, Action<string> mustWait)
{
    public async Task RunRoundAsync(NodeStatus status)
    {
        if (health.State != HealthState.Damaged || status.Members.Count < 2)
        {
            turn.Withdraw();
            return;
        }

        var others = await MemberHealth.AskOthersAsync(engine, status);
        await MemberHealth.HandOverAsync(engine, status, others);
        if (FindObstacle(others) is { } obstacle)
        {
            turn.Withdraw();
            mustWait(obstacle);
        }
        else if (turn.TryTake(status.NodeId, [.. others.Select(static other => (other.Member.Id, TurnOf(other.Health)))]))
        {
            repair();
        }
    }

    private static TurnState? TurnOf(MemberHealth? other) => other is { State: HealthState.Repairing } ? TurnState.Working : other?.Turn;

    private string? FindObstacle((RaftMember Member, MemberHealth? Health)[] others)
    {
        if (!Array.Exists(others, static other => other.Health is { CanSend: true }))
        {
            return "no other member can send a snapshot. That takes one of version 1.4.0 or later with a sound store";
        }

        return room.SpareBytes < store.CompactedBytes ? "the disk has no room for a second store" : null;
    }
}
