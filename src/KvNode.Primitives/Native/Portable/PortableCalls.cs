using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Native;

/// <summary>The twins of the calls of <see cref="Libc"/> that the portable path needs. The others are off there.</summary>
internal static unsafe class PortableCalls
{
    /// <summary>Stands for each function of Linux. The process ends if one is called, so that no such call hides from the tests on Linux.</summary>
    public static nint Refusal => (nint)(delegate* unmanaged<void>)&Refuse;

    public static void Sync(SafeFileHandle file, string path)
    {
        if (OperatingSystem.IsWindows())
        {
            Windows.Sync(file, path);
        }
        else
        {
            Unix.Sync(file, path);
        }
    }

    public static void SyncDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            Windows.SyncDirectory(path);
        }
        else
        {
            Unix.SyncDirectory(path);
        }
    }

    /// <summary>The <c>Stopwatch</c> of Windows goes on during a sleep.</summary>
    public static long BootNanoseconds() => OperatingSystem.IsMacOS()
        ? Unix.NanosecondsOfMacOS()
        : Stopwatch.GetElapsedTime(startingTimestamp: 0).Ticks * TimeSpan.NanosecondsPerTick;

    /// <exception cref="InsufficientMemoryException">The system refused.</exception>
    public static byte* Allocate(nuint bytes)
    {
        try
        {
            return (byte*)NativeMemory.AllocZeroed(bytes);
        }
        catch (OutOfMemoryException e)
        {
            throw Libc.OutOfMemory($"the allocation of {bytes} bytes", e);
        }
    }

    /// <summary>No file has this path. False after any other error, such as a missing permission.</summary>
    public static bool IsMissing(string path)
    {
        try
        {
            _ = File.GetAttributes(path);
            return false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e is FileNotFoundException or DirectoryNotFoundException;
        }
    }

    [UnmanagedCallersOnly]
    private static void Refuse() => Environment.FailFast("the portable path has called a function of Linux");
}
