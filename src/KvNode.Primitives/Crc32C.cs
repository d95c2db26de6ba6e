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

    [ThreadStatic]
    private static Crc32? t_joined;

    /// <summary>A checksum to append to, piece by piece.</summary>
    public static Crc32 Begin() => new(Crc32ParameterSet.Crc32C);

    public static uint Of(ReadOnlySpan<byte> bytes) =>
        bytes.Length < LongBytes ? ~Append(uint.MaxValue, bytes) : Crc32.HashToUInt32(Crc32ParameterSet.Crc32C, bytes);

    /// <summary>Of two pieces as if they were one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint Of(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) =>
        first.Length + second.Length < LongBytes ? OfShort(first, second) : OfLong(first, second);

    private static uint OfShort(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) => ~Append(Append(uint.MaxValue, first), second);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint Append(uint crc, ReadOnlySpan<byte> bytes)
    {
        ref var next = ref MemoryMarshal.GetReference(bytes);
        var left = bytes.Length;
        for (; left >= 4 * sizeof(ulong); left -= 4 * sizeof(ulong))
        {
            crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ulong>(ref next));
            crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref next, sizeof(ulong))));
            crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref next, 2 * sizeof(ulong))));
            crc = BitOperations.Crc32C(crc, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref next, 3 * sizeof(ulong))));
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
}
