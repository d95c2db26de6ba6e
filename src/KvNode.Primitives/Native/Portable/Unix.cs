using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Native;

/// <summary>The calls of macOS that .NET does not offer, or whose errors it drops. Tests of the portable path run them on Linux.</summary>
/// <remarks>Apple's arm64 passes the optional arguments of <c>open</c> and <c>fcntl</c> on the stack, so no call here has one.</remarks>
internal static partial class Unix
{
    // F_FULLFSYNC, ENOTSUP, ENOTTY and CLOCK_MONOTONIC_RAW of macOS.
    private const int FullSync = 51;
    private const int NotSupported = 45;
    private const int NotForThisDevice = 25;
    private const int RawClock = 4;

    private const string Library = "libc";

    /// <summary>A clock that goes on while a Mac sleeps. Its <c>Stopwatch</c> stands still then, and a lease would outlive the sleep.</summary>
    public static long NanosecondsOfMacOS() => ReadClock(RawClock);

    /// <exception cref="SyncFailedException">Written data may be lost.</exception>
    public static void Sync(SafeFileHandle file, string path)
    {
        using var descriptor = new Descriptor(file);
        Sync(descriptor.Number, path);
    }

    /// <inheritdoc cref="Sync(SafeFileHandle, string)"/>
    public static void SyncDirectory(string path)
    {
        using var directory = OpenToRead(path);
        Sync(directory, path);
    }

    /// <summary>Unlike .NET, it opens a directory too, and takes no lock.</summary>
    /// <exception cref="IOException">The system refused.</exception>
    public static SafeFileHandle OpenToRead(string path)
    {
        int descriptor;
        while ((descriptor = Open(path, Linux.O_RDONLY)) < 0)
        {
            ThrowUnlessInterrupted("open", path);
        }

        return new SafeFileHandle(descriptor, ownsHandle: true);
    }

    /// <summary>Ends the process without its handlers of an exit.</summary>
    [LibraryImport(Library, EntryPoint = "_exit")]
    public static partial void ExitNow(int code);

    /// <summary>The fsync(2) of macOS leaves the data in the disk's cache. It serves only where the file system has nothing better, as on a network share.</summary>
    private static void Sync(int descriptor, string path)
    {
        while (OperatingSystem.IsMacOS())
        {
            if (Control(descriptor, FullSync) == 0)
            {
                return;
            }

            if (Marshal.GetLastPInvokeError() is NotSupported or NotForThisDevice or Linux.EINVAL)
            {
                break;
            }

            ThrowUnlessInterrupted("F_FULLFSYNC", path);
        }

        while (Fsync(descriptor) != 0)
        {
            ThrowUnlessInterrupted("fsync", path);
        }
    }

    private static void ThrowUnlessInterrupted(string call, string path)
    {
        if (Marshal.GetLastPInvokeError() is var error and not Linux.EINTR)
        {
            throw new SyncFailedException(call, path, error);
        }
    }

    /// <summary>The global scope finds a fault injector that was loaded with LD_PRELOAD, and an import from the library would not.</summary>
    private static unsafe int Fsync(int descriptor)
    {
        var sync = (delegate* unmanaged<int, int>)NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "fsync");
        var result = sync(descriptor);
        Marshal.SetLastPInvokeError(Marshal.GetLastSystemError());
        return result;
    }

    [LibraryImport(Library, EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport(Library, EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(int descriptor, int command);

    [LibraryImport(Library, EntryPoint = "clock_gettime_nsec_np")]
    private static partial long ReadClock(int clock);
}
