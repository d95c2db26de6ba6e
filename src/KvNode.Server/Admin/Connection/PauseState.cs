using System.Buffers.Binary;

namespace KvNode.Server.Admin;

/// <summary>The <see cref="ClusterPause"/> as one member knows it. It is both the argument of the question and the answer.</summary>
/// <remarks>ON THE WIRE, little-endian: u64 stamp, i64 milliseconds, u64 flags (1: known, 2: drained).</remarks>
/// <param name="Stamp">Of the last PAUSE or UNPAUSE. A later one has a higher stamp.</param>
/// <param name="RestMs">0: the pause is over.</param>
/// <param name="IsKnown">See <see cref="ClusterPause.IsKnown"/>.</param>
/// <param name="IsDrained">No write of the member's clients from before the pause can take effect any more.</param>
internal readonly record struct PauseState(ulong Stamp, long RestMs, bool IsKnown, bool IsDrained)
{
    private const int Numbers = 3;
    private const ulong KnownFlag = 1;
    private const ulong DrainedFlag = 2;

    public static MemberQuestion Question { get; } = new("client pause", ArgumentShape.Numbers(Numbers), firstRelease: "1.6.0");

    /// <returns>Null: the member does not answer, or is not ready.</returns>
    public static PauseState? Read(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < Numbers * sizeof(ulong))
        {
            return null;
        }

        var flags = MemberQuestion.NumberIn(bytes, 2);
        var restMs = Math.Max(0, BinaryPrimitives.ReadInt64LittleEndian(bytes[sizeof(ulong)..]));
        return new PauseState(MemberQuestion.NumberIn(bytes), restMs, (flags & KnownFlag) != 0, (flags & DrainedFlag) != 0);
    }

    public byte[] ToQuestion() => Question.EncodeNumbers(Stamp, (ulong)RestMs, (IsKnown ? KnownFlag : 0) | (IsDrained ? DrainedFlag : 0));

    public byte[] ToAnswer() => ToQuestion()[Question.Name.Length..];
}
