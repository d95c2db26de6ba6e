using KvNode.Native;
using KvNode.Raft.Snapshots;
using KvNode.Server.Options;

namespace KvNode.Server.Backups;

/// <summary>The newest backup under one fixed name in the data directory. Backup scripts for Redis find it by <c>dir</c> and <c>dbfilename</c>.</summary>
/// <remarks>It is a hard link, so it takes no space, and stays whole when a script moves it or the backup is removed. It is not called
/// <c>dump.rdb</c>: it is no RDB file, and the directory may still have that of a Redis.</remarks>
internal static class DumpFile
{
    /// <summary>Replaces the file atomically and durably.</summary>
    /// <param name="state">The <c>state.bin</c> of a backup.</param>
    /// <param name="room">Of the data directory.</param>
    /// <exception cref="IOException">The earlier file stays.</exception>
    public static void Replace(string dataDirectory, string state, DiskRoom room)
    {
        var path = Path.Combine(dataDirectory, NodeOptions.DumpFileName);
        var draft = path + ".tmp";
        try
        {
            File.Delete(draft);
            if (!TryLink(draft, state))
            {
                Copy(state, draft, room);
            }

            // Scripts judge a backup by its age, and SAVE writes no new one for the same state.
            File.SetLastWriteTimeUtc(draft, DateTime.UtcNow);
            LargeFile.Replace(draft, path);
        }
        catch (Exception e) when (e is (IOException and not SyncFailedException) or UnauthorizedAccessException)
        {
            throw new IOException($"the backup is in '{state}', but '{path}' was not replaced: {e.Message}", e);
        }
        finally
        {
            // A rename leaves both names if they are of the same file.
            if (File.Exists(draft))
            {
                LargeFile.Delete(draft);
            }
        }
    }

    /// <returns>False across file systems, on those without hard links, and on Windows, where a reader of one name would block the other.</returns>
    public static bool TryLink(string path, string target)
    {
        try
        {
            return Rename.ReplacesOpenFiles && File.CreateHardLink(path, target).Exists;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>For a file that cannot get a hard link, as on another disk. The copy is durable, but its name is not yet.</summary>
    public static void Copy(string state, string draft, DiskRoom room)
    {
        using var source = File.OpenRead(state);
        if (room.SpareBytes < source.Length)
        {
            throw new IOException($"the disk has no room for a copy, because {room.DescribeKept()}");
        }

        using var file = PrivateFiles.OpenHandle(draft, FileMode.CreateNew, FileAccess.Write);
        var writer = new BulkWriter(file);
        var piece = new byte[1024 * 1024];
        for (int count; (count = source.Read(piece)) > 0;)
        {
            writer.Append(piece.AsSpan(0, count));
        }

        Libc.SyncAll(file, draft);
    }
}
