using System.Buffers.Binary;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>A member's count of live bytes, as it tells the others.</summary>
internal static class MemberSize
{
    private const byte Pending = 0;

    public static MemberQuestion Question { get; } = new("s", ArgumentShape.None, firstRelease: "1.2.0");

    /// <summary>Null for an answer without a count. A newer program may add fields.</summary>
    public static long? Decode(ReadOnlySpan<byte> answer) => BinaryPrimitives.TryReadInt64LittleEndian(answer, out var bytes) ? bytes : null;

    /// <summary>The member's count waits for a flush, and so do its own writers.</summary>
    public static bool IsPending(ReadOnlySpan<byte> answer) => answer is [Pending];

    /// <summary>ON THE WIRE: one byte while the count is pending, else the number, little-endian. It is 0 if no flush can make it exact yet.</summary>
    public static byte[] Encode(Store store)
    {
        var isExact = store.Size.IsExact;
        if (!isExact && store.Size.IsExactAfterFlush)
        {
            return [Pending];
        }

        var answer = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(answer, isExact ? store.Size.Bytes : 0);
        return answer;
    }
}
