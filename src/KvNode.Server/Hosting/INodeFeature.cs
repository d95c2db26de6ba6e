using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>A feature that also needs the node's flags and its log, whose types the project Commands cannot name. A tool that only applies entries
/// calls none of these members.</summary>
internal interface INodeFeature : IFeature
{
    /// <summary>It needs no entry of the log up to this one. Cheap; any thread.</summary>
    ulong ReleasedIndex { get; }

    /// <summary>Called before the first <see cref="IFeature.Load"/>.</summary>
    void Configure(NodeOptions options, ClusterState state, Store store, ILogger log);

    /// <summary>All features have started, and the node listens.</summary>
    void Serve(RaftEngine engine, IReplicatedStateMachine machine);

    /// <summary>The operator may have replaced its secrets. Any thread.</summary>
    void ReadSecurityFiles();

    /// <summary>Finishes its work on the log, after <see cref="IFeature.Stop"/>. No client writes any more, and the engine still runs.</summary>
    /// <returns>False: some of it is left, and the feature has logged why.</returns>
    Task<bool> DrainAsync();
}
