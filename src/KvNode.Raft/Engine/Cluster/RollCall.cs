using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>Judges the answers to <see cref="RaftCore.AskPeers"/>, by which a leader learns who is there before it relies on them. Raft thread.</summary>
internal static class RollCall
{
    public static bool HasAnswered(RaftCore core, ulong node, ulong question) =>
        node == core.NodeId || core.Peers.Any(peer => peer.Id == node && peer.EchoedRound >= question);

    /// <returns>Null, or why the cluster could not go on after the change.</returns>
    public static string? Danger(RaftCore core, ConfigurationChange change, ulong question)
    {
        var after = core.Membership.TryApply(change, out var refusal);
        if (after is null || core.Role != CoreRole.Leader)
        {
            // Said by the core itself, if it is still so then.
            return after is null && core.MayChange ? refusal : null;
        }

        var heard = 0;
        foreach (var voter in after.Voters)
        {
            heard += HasAnswered(core, voter, question) ? 1 : 0;
        }

        return heard > after.Voters.Count / 2
            ? null
            : $"of the {after.Voters.Count} voters there would be only {heard} answer: the cluster could not go on";
    }
}
