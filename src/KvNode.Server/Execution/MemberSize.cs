using System.Buffers.Binary;
using System.Text;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>A member's count of live bytes, as it tells the others.</summary>
internal static class MemberSize
{
    private const byte Pending = 0;

    public static MemberQuestion Question { get; } = new("s", ArgumentShape.None, firstRelease: "1.2.0");

    /// <summary>The argument is the name of a limited namespace, or <c>other</c>.</summary>
    public static MemberQuestion NamespaceQuestion { get; } = new("namespace", ArgumentShape.AtLeast(1), firstRelease: "1.6.0");

    public static byte[] Ask(SizeRule rule) => rule.Parts.Groups.HasLimits ? NamespaceQuestion.Encode(Encoding.ASCII.GetBytes(rule.Name)) : Question.Encode();

    /// <summary>Null for an answer without a count. A newer program may add fields.</summary>
    public static long? Decode(ReadOnlySpan<byte> answer) => BinaryPrimitives.TryReadInt64LittleEndian(answer, out var bytes) ? bytes : null;

    /// <summary>The member's count waits for a flush, and so do its own writers.</summary>
    public static bool IsPending(ReadOnlySpan<byte> answer) => answer is [Pending];

    /// <summary>ON THE WIRE: one byte while the count is pending, else the number, little-endian. It is 0 if no flush can make it exact yet.</summary>
    public static byte[] Encode(Store store) => Encode(store.Size.IsExact, store.Size.IsExactAfterFlush, store.Size.Bytes);

    /// <summary>The same for the <see cref="NamespaceQuestion"/>. It is empty for a namespace without a limit here.</summary>
    public static byte[] Encode(Store store, SizeLimits? limits, ReadOnlySpan<byte> name) => limits?.Present.Find(Encoding.ASCII.GetString(name))?.Rule is { } rule
        ? Encode(rule.IsExact, store.Size.AwaitsFlush(rule.Size), rule.Size.Bytes)
        : [];

    private static byte[] Encode(bool isExact, bool isExactAfterFlush, long bytes)
    {
        if (!isExact && isExactAfterFlush)
        {
            return [Pending];
        }

        var answer = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(answer, isExact ? bytes : 0);
        return answer;
    }
}
