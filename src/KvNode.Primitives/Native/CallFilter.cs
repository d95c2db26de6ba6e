using System.Runtime.InteropServices;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Finds out whether a seccomp filter answers a system call by ending the process. Debian's redis-server.service does that for mincore.</summary>
/// <remarks>The kernel does not show a process its filter, and no handler can catch that signal. So a copy of the process makes the call. The copy runs
/// only the C library's function, because it has none of the runtime's threads.</remarks>
internal static unsafe class CallFilter
{
    private const int ChildStackBytes = 64 * 1024;

    // The part of a wait status that has the signal.
    private const int SignalBits = 0x7F;

    private static readonly delegate* unmanaged<int, nint, nint, nint, nint, int> ControlPointer =
        (delegate* unmanaged<int, nint, nint, nint, nint, int>)Libc.Export("prctl");

    private static readonly delegate* unmanaged<nint, byte*, int, nint, nint, nint, nint, int> ClonePointer =
        (delegate* unmanaged<nint, byte*, int, nint, nint, nint, nint, int>)Libc.Export("clone");

    private static readonly delegate* unmanaged<int, int*, int, int> WaitPointer = (delegate* unmanaged<int, int*, int, int>)Libc.Export("waitpid");

    /// <summary>The copy costs by the size of the process, and holds its files for a moment. So call it early, or only in a rare case.</summary>
    /// <param name="function">Of the C library. It must fail for the first argument 1, whatever the others are.</param>
    /// <returns>False too if the system allows no copy.</returns>
    public static bool Kills(nint function)
    {
        if (Platform.IsPortable || ControlPointer(PR_GET_SECCOMP, 0, 0, 0, 0) <= 0)
        {
            return false;
        }

        // The death of the copy must leave no core dump. It sends no SIGCHLD either, so the runtime does not collect it.
        var stack = stackalloc byte[ChildStackBytes];
        var wasDumpable = ControlPointer(PR_GET_DUMPABLE, 0, 0, 0, 0);
        _ = ControlPointer(PR_SET_DUMPABLE, 0, 0, 0, 0);
        var child = ClonePointer(function, stack + ChildStackBytes, 0, 1, 0, 0, 0);
        _ = ControlPointer(PR_SET_DUMPABLE, wasDumpable, 0, 0, 0);
        var status = 0;
        while (child > 0 && WaitPointer(child, &status, __WALL) < 0 && Marshal.GetLastSystemError() == EINTR)
        {
            // A signal has interrupted the wait.
        }

        return (status & SignalBits) == SIGSYS;
    }
}
