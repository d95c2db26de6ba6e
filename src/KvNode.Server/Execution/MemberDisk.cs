using System.Buffers.Binary;

namespace KvNode.Server.Execution;

/// <summary>A member's disk, as it tells the others. With the log on a disk of its own, it is the fuller of the two.</summary>
/// <param name="UsedBytes">The node's store and log.</param>
internal sealed record MemberDisk(long UsedBytes, long FreeBytes, long SizeBytes)
{
    private const int Bytes = 4 * sizeof(long);

    public static MemberQuestion Question { get; } = new("d", ArgumentShape.None, firstRelease: "1.1.0");

    /// <summary>When the member wrote its newest backup, in milliseconds since 1970; 0: it has none.</summary>
    public long LastBackupMs { get; init; }

    /// <summary>Null for an answer without a disk. A newer program may add fields.</summary>
    public static MemberDisk? Decode(ReadOnlySpan<byte> answer)
    {
        if (answer.Length < Bytes)
        {
            return null;
        }

        return new MemberDisk(
            BinaryPrimitives.ReadInt64LittleEndian(answer), BinaryPrimitives.ReadInt64LittleEndian(answer[8..]), BinaryPrimitives.ReadInt64LittleEndian(answer[16..]))
        {
            LastBackupMs = BinaryPrimitives.ReadInt64LittleEndian(answer[24..]),
        };
    }

    /// <summary>ON THE WIRE: the three numbers and the time of the backup, little-endian.</summary>
    public byte[] Encode()
    {
        var answer = new byte[Bytes];
        BinaryPrimitives.WriteInt64LittleEndian(answer, UsedBytes);
        BinaryPrimitives.WriteInt64LittleEndian(answer.AsSpan(8), FreeBytes);
        BinaryPrimitives.WriteInt64LittleEndian(answer.AsSpan(16), SizeBytes);
        BinaryPrimitives.WriteInt64LittleEndian(answer.AsSpan(24), LastBackupMs);
        return answer;
    }
}
