using System.Runtime.InteropServices;

namespace KvNode.Native;

// The names are those of the C headers, so that the manuals can be searched. sizeof_S is the size of struct S, and offsetof_S__F the offset of
// its field F. A test compares each number with the headers of both processors (NativeConstantTests).
#pragma warning disable IDE1006, CA1707

/// <summary>The numbers of Linux and glibc that are the same on x86-64 and arm64. The others are in <see cref="LinuxAbi"/>.</summary>
public static class Linux
{
    public const int EPERM = 1;
    public const int ENOENT = 2;
    public const int EINTR = 4;
    public const int EIO = 5;
    public const int EAGAIN = 11;
    public const int ENOMEM = 12;
    public const int EACCES = 13;
    public const int ENOTDIR = 20;
    public const int EBUSY = 16;
    public const int EINVAL = 22;
    public const int ENOSPC = 28;
    public const int EROFS = 30;
    public const int ESTALE = 116;
    public const int EDQUOT = 122;

    public const int O_RDONLY = 0;
    public const int O_RDWR = 2;
    public const int O_CREAT = 0x40;
    public const int O_CLOEXEC = 0x80000;
    public const int AT_FDCWD = -100;
    public const int AT_SYMLINK_NOFOLLOW = 0x100;
    public const int AT_EMPTY_PATH = 0x1000;
    public const int F_SETFD = 2;
    public const int FD_CLOEXEC = 1;
    public const int F_SETSIG = 10;
    public const int F_SETLEASE = 1024;
    public const int F_WRLCK = 1;
    public const int F_UNLCK = 2;
    public const int SIGHUP = 1;
    public const int SIGURG = 23;
    public const int SIGSYS = 31;
    public const int __WALL = 0x40000000;
    public const int PR_GET_DUMPABLE = 3;
    public const int PR_SET_DUMPABLE = 4;
    public const int PR_GET_SECCOMP = 21;
    public const int LOCK_EX = 2;
    public const int LOCK_NB = 4;
    public const int LOCK_UN = 8;

    public const uint S_IRUSR = 0x100;
    public const uint S_IWUSR = 0x80;
    public const uint S_IRGRP = 0x20;
    public const uint S_IRWXO = 7;
    public const uint S_IFMT = 0xF000;
    public const uint S_IFREG = 0x8000;

    public const uint STATX_TYPE = 1;
    public const uint STATX_NLINK = 4;
    public const uint STATX_UID = 8;
    public const uint STATX_GID = 0x10;
    public const uint STATX_INO = 0x100;
    public const uint STATX_BTIME = 0x800;
    public const int sizeof_statx = 256;
    public const int offsetof_statx__stx_mask = 0;
    public const int offsetof_statx__stx_nlink = 16;
    public const int offsetof_statx__stx_uid = 20;
    public const int offsetof_statx__stx_gid = 24;
    public const int offsetof_statx__stx_mode = 28;
    public const int offsetof_statx__stx_ino = 32;
    public const int offsetof_statx__stx_btime = 80;
    public const int offsetof_statx__stx_dev_major = 136;
    public const int offsetof_statx__stx_dev_minor = 140;

    public const int PROT_READ = 1;
    public const int PROT_WRITE = 2;
    public const int MAP_SHARED = 1;
    public const int MAP_PRIVATE = 2;
    public const int MAP_FIXED = 0x10;
    public const int MAP_ANONYMOUS = 0x20;
    public const int MAP_GROWSDOWN = 0x100;
    public const int MAP_STACK = 0x20000;
    public const int MADV_DONTNEED = 4;
    public const int MADV_HUGEPAGE = 14;

    public const int M_TRIM_THRESHOLD = -1;
    public const int M_MMAP_THRESHOLD = -3;

    public const int POSIX_FADV_RANDOM = 1;
    public const int POSIX_FADV_WILLNEED = 3;
    public const int POSIX_FADV_DONTNEED = 4;
    public const uint SYNC_FILE_RANGE_WRITE = 2;
    public const uint SYNC_FILE_RANGE_WAIT_AFTER = 4;

    public const uint FS_IOC_FIEMAP = 0xC020660B;
    public const uint FIEMAP_EXTENT_UNWRITTEN = 0x800;
    public const int sizeof_fiemap = 32;
    public const int offsetof_fiemap__fm_start = 0;
    public const int offsetof_fiemap__fm_length = 8;
    public const int offsetof_fiemap__fm_extent_count = 24;
    public const int sizeof_fiemap_extent = 56;
    public const int offsetof_fiemap_extent__fe_flags = 40;

