using System.Text;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Tells file systems apart by their devices. The table of mounts would mislead, because systemd binds directories onto themselves.</summary>
public static unsafe class MountPoint
{
    private static readonly delegate* unmanaged<int, byte*, int, uint, byte*, int> StatusPointer =
        (delegate* unmanaged<int, byte*, int, uint, byte*, int>)Libc.Export("statx");

    /// <summary>The longest beginning of a path that lies on another file system than its parent. It may be a symbolic link, and is the root at least.</summary>
    /// <param name="path">A full path, which need not exist.</param>
    public static string Of(string path) =>
        Path.GetDirectoryName(path) is not { } parent || (DeviceOf(path) is { } device && device != DeviceOf(parent)) ? path : Of(parent);

    public static bool IsShared(string one, string other) => DeviceOf(one) is { } device && device == DeviceOf(other);

    private static (uint Major, uint Minor)? DeviceOf(string path)
    {
        var status = stackalloc byte[sizeof_statx];
        fixed (byte* name = Encoding.UTF8.GetBytes(path + '\0'))
        {
            return StatusPointer(AT_FDCWD, name, 0, STATX_TYPE, status) == 0
                ? (*(uint*)(status + offsetof_statx__stx_dev_major), *(uint*)(status + offsetof_statx__stx_dev_minor))
                : null;
        }
    }
}
