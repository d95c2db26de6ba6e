using System.Text;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Facts about the place to which a tool writes, which .NET does not tell.</summary>
public static unsafe class ToolOutput
{
    private static readonly delegate* unmanaged<int, byte*, int, uint, byte*, int> StatusPointer =
        (delegate* unmanaged<int, byte*, int, uint, byte*, int>)Libc.Export("statx");

    /// <summary>Standard output is a pipe whose reader has ended. The console's stream drops such writes in silence.</summary>
    public static bool HasLostReader() => Libc.IsHungUp(STDOUT_FILENO);

    /// <summary>The path exists and is no regular file: a directory, a device, a pipe or a symbolic link.</summary>
    public static bool IsSpecial(string path)
    {
        var status = stackalloc byte[sizeof_statx];
        fixed (byte* name = Encoding.UTF8.GetBytes(path + '\0'))
        {
            return StatusPointer(AT_FDCWD, name, AT_SYMLINK_NOFOLLOW, STATX_TYPE, status) == 0
                && (*(ushort*)(status + offsetof_statx__stx_mode) & S_IFMT) != S_IFREG;
        }
    }
}
