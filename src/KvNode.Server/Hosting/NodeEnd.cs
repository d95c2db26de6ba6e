using KvNode.Commands.Settings;
using KvNode.Server.RedisFiles;

namespace KvNode.Server.Hosting;

/// <summary>The result of a node's run, which tells the <see cref="NodeRunner"/> what comes next. Only a failure is an exception.</summary>
internal closed record NodeEnd
{
    /// <summary>The owner or a client has asked for the stop. No node follows.</summary>
    /// <param name="IsDrained">See <see cref="Node.IsDrained"/>.</param>
    public sealed record Stop(bool IsDrained) : NodeEnd;

    /// <summary>A repair takes its next step, or the node can be of use only as a new one. Its files tell the next start what to do.</summary>
    public sealed record Restart(Node Stopped) : NodeEnd;

    /// <summary>The files of a Redis replace an empty state.</summary>
    /// <param name="Settings">See <see cref="RedisVolume.KeptSettings"/>.</param>
    public sealed record LoadRedisFiles(ClusterSettings? Settings) : NodeEnd;

    /// <summary>The node shall join a cluster, and has an empty one of its own. That is usual after an installation, because the service
    /// ran before anybody could tell it which cluster to join.</summary>
    public sealed record LeaveUnusedCluster(ulong ClusterId) : NodeEnd;

    /// <summary>The start has found damage in the log, and the member has cut it off.</summary>
    public sealed record LogCut : NodeEnd;

    /// <summary>The node was removed from its cluster, and its flags let it join again as a new member.</summary>
    public sealed record ForgetRemoval : NodeEnd;
}
