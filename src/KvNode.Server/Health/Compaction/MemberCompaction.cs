using System.Buffers.Binary;

namespace KvNode.Server.Health;

/// <summary>A member's answer to another one that wants to give disk space back. A compaction is in no log, because it concerns the files of one node.
/// So without this question all members would compact at once after a FLUSHALL, and a member could drop log that a slower one still needs.</summary>
/// <param name="AppliedIndex">The member needs no entry up to this one from the others.</param>
internal readonly record struct MemberCompaction(TurnState State, ulong AppliedIndex)
{
    private const int Bytes = 1 + sizeof(ulong);

    public static MemberQuestion Question { get; } = new("compaction", ArgumentShape.None, firstRelease: "1.4.0");

    /// <summary>A member that starts or repairs its store gives the empty answer, and may need any entry. A newer program may add fields.</summary>
    public static MemberCompaction Decode(ReadOnlySpan<byte> answer) =>
        answer.Length < Bytes ? default : new MemberCompaction((TurnState)answer[0], BinaryPrimitives.ReadUInt64LittleEndian(answer[1..]));

    /// <summary>ON THE WIRE: the state, and the index, little-endian.</summary>
    public byte[] Encode()
    {
        var answer = new byte[Bytes];
        answer[0] = (byte)State;
        BinaryPrimitives.WriteUInt64LittleEndian(answer.AsSpan(1), AppliedIndex);
        return answer;
    }
}
