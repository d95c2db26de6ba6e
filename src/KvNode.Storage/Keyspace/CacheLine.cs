using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace KvNode.Storage;

public static unsafe class CacheLine
{
    private const int Bytes = 64;

    /// <summary>Begins to fetch the lines that a short string or a small collection takes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void PrefetchValue(byte* address)
    {
        Prefetch(address);
        Prefetch(address + Bytes);
        Prefetch(address + (2 * Bytes));
        Prefetch(address + (3 * Bytes));
    }

    /// <summary>Begins to fetch a line for each 64 bytes.</summary>
    /// <param name="ahead">They lie so far behind these, where any address will do.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Prefetch(ReadOnlySpan<byte> bytes, int ahead = 0)
    {
        var address = (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(bytes)) + ahead;
        for (var at = 0; at < bytes.Length; at += Bytes)
        {
            Prefetch(address + at);
        }
    }

    /// <summary>Begins to fetch the first bytes of an array. It does not wait for its length.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void PrefetchArray<T>(T[] array, int bytes = 6 * Bytes) =>
        Prefetch(MemoryMarshal.CreateReadOnlySpan(ref Unsafe.As<T, byte>(ref MemoryMarshal.GetArrayDataReference(array)), bytes));

    /// <summary>Begins to fetch a cache line. Any address will do; without the instruction nothing happens.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Prefetch(void* address)
    {
        if (Sse.IsSupported)
        {
            Sse.Prefetch0(address);
        }
    }
}
