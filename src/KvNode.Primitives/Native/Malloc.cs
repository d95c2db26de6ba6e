namespace KvNode.Native;

/// <summary>The allocator of the C library, which LMDB, OpenSSL and long commands use.</summary>
public static unsafe class Malloc
{
    private static readonly delegate* unmanaged<nuint, int> TrimPointer = (delegate* unmanaged<nuint, int>)Libc.TryExport("malloc_trim");
    private static readonly delegate* unmanaged<int, int, int> OptionPointer = (delegate* unmanaged<int, int, int>)Libc.TryExport("mallopt");

    /// <summary>A freed block of this size or more goes back to the kernel at once.</summary>
    /// <remarks>By itself glibc raises that size up to 32 MiB. Each of its arenas then keeps such a block, which <see cref="Trim"/> does not free.</remarks>
    public static void KeepLessThan(int bytes)
    {
        if (OptionPointer is not null)
        {
            _ = OptionPointer(Linux.M_MMAP_THRESHOLD, bytes);
            _ = OptionPointer(Linux.M_TRIM_THRESHOLD, bytes);
        }
    }

    /// <summary>Gives the free pages of all arenas back to the kernel. Only glibc keeps them, and has this call. Any thread.</summary>
    public static void Trim()
    {
        if (TrimPointer is not null)
        {
            _ = TrimPointer(0);
        }
    }
}
