using KvNode.Native;

namespace KvNode.Commands;

/// <summary>Replaces a file of the operator's so that a crash leaves the old content or the new one.</summary>
internal static class FileReplacement
{
    /// <summary>The file is read-only, or it is a mount point, as in a container.</summary>
    public static bool IsForbidden(Exception failure) =>
        failure is UnauthorizedAccessException || (failure is IOException error && SystemError.Of(error) is Linux.EBUSY or Linux.EROFS);

    /// <summary>The file keeps its mode, and a symbolic link keeps its target. On Windows it gets the access list of its directory.</summary>
    public static void Write(string path, byte[] bytes)
    {
        var target = File.Exists(path) ? File.ResolveLinkTarget(Path.GetFullPath(path), returnFinalTarget: true)?.FullName ?? path : path;
        var mode = PrivateFiles.OwnerOnly;
        if (File.Exists(target))
        {
            // Renaming would also replace a file that its owner has made read-only.
            using var old = File.OpenHandle(target, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
            mode = PrivateFiles.HasModes ? File.GetUnixFileMode(old) : mode;
        }

        var aside = $"{target}.{Path.GetRandomFileName()}";
        var file = PrivateFiles.Open(aside, new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, BufferSize = 0 }, mode);
        try
        {
            using (file)
            {
                if (PrivateFiles.HasModes)
                {
                    File.SetUnixFileMode(file.SafeFileHandle, mode);
                }

                file.Write(bytes);
                Libc.SyncAll(file.SafeFileHandle, aside);
            }

            Rename.File(aside, target, overwrite: true);
            Libc.SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(target))!);
        }
        finally
        {
            File.Delete(aside);
        }
    }
}
