using System.Numerics;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using KvNode.Search.Records.Vectors;

namespace KvNode.Search.Records;

/// <summary>The code of an HNSW vector until its field has blocks: its length, and the signs of its coordinates after a fixed rotation. The share of signs in which two codes
/// differ is about the vectors' angle divided by π. The rotation makes that true for any data, also if all coordinates are positive.</summary>
/// <remarks>PERSISTED, little-endian. A code is <c>length as a float 4 | signs</c>. A block is <c>mask 4 | codes</c>, for those of 32 neighboring
/// numbers whose bits are set. Only additions and subtractions in a fixed order lead to a sign, so all CPUs agree.</remarks>
internal static class SignCodes
{
    public const int BlockCodes = 32;

    private const int BitsMin = 256;
    private const int Rounds = 2;

    public static int BitsOf(int dimensions) => Math.Max(BitsMin, (dimensions + 63) & ~63);

    public static int BytesOf(int dimensions) => sizeof(float) + (BitsOf(dimensions) / 8);

    public static byte[] Of(ReadOnlySpan<float> vector)
    {
        var code = new byte[BytesOf(vector.Length)];
        var bits = BitsOf(vector.Length);
        var squares = 0.0;
        foreach (double coordinate in vector)
        {
            squares += coordinate * coordinate;
        }

        MemoryMarshal.Write(code, (float)Math.Sqrt(squares));
        var rotated = new float[BitOperations.RoundUpToPowerOf2((uint)bits)];
        vector.CopyTo(rotated);
        Rotate(rotated);
        for (var i = 0; i < bits; i += 4)
        {
            code[sizeof(float) + (i / 8)] |= (byte)(Vector128.GreaterThan(Vector128.Create(rotated, i), Vector128<float>.Zero).ExtractMostSignificantBits() << (i % 8));
        }

        return code;
    }

    /// <summary>The block with another code for a number.</summary>
    /// <param name="code">Empty: the number has none.</param>
    /// <returns>Empty when no code is left.</returns>
    public static byte[] Replace(ReadOnlySpan<byte> block, long number, ReadOnlySpan<byte> code, int codeBytes)
    {
        block = block.IsEmpty ? [0, 0, 0, 0] : block;
        var mask = MemoryMarshal.Read<uint>(block);
        var bit = 1u << (int)(number % BlockCodes);
        var at = sizeof(uint) + (BitOperations.PopCount(mask & (bit - 1)) * codeBytes);
        byte[] changed = [.. block[..at], .. code, .. block[(at + ((mask & bit) == 0 ? 0 : codeBytes))..]];
        MemoryMarshal.Write(changed, code.IsEmpty ? mask & ~bit : mask | bit);
        return changed.Length == sizeof(uint) ? [] : changed;
    }

    /// <summary>Each round flips signs at random, and applies the Walsh-Hadamard transform.</summary>
    private static void Rotate(Span<float> vector)
    {
        var random = new SeededRandom(1);
        var fours = MemoryMarshal.Cast<float, Vector128<float>>(vector);
        for (var round = 0; round < Rounds; round++)
        {
            foreach (ref var four in fours)
            {
                var flips = (uint)random.Next();
                var flipped = four ^ (Vector128.Create(flips, flips << 1, flips << 2, flips << 3).AsSingle() & Vector128.Create(-0f));
                var a = flipped[0] + flipped[1];
                var b = flipped[0] - flipped[1];
                var c = flipped[2] + flipped[3];
                var d = flipped[2] - flipped[3];
                four = Vector128.Create(a + c, b + d, a - c, b - d);
            }

            Rotation.TransformAcross(fours);
        }
    }
}
