using System.Buffers;

namespace KvNode;

/// <summary>Arrays for long values. With little memory none is pooled, and the garbage of earlier ones is collected before the next one is made.</summary>
/// <remarks>A write passes through several such arrays. The collector by itself lets many of them pile up, and the shared pool keeps them at twice their size.</remarks>
public static class LargeArrays
{
    private const int LargeBytes = 2 << 20;

    // Only the program counts: a guest forces no collection.
    private static long s_madeBytes;

    /// <summary>Its elements are not cleared.</summary>
    public static T[] Make<T>(int length, long bytes)
    {
        if (IsScarce(bytes) && NodeScope.Current is { IsGuest: false } scope && Interlocked.Add(ref s_madeBytes, bytes) > scope.GarbageBytesMax)
        {
            Volatile.Write(ref s_madeBytes, bytes);
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: true, compacting: false);
        }

        return GC.AllocateUninitializedArray<T>(length);
    }

    /// <inheritdoc cref="Make{T}"/>
    public static byte[] Make(int bytes) => Make<byte>(bytes, bytes);

    /// <summary>As the shared pool does.</summary>
    public static byte[] Rent(int bytes) => IsScarce(bytes) ? Make(bytes) : ArrayPool<byte>.Shared.Rent(bytes);

    public static void Return(byte[] array)
    {
        if (!IsScarce(array.Length) && int.IsPow2(array.Length))
        {
            ArrayPool<byte>.Shared.Return(array);
        }
    }

    private static bool IsScarce(long bytes) => bytes > LargeBytes && NodeScope.Current.GarbageBytesMax > 0;
}
