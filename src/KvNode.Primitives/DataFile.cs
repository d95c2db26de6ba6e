using KvNode.Native;

namespace KvNode;

/// <summary>The effect of an operation on a <see cref="DataFile"/>.</summary>
public enum FileEffect
{
    Keeps,

    /// <summary>The operation makes, changes or replaces the file, through its owner.</summary>
    Writes,

    Deletes,

    /// <summary>The operation does not begin while the file exists.</summary>
    Refuses,

    /// <summary>The file exists only for the operation, and is deleted if that is given up.</summary>
    Needs,
}

/// <summary>A row of <see cref="DataFiles"/>.</summary>
/// <param name="Name">The path from the directory. A folder ends with a slash. <c>*</c> stands for any text, and <c>ID</c> for 16 hexadecimal digits.</param>
/// <param name="Owner">The class that writes it, and knows its format.</param>
/// <param name="Forget">A member deletes its state, to start again as a new node.</param>
/// <param name="Restore">The load of Redis's files is a restore too.</param>
public sealed record DataFile(string Name, string Owner, FileEffect Forget, FileEffect Recover, FileEffect Restore, FileEffect Repair, string Content)
{
    internal const string Id = "ID";

    private const int IdDigits = 16;

    /// <summary>The file is in <c>--log-dir</c>, if the node has one.</summary>
    public bool IsBesideLog { get; init; }

    private bool IsFolder => Name.EndsWith('/');

    /// <summary>The paths in a folder of the node's state. A folder on a disk of its own may also have that disk's <c>lost+found</c>, and files that were set aside.</summary>
    public static string[] EntriesOfNode(string folder) => Array.FindAll(
        Directory.GetFileSystemEntries(folder),
        static entry => Path.GetFileName(entry) is var name && name != "lost+found" && !name.StartsWith(DataFiles.AsidePrefix, StringComparison.Ordinal));

    /// <summary>The paths that exist. A draft comes before its file.</summary>
    public string[] Find(string directory)
    {
        var path = Path.Combine(directory, Name.TrimEnd('/'));
        var (parent, name) = (Path.GetDirectoryName(path)!, Path.GetFileName(path));
        if (!Directory.Exists(parent))
        {
            return [];
        }

        if (name.EndsWith(Id, StringComparison.Ordinal))
        {
            // The directory may have files of the operator's with the same prefix.
            var prefix = name[..^Id.Length];
            var files = Directory.GetFiles(parent, prefix + "*");
            return Array.FindAll(files, file => Path.GetFileName(file)[prefix.Length..] is { Length: IdDigits } id && id.All(char.IsAsciiHexDigit));
        }

        return IsFolder ? Directory.GetDirectories(parent, name) : [.. Directory.GetFiles(parent, name + DataFiles.DraftSuffix), .. Directory.GetFiles(parent, name)];
    }

    /// <summary>The deletion is durable when this returns, so a crash keeps the order of the rows.</summary>
    public void Delete(string directory)
    {
        var paths = Find(directory);
        foreach (var path in paths)
        {
            if (IsFolder)
            {
                DeleteFolder(path);
            }
            else
            {
                File.Delete(path);
            }
        }

        if (paths.Length > 0)
        {
            Libc.SyncDirectory(Path.GetDirectoryName(paths[0])!);
        }
    }

    /// <summary>The folder itself stays if the operator has put it on a disk of its own, as a link or a mount point.</summary>
    private static void DeleteFolder(string path)
    {
        foreach (var entry in EntriesOfNode(path))
        {
            if (Directory.Exists(entry))
            {
                Directory.Delete(entry, recursive: true);
            }
            else
            {
                File.Delete(entry);
            }
        }

        if (new DirectoryInfo(path).LinkTarget is not null || Directory.EnumerateFileSystemEntries(path).Any() || !TryRemove(path))
        {
            Libc.SyncDirectory(path);
        }
    }

    /// <returns>False: the folder is a mount point.</returns>
    private static bool TryRemove(string emptyFolder)
    {
        try
        {
            Directory.Delete(emptyFolder);
            return true;
        }
        catch (IOException e) when (SystemError.Of(e) == Linux.EBUSY)
        {
            return false;
        }
    }
}
