using System.Text;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Identity;

namespace KvNode.Server.Hosting;

/// <summary>Marks a node that began a cluster on an empty directory, and has had no other member since. Such a node may be a member that has lost its disk
/// while its cluster was down, and nothing else on its disk shows that. A restored or recovered node has no mark, because its operator has chosen it.</summary>
/// <remarks>PERSISTED: the file <c>begun-alone</c> in the data directory. It is empty until another cluster claims the node. It then has the message with
/// which each start ends, because a supervisor's restart must not bring the second cluster back.</remarks>
internal sealed class LoneMark(string dataDirectory)
{
    private readonly string _path = Path.Combine(dataDirectory, DataFiles.BegunAlone);

    public bool Exists => File.Exists(_path);

    public bool IsClaimed => new FileInfo(_path) is { Exists: true, Length: > 0 };

    public void Set() => DurableFile.Mark(dataDirectory, DataFiles.BegunAlone);

    public void Remove()
    {
        File.Delete(_path);
        Libc.SyncDirectory(dataDirectory);
    }

    public void NoteClaim(string message) => DurableFile.Replace(dataDirectory, DataFiles.BegunAlone, Encoding.UTF8.GetBytes(message));

    /// <exception cref="JoinRefusedException">Another cluster has claimed the node.</exception>
    public void RefuseStartIfClaimed()
    {
        if (IsClaimed)
        {
            throw new JoinRefusedException(File.ReadAllText(_path));
        }
    }
}
