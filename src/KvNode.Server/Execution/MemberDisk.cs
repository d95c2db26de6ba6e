using System.Buffers.Binary;

namespace KvNode.Server.Execution;

/// <summary>A member's disk, as it tells the others. With the log on a disk of its own, it is the fuller of the two.</summary>
/// <param name="UsedBytes">The node's store and log.</param>
internal sealed record MemberDisk(long UsedBytes, long FreeBytes, long SizeBytes)
{
    private const int Bytes = 3 * sizeof(long);

    public static MemberQuestion Question { get; } = new("d", ArgumentShape.None, firstRelease: "1.1.0");

    /// <summary>Null for an answer without a disk. A newer program may add fields.</summary>
    public static MemberDisk? Decode(ReadOnlySpan<byte> answer) => answer.Length < Bytes ? null : new MemberDisk(
        BinaryPrimitives.ReadInt64LittleEndian(answer), BinaryPrimitives.ReadInt64LittleEndian(answer[8..]), BinaryPrimitives.ReadInt64LittleEndian(answer[16..]));

    /// <summary>ON THE WIRE: the three numbers, little-endian.</summary>
    public byte[] Encode()
    {
        var answer = new byte[Bytes];
        BinaryPrimitives.WriteInt64LittleEndian(answer, UsedBytes);
        BinaryPrimitives.WriteInt64LittleEndian(answer.AsSpan(8), FreeBytes);
        BinaryPrimitives.WriteInt64LittleEndian(answer.AsSpan(16), SizeBytes);
        return answer;
    }
}
