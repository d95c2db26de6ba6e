using System.Buffers.Binary;
using KvNode.Raft;

namespace KvNode.Archive.Writing;

/// <summary>
/// A stopping node leaves its entries to a leader that has them in its log and is not stopping. That leader follows the same rule when it stops,
/// so some node uploads each acknowledged write, in whatever order the nodes stop.
/// </summary>
internal static class UploadHandOver
{
    /// <summary>A member that is stopping or has no archive answers nothing.</summary>
    public static MemberQuestion Question { get; } = new("archive.applied", ArgumentShape.None, firstRelease: "1.2.0");

    public static byte[] Answer(ulong appliedIndex)
    {
        var answer = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(answer, appliedIndex);
        return answer;
    }

    public static async Task<bool> LeaderTakesAsync(IConsensusEngine engine, ulong index) =>
        engine.Status is { Role: not RaftRole.Leader, LeaderId: not 0 and var leader }
        && await engine.AskHostAsync(leader, Question.Encode()) is { Length: sizeof(ulong) } answer
        && BinaryPrimitives.ReadUInt64LittleEndian(answer) >= index;
}
