using System.Globalization;
using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>The facts about space that btrfs keeps out of statfs(2). No call needs a privilege. Only for Linux; any thread.</summary>
internal static unsafe class Btrfs
{
    /// <summary>Narrows the sizes of the whole file system to the quota of a file's subvolume.</summary>
    /// <remarks>
    /// <para>The kernel refuses a write if the used and the reserved bytes of the subvolume's qgroup would exceed one of its two limits. Since Linux 5.9,
    /// sysfs has these numbers. Only root can learn which higher qgroups contain the subvolume, so their limits stay unknown.</para>
    /// </remarks>
    public static FileSystemStatus WithinQuota(FileSystemStatus status, SafeFileHandle file)
    {
        if (FolderOfQgroup(file) is not { } folder || !Directory.Exists(folder))
        {
            return status;
        }

        try
        {
            var limits = Read(folder, "limit_flags");
            if ((limits & BTRFS_QGROUP_LIMIT_MAX_RFER) != 0)
            {
                status = WithinLimit(status, folder, "referenced");
            }

            if ((limits & BTRFS_QGROUP_LIMIT_MAX_EXCL) != 0)
            {
                status = WithinLimit(status, folder, "exclusive");
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Somebody has just turned quotas off, or a sandbox hides the files.
        }

        return status;
    }

    /// <summary>Commits the running transaction, and waits for that.</summary>
    /// <remarks>BTRFS_IOC_START_SYNC is no quicker way: during another commit it can wait for the whole commit interval, and no signal ends that wait.</remarks>
    public static void Commit(SafeFileHandle file) => _ = Libc.TryControl(file, BTRFS_IOC_SYNC, argument: null);

    private static FileSystemStatus WithinLimit(FileSystemStatus status, string folder, string kind)
    {
        // A commit turns reserved bytes into used ones. In this order they may count twice for a moment, but never not at all.
        var reservedBytes = Read(folder, "rsv_data") + Read(folder, "rsv_meta_pertrans") + Read(folder, "rsv_meta_prealloc");
        var usedBytes = Read(folder, kind);
        var limitBytes = Read(folder, "max_" + kind);
        return status with
        {
            TotalBytes = Math.Min(status.TotalBytes, limitBytes),
            FreeBytes = Math.Clamp(limitBytes - usedBytes - reservedBytes, 0, status.FreeBytes),
        };
    }

    private static string? FolderOfQgroup(SafeFileHandle file)
    {
        var system = stackalloc byte[sizeof_btrfs_ioctl_fs_info_args];
        var lookup = stackalloc byte[sizeof_btrfs_ioctl_ino_lookup_args];
        new Span<byte>(system, sizeof_btrfs_ioctl_fs_info_args).Clear();
        new Span<byte>(lookup, sizeof_btrfs_ioctl_ino_lookup_args).Clear();

        // This inode in tree 0 asks for the subvolume of the open file.
        *(long*)(lookup + offsetof_btrfs_ioctl_ino_lookup_args__objectid) = BTRFS_FIRST_FREE_OBJECTID;
        if (!Libc.TryControl(file, BTRFS_IOC_FS_INFO, system) || !Libc.TryControl(file, BTRFS_IOC_INO_LOOKUP, lookup))
        {
            return null;
        }

        var id = new Guid(new ReadOnlySpan<byte>(system + offsetof_btrfs_ioctl_fs_info_args__fsid, BTRFS_FSID_SIZE), bigEndian: true);
        var subvolume = *(ulong*)(lookup + offsetof_btrfs_ioctl_ino_lookup_args__treeid);
        return string.Create(CultureInfo.InvariantCulture, $"/sys/fs/btrfs/{id}/qgroups/0_{subvolume}");
    }

    private static long Read(string folder, string name) =>
        (long)Math.Min(ulong.Parse(File.ReadAllText(Path.Join(folder, name)), CultureInfo.InvariantCulture), long.MaxValue);
}
