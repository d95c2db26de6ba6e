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
        foreach (var file in DataFiles.All.Where(static file => file.Forget == FileEffect.Deletes))
        {
            if (file.Name == DataFiles.Store + "/")
            {
                // Only the store knows the order in which its files can go.
                Store.Delete(data);
            }
            else
            {
                file.Delete(file.IsBesideLog ? log : data);
            }
        }
    }
}
