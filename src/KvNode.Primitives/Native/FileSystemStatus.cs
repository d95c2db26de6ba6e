using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>The file system of an open file, whatever its name is by now: fstatfs(2). The sizes are those that a writer can use, so a quota lowers them.</summary>
public readonly unsafe record struct FileSystemStatus(long Type, long TotalBytes, long FreeBytes)
{
    private static readonly delegate* unmanaged<int, byte*, int> StatusPointer = (delegate* unmanaged<int, byte*, int>)Libc.Export("fstatfs");

    /// <summary>It is known to write a block of a file where the block is. A copy-on-write file system does not, and an overlay may hide one.</summary>
    public bool WritesInPlace => Type is EXT4_SUPER_MAGIC or XFS_SUPER_MAGIC;

    /// <summary>The pages of its files belong to another file system below it, as in a container's own file system.</summary>
    public bool IsOverlay => Type == OVERLAYFS_SUPER_MAGIC;

    /// <summary>An overwrite takes new space, and the old blocks stay in use until no byte of their extent is left.</summary>
    public bool KeepsOverwrittenBlocks => Type == BTRFS_SUPER_MAGIC;

    /// <returns>After an error, and on the portable path: an unknown type without space.</returns>
    public static FileSystemStatus Of(SafeFileHandle file)
    {
        using var descriptor = new Descriptor(file);
        var status = stackalloc byte[sizeof_statfs];
        if (Platform.IsPortable || StatusPointer(descriptor.Number, status) != 0)
        {
            return default;
        }

        var blockBytes = *(long*)(status + offsetof_statfs__f_frsize);
        var whole = Volume.StatusOf(
            *(long*)(status + offsetof_statfs__f_type),
            *(long*)(status + offsetof_statfs__f_blocks) * blockBytes,
            *(long*)(status + offsetof_statfs__f_bavail) * blockBytes);
        return whole.Type == BTRFS_SUPER_MAGIC ? Btrfs.WithinQuota(whole, file) : whole;
    }
}
