using System.Text;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Backups;
using KvNode.Server.Options;

namespace KvNode.Server.Hosting;

/// <summary>The files of a removed member that <c>--rejoin</c> has made a new node. The cluster may have been lost since the removal, and they are then the
/// last copy of its data. So they wait in an <see cref="AsideFolder"/> until the node is back in that very cluster. A vote in another cluster proves
/// nothing, because the empty nodes of a seed list begin a new one.</summary>
/// <remarks>PERSISTED: the file <c>removed-from</c> in that folder has the cluster's id, in hexadecimal. A folder without it is the operator's.</remarks>
internal sealed class RemovedState(NodeOptions options, ILogger log)
{
    private const string NoteName = "removed-from";

    private bool _isDone;

    /// <summary>Call it when the node has closed its files.</summary>
    public static void SetAside(NodeOptions options, ILogger log)
    {
        var cluster = $"{ClusterRecovery.ClusterOf(options.DataDirectory):x16}";
        var folder = StateFiles.SetAside(options.DataDirectory, options.LogDirectory, static () => { })!;
        Log.Rejoining(log, folder.Data, cluster);
        DurableFile.Replace(folder.Data, NoteName, Encoding.ASCII.GetBytes(cluster));
    }

    /// <summary>Once a second.</summary>
    public void Poll(NodeStatus status)
    {
        if (!_isDone && IsBack(status))
        {
            _isDone = true;
            NodeWork.Queue(Settle, $"{status.ClusterId:x16}");
        }
    }

    /// <summary>A learner without room for the leader's state would never vote while the old files take that room. Its leader has that state.</summary>
    private static bool IsBack(NodeStatus status) =>
        status is { LeaderId: not 0, IsRemoved: false }
        && (status.IsLeftBehind || (status.Waiting is null && status.Members.Any(member => member.Id == status.NodeId && member.Voter)));

    private void Settle(string cluster)
    {
        var path = options.DataDirectory;
        try
        {
            foreach (var found in Directory.GetDirectories(options.DataDirectory, DataFiles.AsidePrefix + "*").Where(static one => File.Exists(Path.Combine(one, NoteName))))
            {
                var folder = new AsideFolder(options.DataDirectory, options.LogDirectory, Path.GetFileName(found));
                path = folder.Data;
                var former = File.ReadAllText(Path.Combine(path, NoteName));
                if (former == cluster)
                {
                    folder.Delete();
                    Log.RemovedStateDeleted(log, path);
                }
                else
                {
                    Log.RemovedStateStays(log, path, $"they are of cluster {former}, and this node is now in cluster {cluster}. They may be the last copy of that data");
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Log.RemovedStateStays(log, path, e.Message);
        }
    }
}
