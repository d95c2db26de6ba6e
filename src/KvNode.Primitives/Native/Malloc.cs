using System.Runtime.InteropServices;

namespace KvNode.Native;

/// <summary>The allocator of the C library, which LMDB, OpenSSL and long commands use.</summary>
public static unsafe class Malloc
{
    private static readonly delegate* unmanaged<nuint, int> TrimPointer =
        NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "malloc_trim", out var address) ? (delegate* unmanaged<nuint, int>)address : null;

    /// <summary>Gives the free pages of all arenas back to the kernel. Only glibc keeps them, and has this call. Any thread.</summary>
    public static void Trim()
    {
        if (TrimPointer is not null)
        {
            _ = TrimPointer(0);
        }
    }
}
