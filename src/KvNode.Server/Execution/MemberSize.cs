using System.Buffers.Binary;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>A member's count of live bytes, as it tells the others.</summary>
internal static class MemberSize
{
    /// <summary>ON THE WIRE. Earlier releases take it for a question about an unknown cursor, and their answer is empty.</summary>
    public static ReadOnlyMemory<byte> Question { get; } = "s"u8.ToArray();

    /// <summary>Null for an answer without a count. A newer program may add fields.</summary>
    public static long? Decode(ReadOnlySpan<byte> answer) => BinaryPrimitives.TryReadInt64LittleEndian(answer, out var bytes) ? bytes : null;

    /// <summary>ON THE WIRE: the number, little-endian; nothing while it is not exact.</summary>
    public static byte[] Encode(LiveSize size)
    {
        var answer = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(answer, size.Bytes);
        return size.IsExact ? answer : [];
    }
}
