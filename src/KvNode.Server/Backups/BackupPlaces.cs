using KvNode.Native;

namespace KvNode.Server.Backups;

/// <summary>
/// The two names of a node's backups. Release 0.1.0 keeps them in <c>snapshots</c> of the log directory, and release 1.0.0 in that of the
/// data directory. One of the two is a symbolic link to the other, so the backups stay on the disk where they are.
/// </summary>
internal sealed class BackupPlaces(string dataDirectory, string logDirectory)
{
    private const string Name = DataFiles.Snapshots;
    private const string Unfinished = ".tmp";

    private readonly string _data = Path.Combine(RealPath.Of(dataDirectory), Name);
    private readonly string _log = Path.Combine(RealPath.Of(logDirectory), Name);

    /// <summary>The folder that gets new backups.</summary>
    public string Root => Directory.Exists(_data) || !Directory.Exists(_log) ? _data : _log;

    /// <summary>Each folder that may have backups, once.</summary>
    public string[] Roots => IsJoined ? [_data] : [_data, _log];

    private bool IsJoined => RealPath.Of(_data) == RealPath.Of(_log);

    /// <summary>Makes both names lead to all backups. The caller holds the locks of both directories.</summary>
    /// <returns>The link that was made, and its target; null when none was needed.</returns>
    /// <exception cref="IOException">The link cannot be made. No backup is lost.</exception>
    public (string Link, string Target)? Join()
    {
        if (IsJoined)
        {
            return null;
        }

        RemoveIfStale(_log, other: _data);
        RemoveIfStale(_data, other: _log);
        var staysAtLog = Directory.Exists(_log) && (IsLink(_log) || !Directory.Exists(_data) || (!IsLink(_data) && IsEmpty(_data) && !IsEmpty(_log)));
        var (link, target) = staysAtLog ? (_data, _log) : (_log, _data);
        if (IsLink(link))
        {
            throw new IOException($"'{link}' is a link to another folder than '{target}'");
        }

        _ = PrivateFiles.CreateDirectory(target);
        if (Directory.Exists(link))
        {
            MoveAll(link, target);
        }

        // A relative link stays right when both directories are copied or moved together.
        var parent = Path.GetDirectoryName(link)!;
        _ = Directory.CreateSymbolicLink(link, Path.GetRelativePath(parent, target));
        if (!IsLink(link))
        {
            // Wine reports success.
            throw new IOException("this system makes no symbolic links");
        }

        Libc.SyncDirectory(parent);
        return (link, target);
    }

    /// <summary>After a directory was moved or copied, its link leads nowhere, or to the backups of another node.</summary>
    private static void RemoveIfStale(string place, string other)
    {
        if (IsLink(place) && Directory.Exists(other) && Path.GetFileName(new FileInfo(place).LinkTarget) == Name
            && (!Directory.Exists(place) || File.Exists(Path.Combine(Path.GetDirectoryName(RealPath.Of(place))!, DataFiles.Lock))))
        {
            File.Delete(place);
        }
    }

    /// <summary>The two folders may be on different disks. So each backup is copied durably, and then its source is removed.</summary>
    private static void MoveAll(string source, string target)
    {
        foreach (var backup in Directory.GetDirectories(source))
        {
            var copy = Path.Combine(target, Path.GetFileName(backup));
            if (!backup.EndsWith(Unfinished, StringComparison.Ordinal))
            {
                if (!Directory.Exists(copy))
                {
                    Copy(backup, copy);
                }

                RequireSame(backup, copy);
                Rename.Directory(backup, backup + Unfinished);
                Libc.SyncDirectory(source);
            }
        }

        foreach (var leftover in Directory.GetDirectories(source, "*" + Unfinished))
        {
            Directory.Delete(leftover, recursive: true);
        }

        // It fails if somebody keeps other files there.
        Directory.Delete(source);
    }

    private static void Copy(string backup, string copy)
    {
        var draft = PrivateFiles.CreateDirectory(copy + Unfinished).FullName;
        foreach (var file in Directory.GetFiles(backup))
        {
            var path = Path.Combine(draft, Path.GetFileName(file));
            File.Copy(file, path, overwrite: true);
            using var handle = File.OpenHandle(path);
            Libc.SyncAll(handle, path);
        }

        Libc.SyncDirectory(draft);
        Rename.Directory(draft, copy);
    }

    private static void RequireSame(string backup, string copy)
    {
        foreach (var entry in Directory.GetFileSystemEntries(backup))
        {
            var (original, copied) = (new FileInfo(entry), new FileInfo(Path.Combine(copy, Path.GetFileName(entry))));
            if (!original.Exists || !copied.Exists || original.Length != copied.Length)
            {
                throw new IOException($"'{backup}' and '{copy}' differ");
            }
        }

        Libc.SyncDirectory(Path.GetDirectoryName(copy)!);
    }

    private static bool IsLink(string path) => new FileInfo(path).LinkTarget is not null;

    private static bool IsEmpty(string directory) => Directory.GetFileSystemEntries(directory).Length == 0;
}
