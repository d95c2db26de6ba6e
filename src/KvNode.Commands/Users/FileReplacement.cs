using KvNode.Native;

namespace KvNode.Commands.Users;

/// <summary>Replaces a file of the operator's so that a crash leaves the old content or the new one.</summary>
internal static class FileReplacement
{
    /// <summary>The file is read-only, or it is a mount point, as in a container.</summary>
    public static bool IsForbidden(Exception failure) => failure is UnauthorizedAccessException or IOException { HResult: Linux.EBUSY or Linux.EROFS };

    /// <summary>The file keeps its permissions, and a symbolic link keeps its target.</summary>
    public static void Write(string path, byte[] bytes)
    {
        if (OperatingSystem.IsWindows())
        {
            throw new PlatformNotSupportedException("files have no Unix permissions here");
        }

        var target = File.Exists(path) ? File.ResolveLinkTarget(Path.GetFullPath(path), returnFinalTarget: true)?.FullName ?? path : path;
        var mode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        if (File.Exists(target))
        {
            // Renaming would also replace a file that its owner has made read-only.
            using var old = File.OpenHandle(target, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
            mode = File.GetUnixFileMode(old);
        }

        var aside = $"{target}.{Path.GetRandomFileName()}";
        var file = new FileStream(aside, new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = mode });
        try
        {
            using (file)
            {
                File.SetUnixFileMode(file.SafeFileHandle, mode);
                file.Write(bytes);
                file.Flush(flushToDisk: true);
            }

            File.Move(aside, target, overwrite: true);
            Libc.SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(target))!);
        }
        finally
        {
            File.Delete(aside);
        }
    }
}
