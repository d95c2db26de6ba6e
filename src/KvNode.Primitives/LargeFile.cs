using KvNode.Native;
using Microsoft.Win32.SafeHandles;

namespace KvNode;

/// <summary>
/// Gives the blocks of a large file back in paced steps. A file system that frees or discards gigabytes at once holds up the log's syncs.
/// </summary>
/// <remarks>A file that has another name, or that somebody has open, is never cut: a user may be copying it. Only Linux can tell that, so the
/// portable path frees each file at once. Any thread that may block.</remarks>
public static class LargeFile
{
    private const long StepBytesBesideLog = 4 << 20;
    private const long StepBytesAlone = 128 << 20;

    /// <summary>As <see cref="File.Delete"/>.</summary>
    /// <param name="isUrgent">Asked before each step. True: the rest goes at once.</param>
    /// <exception cref="SyncFailedException">The directory could not be synced.</exception>
    public static void Delete(string path, Func<bool>? isUrgent = null)
    {
        using var file = TryOpenLarge(path);
        File.Delete(path);
        if (file is not null)
        {
            // A power loss must not bring back the name with a part of the content.
            Libc.SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
            Close(file, isUrgent);
        }
    }

    /// <summary>Renames a file over another one, durably.</summary>
    /// <inheritdoc cref="Delete"/>
    public static void Replace(string source, string target, Func<bool>? isUrgent = null)
    {
        using var old = TryOpenLarge(target);
        Rename.File(source, target, overwrite: true);
        Libc.SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(target))!);
        if (old is not null)
        {
            Close(old, isUrgent);
        }
    }

    /// <summary>Deletes a directory with all that is in it.</summary>
    /// <inheritdoc cref="Delete"/>
    public static void DeleteDirectory(string path, Func<bool>? isUrgent = null)
    {
        // The files behind a symbolic link are not this directory's.
        if (new DirectoryInfo(path).LinkTarget is null)
        {
            foreach (var file in Directory.GetFiles(path))
            {
                Delete(file, isUrgent);
            }
        }

        Directory.Delete(path, recursive: true);
    }

    /// <summary>Closes a file that has lost its name, durably, to a deletion or to a rename over it.</summary>
    /// <param name="file">Open for writing. The caller has closed its other handles and mappings of the file.</param>
    /// <param name="isUrgent">Asked before each step. True: the rest goes at once.</param>
    public static void Close(SafeFileHandle file, Func<bool>? isUrgent = null)
    {
        using (file)
        {
            try
            {
                var length = RandomAccess.GetLength(file);
                if (length <= StepBytesBesideLog || !FileUsers.IsLastUser(file))
                {
                    return;
                }

                while (length > 0 && isUrgent?.Invoke() != true)
                {
                    length = Math.Max(0, length - (DiskShare.IsLogActive ? StepBytesBesideLog : StepBytesAlone));
                    length = DiskShare.Step(urgency: 0, (file, length), Cut);
                }
            }
            catch (IOException)
            {
                // Closing frees the rest.
            }
        }
    }

    private static long Cut((SafeFileHandle File, long Length) to)
    {
        RandomAccess.SetLength(to.File, to.Length);

        // A journal would gather the steps, and discard the blocks of all of them with one commit.
        RandomAccess.FlushToDisk(to.File);
        return to.Length;
    }

    private static SafeFileHandle? TryOpenLarge(string path)
    {
        try
        {
            // Windows renames nothing over an open file.
            return !Platform.IsPortable && new FileInfo(path) is { Exists: true, Length: > StepBytesBesideLog }
                ? File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete)
                : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Deleting needs no right to write.
            return null;
        }
    }
}
