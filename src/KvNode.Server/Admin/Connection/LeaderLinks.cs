using System.Buffers.Binary;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>Tells whether the leader has lost its link to a member. Such a member can serve no write and no linearizable read.</summary>
/// <remarks>ON THE WIRE: the question is <c>unlinked</c> and the member's u64 id, little-endian. The answer is the byte 1 for yes, and else empty.</remarks>
internal static class LeaderLinks
{
    private static ReadOnlySpan<byte> Question => "unlinked"u8;

    /// <returns>False also when no leader answers.</returns>
    public static async Task<bool> IsLostAsync(IConsensusEngine engine, ulong member)
    {
        var status = engine.Status;
        if (status.LeaderId == 0 || status.LeaderId == status.NodeId || status.LeaderId == member)
        {
            return IsLost(status, member);
        }

        var question = new byte[Question.Length + sizeof(ulong)];
        Question.CopyTo(question);
        BinaryPrimitives.WriteUInt64LittleEndian(question.AsSpan(Question.Length), member);
        return await engine.AskHostAsync(status.LeaderId, question) is [1];
    }

    /// <returns>Null for another question.</returns>
    public static byte[]? Answer(IConsensusEngine engine, ReadOnlySpan<byte> question)
    {
        if (question.Length != Question.Length + sizeof(ulong) || !question.StartsWith(Question))
        {
            return null;
        }

        return IsLost(engine.Status, BinaryPrimitives.ReadUInt64LittleEndian(question[Question.Length..])) ? [1] : [];
    }

    private static bool IsLost(NodeStatus status, ulong id) => status.Role == RaftRole.Leader && !status.Members.Any(member => member.Id == id && status.IsReachable(member));
}
