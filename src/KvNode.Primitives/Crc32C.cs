using System.IO.Hashing;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode;

/// <summary>CRC-32C (Castagnoli), as in RFC 3720. Logs, messages, records and snapshots have it.</summary>
public static class Crc32C
{
    // From here on the library is faster than the processor's instruction, which waits for the word before.
    private const int LongBytes = 1024;

    // From here on a piece is cut into blocks, on which the processor works side by side.
    private const int BlocksBytesMin = 256;
    private const int BlockBytes = 64;

    [ThreadStatic]
    private static Crc32? t_joined;

    /// <summary>A checksum to append to, piece by piece.</summary>
    public static Crc32 Begin() => new(Crc32ParameterSet.Crc32C);

    public static uint Of(ReadOnlySpan<byte> bytes) =>
        bytes.Length < LongBytes ? OfPieces(default, bytes) : Crc32.HashToUInt32(Crc32ParameterSet.Crc32C, bytes);

    /// <summary>Of two pieces as if they were one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint Of(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) =>
        first.Length + second.Length < LongBytes ? OfPieces(first, second) : OfLong(first, second);

    /// <summary>Of each quarter of the words. The CPU works on all four at once.</summary>
    public static void OfQuarters(ReadOnlySpan<ulong> words, Span<uint> crcs)
    {
        nint quarter = words.Length / 4;
        ref var next = ref MemoryMarshal.GetReference(words);
        uint first = uint.MaxValue, second = uint.MaxValue, third = uint.MaxValue, fourth = uint.MaxValue;
        for (var left = quarter; left > 0; left--)
        {
            first = BitOperations.Crc32C(first, next);
            second = BitOperations.Crc32C(second, Unsafe.Add(ref next, quarter));
            third = BitOperations.Crc32C(third, Unsafe.Add(ref next, 2 * quarter));
            fourth = BitOperations.Crc32C(fourth, Unsafe.Add(ref next, 3 * quarter));
            next = ref Unsafe.Add(ref next, 1);
        }

        crcs[0] = ~first;
        crcs[1] = ~second;
        crcs[2] = ~third;
        crcs[3] = ~fourth;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint OfPieces(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) =>
        second.Length < BlocksBytesMin ? OfShort(first, second) : OfBlocks(first, second);

    /// <summary>Each instruction waits three cycles for the one before it. A CRC is linear, so each block begins from zero and waits for no other.
    /// The CRC of the earlier bytes joins it afterwards, as if a block of zeros had followed these bytes.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static uint OfBlocks(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        var table = new ReadOnlySpan<uint>(ZeroBlock.Table, 0, ZeroBlock.Entries);
        var crc = Append(uint.MaxValue, first);
        for (; second.Length >= BlockBytes; second = second[BlockBytes..])
        {
            ref var start = ref MemoryMarshal.GetReference(second);
            var block = AddFour(AddFour(0, ref start), ref Unsafe.Add(ref start, BlockBytes / 2));
            crc = block ^ table[(byte)crc] ^ table[256 + (byte)(crc >> 8)] ^ (table[512 + (byte)(crc >> 16)] ^ table[768 + (int)(crc >> 24)]);
        }

        return ~Append(crc, second);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint AddFour(uint crc, ref byte words)
    {
        crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ulong>(ref words));
        crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref words, sizeof(ulong))));
        crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref words, 2 * sizeof(ulong))));
        return BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref words, 3 * sizeof(ulong))));
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static uint OfShort(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) => ~Append(Append(uint.MaxValue, first), second);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint Append(uint crc, ReadOnlySpan<byte> bytes)
    {
        ref var next = ref MemoryMarshal.GetReference(bytes);
        var left = bytes.Length;
        for (; left >= 4 * sizeof(ulong); left -= 4 * sizeof(ulong))
        {
            crc = AddFour(crc, ref next);
            next = ref Unsafe.Add(ref next, 4 * sizeof(ulong));
        }

        for (; left >= sizeof(ulong); left -= sizeof(ulong))
        {
            crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ulong>(ref next));
            next = ref Unsafe.Add(ref next, sizeof(ulong));
        }

        if ((left & sizeof(uint)) != 0)
        {
            crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<uint>(ref next));
            next = ref Unsafe.Add(ref next, sizeof(uint));
        }

        if ((left & sizeof(ushort)) != 0)
        {
            crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ushort>(ref next));
            next = ref Unsafe.Add(ref next, sizeof(ushort));
        }

        return (left & 1) == 0 ? crc : BitOperations.Crc32C(crc, next);
    }

    private static uint OfLong(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        var joined = t_joined ??= Begin();
        joined.Reset();
        joined.Append(first);
        joined.Append(second);
        return joined.GetCurrentHashAsUInt32();
    }

    private static class ZeroBlock
    {
        public const int Entries = 256 * sizeof(uint);

        /// <summary>At 256 * n + b: what a block of zeros makes of a CRC whose byte n is b, and whose other bytes are 0.</summary>
        public static readonly uint[] Table = Make();

        private static uint[] Make()
        {
            var table = new uint[Entries];
            var zeros = new byte[BlockBytes];
            for (var at = 0; at < table.Length; at++)
            {
                table[at] = Append((uint)(at % 256) << (at / 256 * 8), zeros);
            }

            return table;
        }
    }
}