    public const int FUTEX_WAIT_PRIVATE = 128;
    public const int FUTEX_WAKE_PRIVATE = 129;
    public const int CLOCK_BOOTTIME = 7;
    public const int sizeof_timespec = 16;
    public const int offsetof_timespec__tv_nsec = 8;

    public const int STDOUT_FILENO = 1;
    public const int STDERR_FILENO = 2;
    public const int POLLERR = 8;
    public const int POLLHUP = 0x10;
    public const int POLLRDHUP = 0x2000;
    public const int sizeof_pollfd = 8;
    public const int offsetof_pollfd__events = 4;
    public const int offsetof_pollfd__revents = 6;

    public const int EPOLL_CLOEXEC = 0x80000;
    public const int EPOLL_CTL_ADD = 1;
    public const uint EPOLLIN = 1;
    public const uint EPOLLOUT = 4;
    public const uint EPOLLERR = 8;
    public const uint EPOLLHUP = 0x10;
    public const uint EPOLLRDHUP = 0x2000;
    public const uint EPOLLET = 1u << 31;

    public const int sizeof_statfs = 120;
    public const int offsetof_statfs__f_type = 0;
    public const int offsetof_statfs__f_blocks = 16;
    public const int offsetof_statfs__f_bavail = 32;
    public const int offsetof_statfs__f_frsize = 72;
    public const long BTRFS_SUPER_MAGIC = 0x9123683E;
    public const long EXT4_SUPER_MAGIC = 0xEF53;
    public const long OVERLAYFS_SUPER_MAGIC = 0x794C7630;
    public const long XFS_SUPER_MAGIC = 0x58465342;

    public const uint BTRFS_IOC_FS_INFO = 0x8400941F;
    public const uint BTRFS_IOC_INO_LOOKUP = 0xD0009412;
    public const uint BTRFS_IOC_SYNC = 0x9408;
    public const long BTRFS_FIRST_FREE_OBJECTID = 256;
    public const long BTRFS_QGROUP_LIMIT_MAX_RFER = 1;
    public const long BTRFS_QGROUP_LIMIT_MAX_EXCL = 2;
    public const int BTRFS_FSID_SIZE = 16;
    public const int sizeof_btrfs_ioctl_fs_info_args = 1024;
    public const int offsetof_btrfs_ioctl_fs_info_args__fsid = 16;
    public const int sizeof_btrfs_ioctl_ino_lookup_args = 4096;
    public const int offsetof_btrfs_ioctl_ino_lookup_args__treeid = 0;
    public const int offsetof_btrfs_ioctl_ino_lookup_args__objectid = 8;

    public const int EFD_CLOEXEC = 0x80000;
    public const int EFD_NONBLOCK = 0x800;

    public const int MSG_OOB = 0x1;
    public const int MSG_NOSIGNAL = 0x4000;
    public const int IPPROTO_TCP = 6;
    public const int TCP_USER_TIMEOUT = 18;
    public const int TCP_INFO = 11;
    public const int offsetof_tcp_info__tcpi_last_data_recv = 52;
    public const int offsetof_tcp_info__tcpi_min_rtt = 148;

    /// <summary>As makedev(3), which is a macro in musl.</summary>
    public static ulong MakeDevice(ulong major, ulong minor) => ((major & ~0xFFFUL) << 32) | ((major & 0xFFF) << 8) | ((minor & ~0xFFUL) << 12) | (minor & 0xFF);

    public static uint MajorOf(ulong device) => (uint)(((device >> 32) & ~0xFFFUL) | ((device >> 8) & 0xFFF));

    public static uint MinorOf(ulong device) => (uint)(((device >> 12) & 0xFFFFFF00) | (device & 0xFF));
}

/// <summary>The numbers of Linux that depend on the processor.</summary>
public sealed record LinuxAbi(int O_DIRECTORY, int SYS_futex, int SYS_statx, int sizeof_epoll_event, int offsetof_epoll_event__data)
{
    /// <summary>Only here does the kernel pack <c>struct epoll_event</c>.</summary>
    public static LinuxAbi X64 { get; } = new(O_DIRECTORY: 0x10000, SYS_futex: 202, SYS_statx: 332, sizeof_epoll_event: 12, offsetof_epoll_event__data: 4);

    public static LinuxAbi Arm64 { get; } = new(O_DIRECTORY: 0x4000, SYS_futex: 98, SYS_statx: 291, sizeof_epoll_event: 16, offsetof_epoll_event__data: 8);

    /// <exception cref="PlatformNotSupportedException">The process runs on another processor.</exception>
    public static LinuxAbi Current => RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 => X64,
        Architecture.Arm64 => Arm64,
        var other => throw new PlatformNotSupportedException($"KvNode runs on x86-64 and arm64, and this is {other}"),
    };
}
