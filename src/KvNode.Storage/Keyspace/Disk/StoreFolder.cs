using System.Globalization;
using System.Text;
using KvNode.Native;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Finds the store's files within LMDB's folder. On Linux they lie in that folder itself.</summary>
/// <remarks>
/// <para>Windows cannot rename a file that LMDB has open. So on the portable path a store stays in the folder in which it was built, and a swap replaces
/// only a small file that names this folder. PERSISTED:</para>
/// <code>
/// DIR/lmdb/data.mdb            the first store, until there is a file "current"
/// DIR/lmdb/current             the name of the store's folder, and a line feed
/// DIR/lmdb/store-ID/data.mdb   the store, one that is being built, or one that waits for its last reader
/// </code>
/// </remarks>
internal static class StoreFolder
{
    public const string DataFile = LmdbEnvironment.DataFile;
    public const string LockFile = LmdbEnvironment.LockFile;

    private const string CurrentFile = "current";
    private const string Prefix = "store-";
    private const int IdDigits = 8;

    /// <summary>The folder that has the store's files, or will get them.</summary>
    /// <param name="root">LMDB's folder. It need not exist.</param>
    /// <exception cref="DiskFormatException">The store is of the other path, or nothing says which of the folders is the store.</exception>
    public static string Find(string root)
    {
        var (current, first) = (Path.Combine(root, CurrentFile), Path.Combine(root, DataFile));
        if ((File.Exists(current) && !Platform.IsPortable) || (File.Exists(first) && PageFile.HasOtherLayout(first)))
        {
            throw new DiskFormatException($"the store in '{root}' was written on {(Platform.IsPortable ? "Linux" : "Windows or macOS")}, where LMDB has another "
                + "file format. Move the data with 'kvnode restore' of a snapshot, or let a node with a new directory join the cluster");
        }

        if (!Platform.IsPortable)
        {
            return root;
        }

        if (File.Exists(current))
        {
            var name = File.ReadAllText(current).TrimEnd('\n');
            return IsStoreName(name) && Directory.Exists(Path.Combine(root, name)) ? Path.Combine(root, name) : throw Unknown(current, "names no folder of a store");
        }

        return File.Exists(first) || !Array.Exists(FoldersIn(root), HasDataFile) ? root : throw Unknown(current, "is missing");
    }

    /// <summary>A folder for a store that is to be built. It does not exist yet.</summary>
    public static string NewIn(string root) => Path.Combine(root, Prefix + Random.Shared.GetHexString(IdDigits, lowercase: true));

    /// <summary>Makes a folder of <see cref="NewIn"/> the store's. That is durable after the next sync of the root. An exception means that nothing has changed.</summary>
    public static void MakeCurrent(string root, string folder)
    {
        var draft = Path.Combine(root, CurrentFile + ".new");
        using (var file = PrivateFiles.OpenHandle(draft, FileMode.Create, FileAccess.Write))
        {
            RandomAccess.Write(file, Encoding.ASCII.GetBytes(Path.GetFileName(folder) + "\n"), 0);
            Libc.SyncAll(file, draft);
        }

        // The folder's own name must be durable before anything names it.
        Libc.SyncDirectory(root);
        Rename.File(draft, Path.Combine(root, CurrentFile), overwrite: true);
    }

    /// <summary>Deletes the files of all stores but the present one. None of them may be open.</summary>
    public static void DeleteOthers(string root)
    {
        var current = Find(root);
        if (current != root)
        {
            // The process before may have ended between its swap and the sync.
            Libc.SyncDirectory(root);
        }

        foreach (var folder in Array.FindAll([.. FoldersIn(root), root], folder => folder != current))
        {
            DeleteFiles(folder);
        }
    }

    /// <summary>Deletes the closed files of a keyspace, unless they are the store's. After an error the next start deletes them.</summary>
    public static void DeleteIfReplaced(string folder)
    {
        try
        {
            if (Find(IsStoreName(Path.GetFileName(folder)) ? Path.GetDirectoryName(folder)! : folder) != folder)
            {
                DeleteFiles(folder);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A tool may have the file open.
        }
    }

    /// <summary>Deletes the stores and the file that names one. After a crash between two steps, <see cref="Find"/> gives the present store or none.</summary>
    public static void DeleteAll(string root)
    {
        var (folders, current) = (FoldersIn(root), Path.Combine(root, CurrentFile));
        if (File.Exists(current))
        {
            foreach (var folder in (string[])[root, .. folders])
            {
                File.Delete(Path.Combine(folder, DataFile));
                Libc.SyncDirectory(folder);
            }

            File.Delete(current);
            Libc.SyncDirectory(root);
        }

        Array.ForEach(folders, DeleteFiles);
    }

    /// <summary>The folders that <see cref="NewIn"/> has named.</summary>
    private static string[] FoldersIn(string root) =>
        Directory.Exists(root) ? Array.FindAll(Directory.GetDirectories(root), static folder => IsStoreName(Path.GetFileName(folder))) : [];

    private static bool HasDataFile(string folder) => File.Exists(Path.Combine(folder, DataFile));

    private static bool IsStoreName(string name) =>
        name.Length == Prefix.Length + IdDigits && name.StartsWith(Prefix, StringComparison.Ordinal)
        && uint.TryParse(name.AsSpan(Prefix.Length), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out _);

    private static void DeleteFiles(string folder)
    {
        if (IsStoreName(Path.GetFileName(folder)))
        {
            Directory.Delete(folder, recursive: true);
            return;
        }

        File.Delete(Path.Combine(folder, DataFile));
        File.Delete(Path.Combine(folder, LockFile));
    }

    private static DiskFormatException Unknown(string current, string fault) =>
        new($"'{current}' {fault}, so the node cannot tell which folder beside it holds its data. If there is only one, write its name into that file");
}
