using System.IO.Hashing;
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
        bytes.Length < LongBytes ? OfShort(bytes, default) : Crc32.HashToUInt32(Crc32ParameterSet.Crc32C, bytes);

    /// <summary>Of two pieces as if they were one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint Of(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) =>
        first.Length + second.Length < LongBytes ? OfShort(first, second) : OfLong(first, second);

    /// <summary>Of each quarter of the words. The CPU works on all four at once.</summary>
    public static void OfQuarters(ReadOnlySpan<ulong> words, Span<uint> crcs)
    {
        if (X64CrcStep.IsSupported)
        {
            OfQuarters<X64CrcStep>(words, crcs);
        }
        else
        {
            OfQuarters<AnyCrcStep>(words, crcs);
        }
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static void OfQuarters<TStep>(ReadOnlySpan<ulong> words, Span<uint> crcs)
        where TStep : struct, ICrcStep
    {
        nint quarter = words.Length / 4;
        ref var next = ref MemoryMarshal.GetReference(words);
        uint first = uint.MaxValue, second = uint.MaxValue, third = uint.MaxValue, fourth = uint.MaxValue;
        for (var left = quarter; left > 0; left--)
        {
            first = TStep.Add(first, next);
            second = TStep.Add(second, Unsafe.Add(ref next, quarter));
            third = TStep.Add(third, Unsafe.Add(ref next, 2 * quarter));
            fourth = TStep.Add(fourth, Unsafe.Add(ref next, 3 * quarter));
            next = ref Unsafe.Add(ref next, 1);
        }

        crcs[0] = ~first;
        crcs[1] = ~second;
        crcs[2] = ~third;
        crcs[3] = ~fourth;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint OfShort(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) =>
        X64CrcStep.IsSupported ? OfShort<X64CrcStep>(first, second) : OfShort<AnyCrcStep>(first, second);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static uint OfShort<TStep>(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
        where TStep : struct, ICrcStep => ~Append<TStep>(Append<TStep>(uint.MaxValue, first), second);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint Append<TStep>(uint crc, ReadOnlySpan<byte> bytes)
        where TStep : struct, ICrcStep
    {
        ref var next = ref MemoryMarshal.GetReference(bytes);
        var left = bytes.Length;
        for (; left >= 4 * sizeof(ulong); left -= 4 * sizeof(ulong))
        {
            crc = TStep.Add(crc, Unsafe.ReadUnaligned<ulong>(ref next));
            crc = TStep.Add(crc, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref next, sizeof(ulong))));
            crc = TStep.Add(crc, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref next, 2 * sizeof(ulong))));
            crc = TStep.Add(crc, Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref next, 3 * sizeof(ulong))));
            next = ref Unsafe.Add(ref next, 4 * sizeof(ulong));
        }

        for (; left >= sizeof(ulong); left -= sizeof(ulong))
        {
            crc = TStep.Add(crc, Unsafe.ReadUnaligned<ulong>(ref next));
            next = ref Unsafe.Add(ref next, sizeof(ulong));
        }

        if ((left & sizeof(uint)) != 0)
        {
            crc = TStep.Add(crc, Unsafe.ReadUnaligned<uint>(ref next));
            next = ref Unsafe.Add(ref next, sizeof(uint));
        }

        if ((left & sizeof(ushort)) != 0)
        {
            crc = TStep.Add(crc, Unsafe.ReadUnaligned<ushort>(ref next));
            next = ref Unsafe.Add(ref next, sizeof(ushort));
        }

        return (left & 1) == 0 ? crc : TStep.Add(crc, next);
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
