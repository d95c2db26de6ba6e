using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Native;

/// <summary>The calls of Windows that .NET does not offer, or whose errors it drops.</summary>
internal static partial class Windows
{
    /// <summary>FILE_FLAG_BACKUP_SEMANTICS, without which a directory cannot be opened.</summary>
    private const FileOptions OfDirectory = (FileOptions)0x0200_0000;

    private const string Kernel = "kernel32.dll";

    /// <exception cref="SyncFailedException">Written data may be lost.</exception>
    public static void Sync(SafeFileHandle file, string path)
    {
        if (!FlushFileBuffers(file))
        {
            throw new SyncFailedException("FlushFileBuffers", path, Marshal.GetLastPInvokeError());
        }
    }

    /// <inheritdoc cref="Sync"/>
    public static void SyncDirectory(string path)
    {
        SafeFileHandle directory;
        try
        {
            directory = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete, OfDirectory);
        }
        catch (UnauthorizedAccessException)
        {
            // A flush needs the right to write. This user has changed no name in such a directory, or has only added a folder to a drive's root.
            return;
        }
        catch (IOException e)
        {
            throw new SyncFailedException("open", path, e.HResult & ushort.MaxValue);
        }

        using (directory)
        {
            Sync(directory, path);
        }
    }

    /// <exception cref="IOException">The directory is missing, or its disk does not answer.</exception>
    public static (long FreeBytes, long TotalBytes) SpaceOf(string directory)
    {
        // The path of a share must end with a separator.
        if (GetDiskFreeSpace(Path.GetFullPath(directory + Path.DirectorySeparatorChar), out var free, out var total, out _))
        {
            return (free, total);
        }

        var error = Marshal.GetLastPInvokeError();
        throw new IOException($"{new Win32Exception(error).Message} : '{directory}'", error);
    }

    /// <summary>Ends the process without its handlers of an exit.</summary>
    public static void ExitNow(int code) => _ = TerminateProcess(process: -1, code);

    [LibraryImport(Kernel, SetLastError = true)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool FlushFileBuffers(SafeFileHandle file);

    [LibraryImport(Kernel, EntryPoint = "GetDiskFreeSpaceExW", SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool GetDiskFreeSpace(string directory, out long availableBytes, out long totalBytes, out long freeBytes);

    /// <param name="process">-1 stands for the caller's.</param>
    [LibraryImport(Kernel)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool TerminateProcess(nint process, int code);
}
