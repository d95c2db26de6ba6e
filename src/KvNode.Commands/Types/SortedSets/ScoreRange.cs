using System.Buffers.Binary;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Scores from one bound to the other.</summary>
internal readonly record struct ScoreRange(double Min, double Max)
{
    public static ScoreRange All => new(double.NegativeInfinity, double.PositiveInfinity);

    /// <summary>The lower bound is not in the range.</summary>
    public bool MinExclusive { get; init; }

    /// <summary>The upper bound is not in the range.</summary>
    public bool MaxExclusive { get; init; }

    public bool IsEmpty => !(Min <= Max) || (Min == Max && (MinExclusive || MaxExclusive));
}

/// <summary>Scores as eight bytes whose order is that of the numbers. PERSISTED.</summary>
internal static class ScoreBytes
{
    public const int Length = sizeof(ulong);

    private const ulong SignBit = 1UL << 63;

    /// <param name="steps">So many scores behind this one: 1 gives an exclusive bound.</param>
    public static void Write(Span<byte> target, double score, uint steps = 0)
    {
        // -0 has other bits than 0 and is equal to it.
        var bits = BitConverter.DoubleToUInt64Bits(score == 0 ? 0 : score);
        BinaryPrimitives.WriteUInt64BigEndian(target, ((bits & SignBit) != 0 ? ~bits : bits | SignBit) + steps);
    }

    public static double Read(ReadOnlySpan<byte> source)
    {
        var bits = BinaryPrimitives.ReadUInt64BigEndian(source);
        return BitConverter.UInt64BitsToDouble((bits & SignBit) != 0 ? bits & ~SignBit : ~bits);
    }
}
