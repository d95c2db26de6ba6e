using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Blocks that belong to a file and read as zeros, although nothing was written there. The portable path has none. Any thread.</summary>
public static unsafe class UnwrittenBlocks
{
    /// <summary>Gives an empty file this length: fallocate(2).</summary>
    /// <returns>False after any error. The file may then have a part of the length.</returns>
    public static bool TryAllocate(SafeFileHandle file, long bytes) => !Platform.IsPortable && Libc.Allocate(file, bytes) == 0;

    /// <summary>Asks for the extent that has this byte: FS_IOC_FIEMAP.</summary>
    /// <returns>False also if the file system does not tell.</returns>
    public static bool Contain(SafeFileHandle file, long offset)
    {
        if (Platform.IsPortable)
        {
            return false;
        }

        var map = stackalloc byte[sizeof_fiemap + sizeof_fiemap_extent];
        new Span<byte>(map, sizeof_fiemap + sizeof_fiemap_extent).Clear();
        *(long*)(map + offsetof_fiemap__fm_start) = offset;
        *(long*)(map + offsetof_fiemap__fm_length) = 1;
        *(uint*)(map + offsetof_fiemap__fm_extent_count) = 1;
        return Libc.TryControl(file, FS_IOC_FIEMAP, map)
            && (*(uint*)(map + sizeof_fiemap + offsetof_fiemap_extent__fe_flags) & FIEMAP_EXTENT_UNWRITTEN) != 0;
    }
}
