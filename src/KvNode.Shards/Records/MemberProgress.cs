using System.Buffers.Binary;
using KvNode.Commands.Table.Features;
using KvNode.Raft;

namespace KvNode.Shards.Records;

/// <summary>How far another member has applied the log. Raft knows only what it has stored, and a new member may take minutes to apply that.</summary>
/// <remarks>ON THE WIRE: the answer is an index of 8 bytes, little-endian.</remarks>
internal static class MemberProgress
{
    public static MemberQuestion Question { get; } = new("applied", ArgumentShape.None, firstRelease: "1.2.0");

    public static byte[] Answer(IFeatureHost host)
    {
        var answer = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(answer, host.RaftStatus.AppliedIndex);
        return answer;
    }

    /// <returns>Null: the member does not tell.</returns>
    public static async Task<ulong?> AskAsync(IFeatureHost host, ulong member)
    {
        var answer = await host.Part<IConsensusEngine>()!.AskHostAsync(member, Question.Encode());

        // The answer may come on the thread that polls the sockets.
        await Task.Yield();
        return answer is { Length: sizeof(ulong) } ? BinaryPrimitives.ReadUInt64LittleEndian(answer) : null;
    }
}
