using KvNode.Native;

namespace KvNode.Commands;

/// <summary>Replaces a file of the operator's so that a crash leaves the old content or the new one.</summary>
internal static class FileReplacement
{
    /// <exception cref="IOException">The path names a pipe, a device or a directory.</exception>
    public static void RequireRegular(string path)
    {
        if (FileStatus.Of(path) is { IsRegular: false })
        {
            throw new IOException($"'{path}' is not a regular file");
        }
    }

    /// <summary>The file keeps its mode, and on Linux its owner. A symbolic link keeps its target. On Windows the file gets the access list of its directory.</summary>
    /// <param name="warn">Hears that this process may not keep the owner.</param>
    public static void Write(string path, byte[] bytes, Action<string>? warn)
    {
        RequireRegular(path);
        var target = RealPath.Of(path);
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

                if (FileStatus.Of(target) is { } owner && !FileOwner.TryCopy(owner, file.SafeFileHandle))
                {
                    warn?.Invoke($"The new '{target}' belongs to the node's user, who may not give it to user {owner.User} and group {owner.Group}");
                }

                file.Write(bytes);
                Libc.SyncAll(file.SafeFileHandle, aside);
            }

            Rename.File(aside, target, overwrite: true);
            Libc.SyncDirectory(Path.GetDirectoryName(target)!);
        }
        finally
        {
            File.Delete(aside);
        }
    }
}
