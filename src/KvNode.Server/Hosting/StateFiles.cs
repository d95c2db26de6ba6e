using KvNode.Native;
using KvNode.Raft.Identity;
using KvNode.Server.Backups;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>The files that make a node a member of its cluster: the store, the log, the identity, and the notes about them.</summary>
internal static class StateFiles
{
    private static IEnumerable<DataFile> Rows => DataFiles.All.Where(static file => file.Forget == FileEffect.Deletes);

    /// <summary>Deletes the state, the log and the identity of the stopped node, and no backups.</summary>
    public static void Delete(NodeOptions options)
    {
        var (data, log) = (options.DataDirectory, options.LogDirectory);
        using var dataLock = DirectoryLock.Acquire(data);
        using var logLock = NodeOptions.IsSameDirectory(log, data) ? null : DirectoryLock.Acquire(log);
        foreach (var file in Rows)
        {
            if (file.Name == DataFiles.Store + "/")
            {
                // Only the store knows the order in which its files can go.
                Store.DeleteFiles(data);
            }

            file.Delete(file.IsBesideLog ? log : data);
        }
    }

    public static bool Exist(string data, string log) => Find(data, log).Any(static path => File.Exists(path) || Directory.EnumerateFiles(path).Any());

    /// <summary>Moves the files of the stopped node into a new <see cref="AsideFolder"/>.</summary>
    /// <remarks>PERSISTED: meanwhile the data directory has the empty file <c>unfinished-aside-TIME</c>. No node starts on half of its files, and they
    /// all end in one folder, because the next start or run finishes the move.</remarks>
    /// <param name="prepare">Runs under the locks, before any file moves.</param>
    /// <returns>Null: there were no files.</returns>
    public static AsideFolder? SetAside(string data, string log, Action prepare)
    {
        using var dataLock = DirectoryLock.Acquire(data);
        using var logLock = NodeOptions.IsSameDirectory(log, data) ? null : DirectoryLock.Acquire(log);
        prepare();
        if (!Exist(data, log))
        {
            return null;
        }

        var folder = AsideFolder.New(data, log);
        DurableFile.Mark(data, MarkerOf(folder));
        MoveInto(folder);
        return folder;
    }

    /// <returns>Null: no move was interrupted.</returns>
    public static AsideFolder? FinishSettingAside(string data, string log)
    {
        if (FindUnfinished() is null)
        {
            return null;
        }

        using var dataLock = DirectoryLock.Acquire(data);
        using var logLock = NodeOptions.IsSameDirectory(log, data) ? null : DirectoryLock.Acquire(log);
        var folder = FindUnfinished();
        if (folder is not null)
        {
            MoveInto(folder);
        }

        return folder;

        AsideFolder? FindUnfinished() => Directory.GetFiles(data, DataFiles.UnfinishedAsidePrefix + "*") is [var marker, ..]
            ? new AsideFolder(data, log, DataFiles.AsidePrefix + Path.GetFileName(marker)[DataFiles.UnfinishedAsidePrefix.Length..])
            : null;
    }

    /// <summary>The paths in the order of the rows. A folder stands for all that is in it.</summary>
    private static IEnumerable<string> Find(string data, string log) => Rows
        .Where(static file => !file.Name.TrimEnd('/').Contains('/', StringComparison.Ordinal))
        .SelectMany(file => file.Find(Path.GetFullPath(file.IsBesideLog ? log : data)));

    private static string MarkerOf(AsideFolder folder) => DataFiles.UnfinishedAsidePrefix + folder.Name[DataFiles.AsidePrefix.Length..];

    private static void MoveInto(AsideFolder folder)
    {
        foreach (var path in Find(folder.DataDirectory, folder.LogDirectory))
        {
            folder.Take(path);
        }

        File.Delete(Path.Combine(folder.DataDirectory, MarkerOf(folder)));
        Libc.SyncDirectory(folder.DataDirectory);
    }
}
