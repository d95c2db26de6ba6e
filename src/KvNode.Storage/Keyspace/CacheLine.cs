using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace KvNode.Storage;

internal static unsafe class CacheLine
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
