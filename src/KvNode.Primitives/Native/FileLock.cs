using System.ComponentModel;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>An exclusive lock on a file. It lasts until <see cref="Release"/> or the end of the process, however that comes.</summary>
/// <remarks>On Linux the file is opened with open(2) and not by .NET, which takes a shared flock of its own on every file it opens:
/// the asker could then not read the holder's note, and two askers could each keep the other from the lock.</remarks>
public static unsafe class FileLock
{
    private const int NoteBytesMax = 16;

    private static readonly delegate* unmanaged<byte*, int, uint, int> OpenPointer = (delegate* unmanaged<byte*, int, uint, int>)Libc.Export("open");
    private static readonly delegate* unmanaged<int, int, int> FlockPointer = (delegate* unmanaged<int, int, int>)Libc.Export("flock");

    /// <summary>Creates the file if need be, and takes its lock without waiting.</summary>
    /// <param name="note">If another open file has the lock: the first bytes of the file, as far as they can be read.</param>
    /// <returns>The file, open for writing. Null: another open file has the lock.</returns>
    /// <exception cref="UnauthorizedAccessException">This user may not write there.</exception>
    /// <exception cref="IOException">The file cannot be opened.</exception>
    public static SafeFileHandle? TryTake(string path, out byte[] note)
    {
        note = [];
        if (Platform.IsPortable)
        {
            return TryTakePortably(path, ref note);
        }

        var file = Open(path);
        while (FlockPointer((int)file.DangerousGetHandle(), LOCK_EX | LOCK_NB) < 0)
        {
            if (Marshal.GetLastSystemError() != EINTR)
            {
                using var held = file;
                note = ReadNote(held);
                return null;
            }
        }

        return file;
    }

    /// <summary>Ends the lock and closes the file. Closing is not enough while a child that has not reached its exec(2) shares the open file.</summary>
    public static void Release(SafeFileHandle file)
    {
        if (!Platform.IsPortable)
        {
            _ = FlockPointer((int)file.DangerousGetHandle(), LOCK_UN);
        }

        file.Dispose();
    }

    /// <summary>Windows refuses a second writer, and still lets it read. Elsewhere .NET takes an exclusive flock(2) only for a file that is not shared at all.</summary>
    private static SafeFileHandle? TryTakePortably(string path, ref byte[] note)
    {
        try
        {
            return PrivateFiles.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, OperatingSystem.IsWindows() ? FileShare.Read : FileShare.None);
        }
        catch (IOException e) when (SystemError.Of(e) == EAGAIN)
        {
            note = TryReadNote(path);
            return null;
        }
    }

    private static byte[] TryReadNote(string path)
    {
        try
        {
            using var file = OperatingSystem.IsWindows() ? File.OpenHandle(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete) : Unix.OpenToRead(path);
            return ReadNote(file);
        }
        catch (IOException)
        {
            return [];
        }
    }

    private static byte[] ReadNote(SafeFileHandle file)
    {
        var note = new byte[NoteBytesMax];
        return note[..RandomAccess.Read(file, note, 0)];
    }

    private static SafeFileHandle Open(string path)
    {
        fixed (byte* name = Encoding.UTF8.GetBytes(path + '\0'))
        {
            var descriptor = OpenPointer(name, O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR | S_IRGRP);
            if (descriptor >= 0)
            {
                return new SafeFileHandle(descriptor, ownsHandle: true);
            }

            var error = Marshal.GetLastSystemError();
            var failure = new IOException($"cannot open the lock file '{path}': {new Win32Exception(error).Message}", error);
            throw error is EPERM or EACCES or EROFS ? new UnauthorizedAccessException(failure.Message, failure) : failure;
        }
    }
}
