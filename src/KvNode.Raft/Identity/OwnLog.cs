using KvNode.Raft.Wal;

namespace KvNode.Raft.Identity;

/// <summary>
/// Whether a log and a node's identity belong together. They may be on different disks, and one of the disks may not be mounted.
/// </summary>
/// <remarks>
/// A new node writes its log first, which names the node, and then its identity. So an identity without its log means that the
/// log is lost. Such a node must not vote: it may have acknowledged entries that it does not have any more.
/// </remarks>
public static class OwnLog
{
    /// <summary>Ends each refusal. A host that knows which kind of node this is puts that node's command in its place.</summary>
    public const string IfLost =
        "a member of a larger cluster joins it again after kvnode set-aside, and a single node goes on with its store after kvnode recover --force-new-cluster";

    /// <summary>The log's folder has a file. A refused start may have left it empty.</summary>
    public static bool IsPresent(string logDirectory) =>
        Directory.Exists(WalFormat.Folder(logDirectory)) && Directory.EnumerateFiles(WalFormat.Folder(logDirectory)).Any();

    /// <summary>Finds a wrong directory before anything is made in it.</summary>
    /// <param name="logDirectory">As given to the engine.</param>
    /// <exception cref="LogMissingException">There is no log; says what to do.</exception>
    public static void CheckPresent(string logDirectory)
    {
        if (!Directory.Exists(WalFormat.Folder(logDirectory)))
        {
            throw Missing(logDirectory);
        }
    }

    /// <summary>Checks the log of a stopped node. Changes nothing.</summary>
    /// <param name="dataDirectory">As given to the engine: the one that has the node's identity.</param>
    /// <param name="logDirectory">As given to the engine: the one that has <c>wal</c> in it.</param>
    /// <param name="applied">The last entry that the store has applied, to be compared; null if it is not known.</param>
    /// <param name="installed">The store notes that it took over a snapshot of exactly that position: then a log that does
    /// not have it yet is restarted there by the next start.</param>
    /// <exception cref="LogMissingException">The node's log is missing.</exception>
    /// <exception cref="IOException">The files cannot be read.</exception>
    public static WalReport Inspect(string dataDirectory, string logDirectory, EntryId? applied, bool installed = false)
    {
        var disk = FileDisk.OpenExisting(WalFormat.Folder(logDirectory));
        return WalInspector.Inspect(disk, applied, installed, image => Check(
            image, disk.Location, NodeIdentity.TryRead(dataDirectory)?.NodeId, applied?.Index ?? 0));
    }

    /// <param name="place">Place of the log, for messages.</param>
    /// <param name="node">The id in the identity file; null when there is no such file.</param>
    /// <param name="applied">Index of the last entry that the store holds.</param>
    /// <exception cref="LogMissingException">The node has no log there.</exception>
    /// <exception cref="LogCorruptException">The log is another node's, or the identity is missing.</exception>
    internal static void Check(WalImage image, string place, ulong? node, ulong applied)
    {
        if (node is null)
        {
            // A log that has promised nothing is left from a first start that a crash ended. The next start takes over its id.
            if (applied > 0 || image.Last.Index > 0 || image.HardState != default)
            {
                throw Mismatch(
                    $"the log or the store holds data of a node, but the file '{NodeIdentity.FileName}' that says which one is "
                    + "missing. Mount the disk that has it, or correct --data. If it is lost for good");
            }
        }
        else if (image.Used.Count == 0)
        {
            throw Missing(place);
        }
        else if (image.LogId != node)
        {
            throw Mismatch(
                $"the log in '{place}' is that of node {image.LogId:x16}, but this is node {node:x16}. Mount the disk that has this "
                + "node's log, or correct --log-dir. If that log is lost for good");
        }
    }

    private static LogCorruptException Mismatch(string finding) => new($"{finding}, {IfLost}") { OwnerFinding = finding };

    private static LogMissingException Missing(string place) => new(
        $"there is no log in '{place}'. Mount the disk that has this node's log, or correct --log-dir. If that log is lost for good");
}

/// <summary>A node has an identity, but its log is not in the given directory.</summary>
public sealed class LogMissingException(string finding) : DirectoryNotFoundException($"{finding}, {OwnLog.IfLost}")
{
    /// <summary>The message without its remedy, <see cref="OwnLog.IfLost"/>.</summary>
    public string Finding { get; } = finding;
}
