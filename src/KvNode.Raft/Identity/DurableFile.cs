using KvNode.Native;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Identity;

/// <summary>
/// Replaces a small file of the data directory, so that a crash leaves the old content or the new one. A write in place could be torn by a power
/// cut, and a node with half of its file <c>identity</c> cannot start. So the bytes go into a draft beside the file, and the draft is synced and
/// renamed. The directory is synced last, because the old content could return otherwise.
/// </summary>
/// <remarks>One thread at a time for each file.</remarks>
public static class DurableFile
{
    /// <summary>Makes an empty file, which needs no draft, and no block of a full disk. It is durable when this returns.</summary>
    public static void Mark(string directory, string name)
    {
        PrivateFiles.Create(Path.Combine(directory, name)).Dispose();
        Libc.SyncDirectory(directory);
    }

    /// <summary>The new content is durable when this returns.</summary>
    /// <exception cref="IOException">The file has the old content or the new one.</exception>
    public static void Replace(string directory, string name, ReadOnlySpan<byte> content) => Replace(FileDisk.OpenExisting(directory), name, content);

    /// <inheritdoc cref="Replace(string, string, ReadOnlySpan{byte})"/>
    /// <param name="mustExist">A file that somebody has deleted is not made again: this throws a <see cref="FileNotFoundException"/>.</param>
    internal static void Replace(IDisk disk, string name, ReadOnlySpan<byte> content, bool mustExist = false)
    {
        var draftName = name + DataFiles.DraftSuffix;
        using (var draft = OpenDraft(disk, draftName, content.Length))
        {
            draft.Write(0, content);
            draft.SyncData();
        }

        // After the sync, which may take long.
        if (mustExist && disk.IsLost(name))
        {
            throw new FileNotFoundException($"the file '{name}' in '{disk.Location}' is lost");
        }

        disk.Rename(draftName, name);
        disk.SyncDirectory();
    }

    /// <summary>A draft that exists has its room even on a full disk. It is used again if the content covers all of it.</summary>
    private static IDiskFile OpenDraft(IDisk disk, string name, int bytes)
    {
        if (Array.IndexOf(disk.List(), name) < 0)
        {
            return disk.Create(name);
        }

        var draft = disk.Open(name);
        if (draft.Length <= bytes)
        {
            return draft;
        }

        draft.Dispose();
        disk.Delete(name);
        return disk.Create(name);
    }
}
