using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Transport;
using Microsoft.Extensions.Logging;

namespace KvNode.Shards;

/// <summary>The parts of the node that <see cref="IFeatureHost"/> cannot name.</summary>
internal static class HostParts
{
    extension(IFeatureHost host)
    {
        public ILogger Logger => host.Part<ILogger>()!;

        public NodeStatus RaftStatus => host.Part<IConsensusEngine>()!.Status;

        public IForeignTransport? ShardTransport => host.Part<IForeignTransport>();

        /// <summary>The reason why this node cannot be a member of a shard; null: it can.</summary>
        public string? ShardRefusal => host.Part<MemberCondition>()?.Unmet;

        /// <summary>This node's part of CLUSTER REFUSALS; null: its gate does not look at the slots of commands.</summary>
        public string[]? ForecastWords => host.IsClusterMode || host.State.SpreadKeys.HasAnchor ? host.Stats.Forecast.Words() : null;

        /// <summary>Ends the process at once, with the message and the exit code of the cause.</summary>
        public void Fail(Exception cause) => host.Part<Action<Exception>>()!(cause);
    }
}
