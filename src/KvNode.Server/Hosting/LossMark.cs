using System.Text;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;

namespace KvNode.Server.Hosting;

/// <summary>A node that has lost files leaves its last message in the data directory, and no node starts there until an operator has acted.</summary>
/// <remarks>
/// <para>The remaining files may look sound: an empty directory is a new node, and a log without its last segments is a shorter log.
/// A supervisor's restart would then drop acknowledged writes in silence.</para>
/// <para>PERSISTED: the text file <c>files-lost</c> of a single node, or <c>files-lost.member</c>. The latter counts only beside the member's identity.
/// Without that the next start is a new node, which gets the data from the others.</para>
/// </remarks>
internal sealed class LossMark(string dataDirectory)
{
    public string OfSingle => Path.Combine(dataDirectory, DataFiles.FilesLost);

    public string OfMember => Path.Combine(dataDirectory, DataFiles.FilesLostOfMember);

    /// <summary>The folder of a single node's last backup.</summary>
    public string RescueFolder => Path.Combine(dataDirectory, DataFiles.Rescue);

    /// <exception cref="IOException">The mark may be missing or empty.</exception>
    public void Write(string mark, string message)
    {
        // First without the message, for which the disk may have no room.
        DurableFile.Mark(dataDirectory, Path.GetFileName(mark));
        DurableFile.Replace(dataDirectory, Path.GetFileName(mark), Encoding.UTF8.GetBytes(message + "\n"));
    }

    /// <exception cref="FilesLostException">No node may start in the directory.</exception>
    public void RefuseStart()
    {
        if (File.Exists(OfSingle))
        {
            throw Refusal(OfSingle);
        }

        if (!File.Exists(OfMember))
        {
            return;
        }

        if (!ClusterRecovery.IsNew(dataDirectory))
        {
            throw Refusal(OfMember);
        }

        File.Delete(OfMember);
    }

    /// <exception cref="FilesLostException">A rescue backup has all writes, which the remaining files may not have.</exception>
    public void RefuseRecovery()
    {
        var hasBackup = Directory.Exists(RescueFolder) && Directory.GetDirectories(RescueFolder).Any(static backup => !Path.HasExtension(backup));
        if (hasBackup && File.Exists(OfSingle))
        {
            throw Refusal(OfSingle);
        }
    }

    /// <summary>A full disk may have left the mark empty.</summary>
    private static FilesLostException Refusal(string mark) => new(
        "the last node in this directory has lost files while it ran. "
        + (File.ReadAllText(mark).Trim() is { Length: > 0 } message ? $"It said: {message}" : $"Read its log. To start on the files that are there, delete '{mark}'"));
}

/// <summary>Files of a node were deleted, moved or replaced while it ran.</summary>
internal sealed class FilesLostException(string message) : IOException(message);
