using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>Tells whether the leader has lost its link to a member. Such a member can serve no write and no linearizable read.</summary>
/// <remarks>ON THE WIRE: the argument is the member's id. The answer is the byte 1 for yes, and else empty.</remarks>
internal static class LeaderLinks
{
    public static MemberQuestion Question { get; } = new("unlinked", ArgumentShape.Numbers(1), firstRelease: "1.3.0");

    /// <returns>False also when no leader answers.</returns>
    public static async Task<bool> IsLostAsync(IConsensusEngine engine, ulong member)
    {
        var status = engine.Status;
        if (status.LeaderId == 0 || status.LeaderId == status.NodeId || status.LeaderId == member)
        {
            return IsLost(status, member);
        }

        return await engine.AskHostAsync(status.LeaderId, Question.EncodeNumbers(member)) is [1];
    }

    public static byte[] Answer(IConsensusEngine engine, ReadOnlySpan<byte> argument) => IsLost(engine.Status, MemberQuestion.NumberIn(argument)) ? [1] : [];

    private static bool IsLost(NodeStatus status, ulong id) => status.Role == RaftRole.Leader && !status.Members.Any(member => member.Id == id && status.IsReachable(member));
}
