using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace KvNode.Commands.Types.Strings.HyperLogLogs;

/// <summary>Redis's format of a HyperLogLog: an estimate of how many different elements a set has, in 12 KB or less.</summary>
/// <remarks><code>
/// header = "HYLL" encoding:1 0:3 count:8         little-endian; its highest bit says that the count is old
/// dense  = 16,384 registers of 6 bits, each from its lowest bit on
/// sparse = opcodes for all registers in their order:
///          00llllll            l + 1 registers are 0
///          01llllll llllllll   the same, for longer runs
///          1vvvvvll            l + 1 registers are v + 1
/// </code>
/// Each element belongs to one register. That keeps the highest rank of its elements: how many zeros their hashes begin with, plus one.</remarks>
internal static class HyperLogLog
{
    public const int Registers = 16_384;
    public const int HeaderBytes = 16;
    public const int DenseBytes = HeaderBytes + (Registers * 6 / 8);
    public const byte Dense = 0;
    public const byte Sparse = 1;

    private const int IndexBits = 14;
    private const int RankMax = 64 - IndexBits + 1;
    private const int EncodingAt = 4;
    private const int CountAt = 8;
    private const ulong CountIsOld = 1UL << 63;

    // Sixteen registers in the dense form.
    private const int PackedBytes = 12;

    // The values that a register can have.
    private const int Ranks = 64;

    // 1 / (2 ln 2)
    private const double Alpha = 0.721347520444481703680;

    /// <summary>One without elements.</summary>
    public static ReadOnlySpan<byte> Empty =>
        [(byte)'H', (byte)'Y', (byte)'L', (byte)'L', Sparse, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x7f, 0xff];

    // The bits of every second group of one, two and four registers, before that group is moved apart.
    private static Vector128<ulong> Ones => Vector128.Create(0x003F_003F_003F_003FUL);

    private static Vector128<ulong> Twos => Vector128.Create(0x0000_0FFF_0000_0FFFUL);

    private static Vector128<ulong> Fours => Vector128.Create(0x0000_0000_00FF_FFFFUL);

    /// <summary>True when a string begins as one does. A sparse one may still be damaged.</summary>
    public static bool IsOne(ReadOnlySpan<byte> value) =>
        value.Length >= HeaderBytes && value.StartsWith("HYLL"u8) && value[EncodingAt] <= Sparse && (IsSparse(value) || value.Length == DenseBytes);

    public static bool IsSparse(ReadOnlySpan<byte> value) => value[EncodingAt] == Sparse;

    public static void MarkDense(Span<byte> value) => value[EncodingAt] = Dense;

    /// <summary>Says that the count in the header is no longer true.</summary>
    public static void MarkChanged(Span<byte> value) => value[HeaderBytes - 1] |= 0x80;

    /// <summary>The count in the header, unless it is old.</summary>
    public static bool TryGetCount(ReadOnlySpan<byte> value, out long count)
    {
        var stored = BinaryPrimitives.ReadUInt64LittleEndian(value[CountAt..]);
        count = (long)stored;
        return (stored & CountIsOld) == 0;
    }

    /// <summary>The register of an element, and its rank there.</summary>
    public static (int Register, byte Rank) Place(ReadOnlySpan<byte> element)
    {
        var hash = MurmurHash.Hash64(element);
        return ((int)(hash & (Registers - 1)), (byte)(BitOperations.TrailingZeroCount((hash >> IndexBits) | (1UL << (RankMax - 1))) + 1));
    }

    /// <summary>Raises registers to those of a value where these are higher. False when the value is damaged.</summary>
    public static bool TryMerge(ReadOnlySpan<byte> value, Span<byte> registers)
    {
        if (IsSparse(value))
        {
            return TryMergeSparse(value[HeaderBytes..], registers);
        }

        var packed = value[HeaderBytes..];
        foreach (ref var sixteen in MemoryMarshal.Cast<byte, Vector128<byte>>(registers[..Registers]))
        {
            // Each half has eight registers in its lower 48 bits. Three steps move them apart: by fours, by twos, and one by one.
            var bits = Vector128.Create(BinaryPrimitives.ReadUInt64LittleEndian(packed), BinaryPrimitives.ReadUInt64LittleEndian(packed[4..]) >> 16);
            bits = (bits & Fours) | ((bits << 8) & (Fours << 32));
            bits = (bits & Twos) | ((bits << 4) & (Twos << 16));
            bits = (bits & Ones) | ((bits << 2) & (Ones << 8));
            sixteen = Vector128.Max(sixteen, bits.AsByte());
            packed = packed[PackedBytes..];
        }

        return true;
    }

