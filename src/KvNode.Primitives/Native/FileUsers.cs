using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Finds out whether anybody else can still read a file.</summary>
internal static unsafe class FileUsers
{
    /// <summary>The file has no name, and no process has it open or mapped except through this handle. False also if the system does not tell.</summary>
    /// <param name="file">Stays open during the call.</param>
    public static bool IsLastUser(SafeFileHandle file)
    {
        var descriptor = (int)file.DangerousGetHandle();
        if (FileStatus.Of(descriptor) is not { Links: 0 })
        {
            return false;
        }

        // The kernel grants a write lease only to the sole user of a file. An open during the lease sends a signal: SIGIO would end the process.
        return Libc.FcntlPointer(descriptor, F_SETSIG, SIGURG) == 0
            && Libc.FcntlPointer(descriptor, F_SETLEASE, F_WRLCK) == 0
            && Libc.FcntlPointer(descriptor, F_SETLEASE, F_UNLCK) == 0;
    }
}
