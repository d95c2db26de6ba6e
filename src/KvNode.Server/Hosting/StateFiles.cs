using KvNode.Raft.Engine;
using KvNode.Server.Health;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>The files that make a node a member of its cluster: the store, the log, the identity, and the notes about them.</summary>
internal static class StateFiles
{
    /// <summary>Deletes the state, the log and the identity of the stopped node, and no backups.</summary>
    public static void Delete(NodeOptions options)
    {
        var (data, log) = (options.DataDirectory, options.LogDirectory);
        using var dataLock = DirectoryLock.Acquire(data);
        using var logLock = NodeOptions.IsSameDirectory(log, data) ? null : DirectoryLock.Acquire(log);
        new RepairFiles(data).Delete();
        OmissionFile.Delete(data);
        Store.Delete(data);
        ClusterRecovery.Forget(data, log);
    }
}