    /// <summary>Writes all registers in the dense form.</summary>
    public static void WriteDense(ReadOnlySpan<byte> registers, Span<byte> value)
    {
        var packed = value[HeaderBytes..];
        foreach (var sixteen in MemoryMarshal.Cast<byte, Vector128<ulong>>(registers[..Registers]))
        {
            var bits = (sixteen & Ones) | ((sixteen & (Ones << 8)) >> 2);
            bits = (bits & Twos) | ((bits & (Twos << 16)) >> 4);
            bits = (bits & Fours) | ((bits & (Fours << 32)) >> 8);
            BinaryPrimitives.WriteUInt64LittleEndian(packed, bits[0]);
            BinaryPrimitives.WriteUInt64LittleEndian(packed[4..], (bits[0] >> 32) | (bits[1] << 16));
            packed = packed[PackedBytes..];
        }
    }

    /// <summary>Estimates the number of elements, as Otmar Ertl's "New cardinality estimation algorithms for HyperLogLog sketches" says.</summary>
    public static long Count(ReadOnlySpan<byte> registers)
    {
        Span<int> histogram = stackalloc int[Ranks];
        CountRanks(registers, histogram);

        const double All = Registers;
        var sum = All * Tau((All - histogram[RankMax]) / All);
        for (var rank = RankMax - 1; rank > 0; rank--)
        {
            sum = (sum + histogram[rank]) * 0.5;
        }

        sum += All * Sigma(histogram[0] / All);
        return (long)Math.Round(Alpha * All * All / sum, MidpointRounding.AwayFromZero);
    }

    /// <summary>Most registers have one of a few ranks, and an increment waits for the last one of its counter. So four registers in a row have
    /// counters of their own.</summary>
    private static void CountRanks(ReadOnlySpan<byte> registers, Span<int> histogram)
    {
        Span<int> counters = stackalloc int[4 * Ranks];
        counters.Clear();
        foreach (var four in MemoryMarshal.Cast<byte, int>(registers))
        {
            counters[four & (Ranks - 1)]++;
            counters[Ranks + ((four >> 8) & (Ranks - 1))]++;
            counters[(2 * Ranks) + ((four >> 16) & (Ranks - 1))]++;
            counters[(3 * Ranks) + ((four >> 24) & (Ranks - 1))]++;
        }

        for (var rank = 0; rank < Ranks; rank++)
        {
            histogram[rank] = counters[rank] + counters[Ranks + rank] + counters[(2 * Ranks) + rank] + counters[(3 * Ranks) + rank];
        }
    }

    // The opcodes are read here by hand: this takes most of the time of a short PFADD.
    private static bool TryMergeSparse(ReadOnlySpan<byte> opcodes, Span<byte> registers)
    {
        var (register, at) = (0, 0);

        // Many empty runs must not take the register out of the range of its type.
        while (at < opcodes.Length && register <= Registers)
        {
            var opcode = opcodes[at++];
            if (opcode < 0x40)
            {
                register += opcode + 1;
            }
            else if (opcode >= 0x80)
            {
                var end = register + (opcode & 3) + 1;
                if (end > Registers)
                {
                    return false;
                }

                for (var rank = ((opcode >> 2) & 31) + 1; register < end; register++)
                {
                    registers[register] = Math.Max(registers[register], (byte)rank);
                }
            }
            else if (at < opcodes.Length)
            {
                register += (((opcode & 63) << 8) | opcodes[at++]) + 1;
            }
            else
            {
                return false;
            }
        }

        return register == Registers && at == opcodes.Length;
    }

    private static double Sigma(double x)
    {
        if (x == 1)
        {
            return double.PositiveInfinity;
        }

        var (factor, sum, before) = (1.0, x, double.NaN);
        while (sum != before)
        {
            x *= x;
            before = sum;
            sum += x * factor;
            factor += factor;
        }

        return sum;
    }

    private static double Tau(double x)
    {
        if (x is 0 or 1)
        {
            return 0;
        }

        var (factor, sum, before) = (1.0, 1 - x, double.NaN);
        while (sum != before)
        {
            x = Math.Sqrt(x);
            before = sum;
            factor *= 0.5;
            sum -= (1 - x) * (1 - x) * factor;
        }

        return sum / 3;
    }
}
