using System.Text;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>The facts of statx(2) that .NET does not tell.</summary>
/// <param name="Device">Of the file system, as <c>st_dev</c> has it.</param>
public readonly unsafe record struct FileStatus(ulong Device, ulong Inode, uint User, uint Group, uint Links, bool IsRegular)
{
    // An older musl lacks this function. That of glibc also works on a kernel without the system call.
    private static readonly delegate* unmanaged<int, byte*, int, uint, byte*, int> StatusPointer =
        (delegate* unmanaged<int, byte*, int, uint, byte*, int>)Libc.TryExport("statx");

    private static readonly delegate* unmanaged<nint, nint, byte*, nint, nuint, byte*, nint> SyscallPointer =
        (delegate* unmanaged<nint, nint, byte*, nint, nuint, byte*, nint>)Libc.Export("syscall");

    /// <summary>The file's creation, since 1970. No program can set it. 0: the file system does not tell.</summary>
    public long BirthNanoseconds { get; init; }

    /// <returns>Null: the system refused, and errno says why; or this is the portable path.</returns>
    public static FileStatus? Of(string path, bool followsLink = true) =>
        Read(AT_FDCWD, Encoding.UTF8.GetBytes(path + '\0'), followsLink ? 0 : AT_SYMLINK_NOFOLLOW);

    /// <inheritdoc cref="Of(string, bool)"/>
    public static FileStatus? Of(int descriptor) => Read(descriptor, [0], AT_EMPTY_PATH);

    private static FileStatus? Read(int descriptor, ReadOnlySpan<byte> path, int flags)
    {
        if (Platform.IsPortable)
        {
            return null;
        }

        var status = stackalloc byte[sizeof_statx];
        fixed (byte* name = path)
        {
            const uint Wanted = STATX_TYPE | STATX_NLINK | STATX_UID | STATX_GID | STATX_INO | STATX_BTIME;
            var result = StatusPointer is null
                ? SyscallPointer(LinuxAbi.Current.SYS_statx, descriptor, name, flags, Wanted, status)
                : StatusPointer(descriptor, name, flags, Wanted, status);
            if (result != 0)
            {
                return null;
            }
        }

        var hasBirth = (*(uint*)(status + offsetof_statx__stx_mask) & STATX_BTIME) != 0;
        var birth = status + offsetof_statx__stx_btime;
        return new FileStatus(
            MakeDevice(*(uint*)(status + offsetof_statx__stx_dev_major), *(uint*)(status + offsetof_statx__stx_dev_minor)),
            *(ulong*)(status + offsetof_statx__stx_ino),
            *(uint*)(status + offsetof_statx__stx_uid),
            *(uint*)(status + offsetof_statx__stx_gid),
            *(uint*)(status + offsetof_statx__stx_nlink),
            (*(ushort*)(status + offsetof_statx__stx_mode) & S_IFMT) == S_IFREG)
        {
            BirthNanoseconds = hasBirth ? (*(long*)birth * TimeSpan.TicksPerSecond * TimeSpan.NanosecondsPerTick) + *(uint*)(birth + sizeof(long)) : 0,
        };
    }
}
