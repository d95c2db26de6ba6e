using System.Globalization;
using KvNode.Native;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Backups;

/// <summary>The directories that a restore fills. No node starts on them from <see cref="Begin"/> to <see cref="Finish"/>.</summary>
/// <remarks>PERSISTED: for so long the data directory has an empty file <c>restoring-ID</c>, with the new node's id in hexadecimal. A later
/// restore deletes what it finds beside that file, unless it belongs to a node with another id.</remarks>
/// <param name="markPrefix">The load of Redis's files has a mark of its own.</param>
internal sealed class RestoreTarget(string dataDirectory, string logDirectory, string markPrefix = RestoreTarget.MarkPrefix) : IDisposable
{
    private const string MarkPrefix = DataFiles.RestoringPrefix;

    private DirectoryLock? _logLock;

    public string DataDirectory => dataDirectory;

    public string LogDirectory => logDirectory;

    /// <summary>Known after <see cref="Begin"/>.</summary>
    public ulong NodeId { get; private set; }

    public bool IsMarked => MarkedNode(dataDirectory, markPrefix) != 0;

    private string Mark => Path.Combine(dataDirectory, $"{markPrefix}{NodeId:x16}");

    /// <exception cref="InvalidDataException">The directory holds a part of a restore.</exception>
    public static void RefuseUnfinished(string dataDirectory)
    {
        if (MarkedNode(dataDirectory, MarkPrefix) != 0)
        {
            throw new InvalidDataException($"a restore into '{dataDirectory}' has not finished. If it does not run any more, run kvnode restore again");
        }
    }

    /// <returns>A file or folder of a node; null: there is none.</returns>
    public string? FindNodeData()
    {
        var node = MarkedNode(dataDirectory, markPrefix);
        return ClusterRestore.FindOtherNode(dataDirectory, logDirectory, node)
            ?? (node == 0 && StoreFiles().Length > 0 ? Store.FolderIn(dataDirectory) : null);
    }

    /// <summary>Changes nothing.</summary>
    /// <exception cref="CannotCreateException">A directory holds data of a node.</exception>
    public void RequireUnused()
    {
        if (FindNodeData() is { } found)
        {
            throw new CannotCreateException($"'{found}' is data of a node, and a restore replaces none. Name new directories, or move the old ones away");
        }
    }

    /// <summary>Makes and marks the directories, and deletes the remains of an earlier restore.</summary>
    /// <exception cref="DirectoryLockedException">A node or another restore runs on them.</exception>
    public void Begin()
    {
        NodeOptions.CreateDirectories(dataDirectory, logDirectory);
        using var dataLock = DirectoryLock.Acquire(dataDirectory);
        _logLock = NodeOptions.IsSameDirectory(dataDirectory, logDirectory) ? null : DirectoryLock.Acquire(logDirectory);
        RequireUnused();
        NodeId = MarkedNode(dataDirectory, markPrefix) is not 0 and var earlier ? earlier : ClusterRestore.NewNodeId();
        DurableFile.Mark(dataDirectory, Path.GetFileName(Mark));
        DeleteFiles();
    }

    /// <summary>All files are durable, and the caller holds the data directory's lock.</summary>
    public void Finish()
    {
        foreach (var directory in (ReadOnlySpan<string>)[logDirectory, dataDirectory])
        {
            // The restore may have made the directory.
            Libc.SyncDirectory(Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory))) ?? directory);
        }

        // The names of the new files must be durable before the mark goes.
        Libc.SyncDirectory(dataDirectory);
        DataFiles.Delete(dataDirectory, static file => file.Restore == FileEffect.Deletes);
    }

    /// <summary>Deletes an unfinished state, whose store is closed.</summary>
    public void Clear()
    {
        using var dataLock = DirectoryLock.Acquire(dataDirectory);
        if (File.Exists(Mark))
        {
            DeleteFiles();
        }
    }

    /// <summary>Gives the disk's space back after a failure. The mark stays, so that no node starts without the data.</summary>
    public void Abandon()
    {
        try
        {
            Clear();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The caller reports the first failure, and the next restore deletes the rest.
        }
    }

    /// <summary>Takes back <see cref="Begin"/> for a state that turns out not to be wanted. Other files in the directories stay.</summary>
    public void Discard()
    {
        Abandon();
        Dispose();
        File.Delete(Mark);
        foreach (var directory in ((string[])[logDirectory, dataDirectory]).Where(Directory.Exists))
        {
            if (Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories).All(static file => Path.GetFileName(file) == DirectoryLock.FileName))
            {
                Directory.Delete(directory, recursive: true);
            }
        }
    }

    public void Dispose() => _logLock?.Dispose();

    /// <returns>0: there is no mark.</returns>
    private static ulong MarkedNode(string dataDirectory, string prefix) =>
        Directory.Exists(dataDirectory) && Directory.GetFiles(dataDirectory, prefix + "*") is [var mark, ..]
            && ulong.TryParse(Path.GetFileName(mark)[prefix.Length..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var node) ? node : 0;

    private string[] StoreFiles() => Directory.Exists(Store.FolderIn(dataDirectory)) ? Directory.GetFiles(Store.FolderIn(dataDirectory)) : [];

    private void DeleteFiles()
    {
        ClusterRestore.DeleteFiles(dataDirectory, logDirectory);
        Store.DeleteFiles(dataDirectory);
    }
}
