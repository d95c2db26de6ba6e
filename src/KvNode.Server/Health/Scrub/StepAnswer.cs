using System.Buffers.Binary;

namespace KvNode.Server.Health;

/// <summary>ON THE WIRE: how far a member is with a step of the scrub.</summary>
internal enum StepState : byte
{
    /// <summary>The member has missed the step, has met damage in it, or has forgotten it.</summary>
    Absent = 0,

    /// <summary>The member has not applied the step's entry yet.</summary>
    Behind = 1,
    Hashing = 2,
    Hashed = 3,
}

/// <summary>A member's result for one step of the scrub. The results are in no log: each member asks the others, and judges only itself.</summary>
/// <param name="Time">How long the member has worked on it. The slowest member sets the pace.</param>
/// <param name="Source">See <see cref="StoreSource"/>.</param>
internal readonly record struct StepAnswer(StepState State, ulong Digest = 0, TimeSpan Time = default, ulong Source = StoreSource.Unknown)
{
    private const int SourceAt = 1 + sizeof(ulong) + sizeof(long);
    private const int Bytes = SourceAt + sizeof(ulong);

    /// <summary>Its argument is the index of the step's entry.</summary>
    public static MemberQuestion VoteQuestion { get; } = new("scrub vote", ArgumentShape.Numbers(1), firstRelease: "1.5.0");

    /// <summary>A member that does not answer is <see cref="StepState.Absent"/>.</summary>
    public static StepAnswer Decode(ReadOnlySpan<byte> answer)
    {
        if (answer.Length < Bytes)
        {
            return default;
        }

        var time = new TimeSpan(BinaryPrimitives.ReadInt64LittleEndian(answer[9..]));
        var source = BinaryPrimitives.ReadUInt64LittleEndian(answer[SourceAt..]);
        return new StepAnswer((StepState)answer[0], BinaryPrimitives.ReadUInt64LittleEndian(answer[1..]), time, source);
    }

    /// <summary>ON THE WIRE: the state, the digest, the time in units of 100 ns, and the source, little-endian.</summary>
    public byte[] Encode()
    {
        var answer = new byte[Bytes];
        answer[0] = (byte)State;
        BinaryPrimitives.WriteUInt64LittleEndian(answer.AsSpan(1), Digest);
        BinaryPrimitives.WriteInt64LittleEndian(answer.AsSpan(9), Time.Ticks);
        BinaryPrimitives.WriteUInt64LittleEndian(answer.AsSpan(SourceAt), Source);
        return answer;
    }
}
