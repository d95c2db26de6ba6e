using KvNode.Native;

namespace KvNode.Server.Backups;

/// <summary>A folder <c>aside-TIME</c> keeps files that a node no longer uses, and that may be the only copy of some writes.
/// Only the operator deletes it, unless it has the state of a removed member.</summary>
/// <remarks>The folder has the layout of a data directory, so the tools read it. With a separate <c>--log-dir</c>, that directory gets a folder of the same name.</remarks>
internal sealed record AsideFolder(string DataDirectory, string LogDirectory, string Name)
{
    /// <summary>The folder in the data directory.</summary>
    public string Data => Path.GetFullPath(Path.Combine(DataDirectory, Name));

    /// <summary>The folder in the log directory.</summary>
    public string Log => Path.GetFullPath(Path.Combine(LogDirectory, Name));

    /// <summary>Chooses a name that is not in use, and makes nothing yet.</summary>
    public static AsideFolder New(string dataDirectory, string logDirectory)
    {
        for (var time = DateTimeOffset.UtcNow; ; time = time.AddSeconds(1))
        {
            var folder = new AsideFolder(dataDirectory, logDirectory, DataFiles.AsidePrefix + DataFiles.TimeInName(time));
            if (!Path.Exists(folder.Data) && !Path.Exists(folder.Log))
            {
                return folder;
            }
        }
    }

    /// <returns>Null: the data directory has none.</returns>
    public static AsideFolder? FindNewest(string dataDirectory, string logDirectory) =>
        Directory.GetDirectories(dataDirectory, DataFiles.AsidePrefix + "*").Max(StringComparer.Ordinal) is { } path
            ? new AsideFolder(dataDirectory, logDirectory, Path.GetFileName(path))
            : null;

    /// <returns>The time in the name of an aside folder. Null: the path names another folder.</returns>
    public static DateTimeOffset? TimeOf(string path)
    {
        var name = Path.GetFileName(path.AsSpan());
        return name.StartsWith(DataFiles.AsidePrefix) && DataFiles.TryReadTime(name[DataFiles.AsidePrefix.Length..], out var time) ? time : null;
    }

    /// <summary>The folders of a node, each with its time. A folder that has only a log is from the cut of a damaged log.</summary>
    /// <remarks>The result is only for people, so a folder that cannot be read is no error.</remarks>
    public static List<(long UnixMs, bool HasOnlyLog)> List(string dataDirectory, string logDirectory)
    {
        var found = new List<(long, bool)>();
        try
        {
            var paths = Directory.GetDirectories(dataDirectory, DataFiles.AsidePrefix + "*").Concat(Directory.GetDirectories(logDirectory, DataFiles.AsidePrefix + "*"));
            foreach (var parts in paths.GroupBy(TimeOf))
            {
                if (parts.Key is { } time)
                {
                    var hasOnlyLog = parts.SelectMany(Directory.GetFileSystemEntries).All(static entry => Path.GetFileName(entry) == DataFiles.Log);
                    found.Add((time.ToUnixTimeMilliseconds(), hasOnlyLog));
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The operator may be deleting a folder at this moment.
        }

        return found;
    }

    /// <summary>Makes the folder for single files of the log, durably and on their own file system.</summary>
    public string MakePlaceForLog()
    {
        var wal = Path.GetFullPath(Path.Combine(LogDirectory, DataFiles.Log));
        return IsOwnDisk(wal) ? MakePlaceWithin(wal) : Make(Path.Combine(MakeIn(Path.GetDirectoryName(wal)!), DataFiles.Log));
    }

    /// <summary>Moves a file or a folder of the data or the log directory here. That is durable when this returns, and a crash loses no file.</summary>
    public void Take(string path)
    {
        var parent = Path.GetDirectoryName(path)!;
        var isFolder = Directory.Exists(path);
        try
        {
            if (!isFolder || !IsOwnDisk(path))
            {
                Move([path], parent, MakeIn(parent));
                return;
            }
        }
        catch (IOException e) when (isFolder && SystemError.Of(e) == Linux.EBUSY)
        {
            // The folder is a mount point.
        }

        Move(DataFile.EntriesOfNode(path), path, MakePlaceWithin(path));
    }

    /// <summary>Also deletes the files that have stayed on their own disks.</summary>
    public void Delete()
    {
        string[] places = [Path.Combine(LogDirectory, DataFiles.Log, Name), Path.Combine(DataDirectory, DataFiles.Store, Name), Log, Data];
        foreach (var place in places.Where(Directory.Exists))
        {
            Directory.Delete(place, recursive: true);
        }
    }

    private static bool IsOwnDisk(string folder) =>
        new DirectoryInfo(folder).LinkTarget is not null || FileStatus.Of(folder)?.Device != FileStatus.Of(Path.GetDirectoryName(folder)!)?.Device;

    private static string Make(string folder)
    {
        _ = PrivateFiles.CreateDirectory(folder);
        Libc.SyncDirectory(Path.GetDirectoryName(folder)!);
        return folder;
    }

    private static void Move(string[] paths, string source, string target)
    {
        foreach (var path in paths)
        {
            // Despite its name, this also renames a file. It never copies, and never replaces.
            Rename.Directory(path, Path.Combine(target, Path.GetFileName(path)));
        }

        Libc.SyncDirectory(target);
        Libc.SyncDirectory(source);
    }

    /// <summary>A folder that is a link or a mount point is the operator's choice of a disk. So its files stay within it, and the aside folder gets a link to them.</summary>
    private string MakePlaceWithin(string folder)
    {
        var link = Path.Combine(MakeIn(Path.GetDirectoryName(folder)!), Path.GetFileName(folder));
        var place = MakeIn(folder);
        if (!Path.Exists(link))
        {
            _ = Directory.CreateSymbolicLink(link, Path.Combine("..", Path.GetFileName(folder), Name));
            Libc.SyncDirectory(Path.GetDirectoryName(link)!);
        }

        return place;
    }

    private string MakeIn(string directory) => Make(Path.Combine(directory, Name));
}
