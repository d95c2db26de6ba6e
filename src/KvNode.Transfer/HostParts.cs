using KvNode.Commands.Table.Features;
using KvNode.Raft.Transport;
using Microsoft.Extensions.Logging;

namespace KvNode.Transfer;

/// <summary>The parts of the node that <see cref="IFeatureHost"/> cannot name.</summary>
internal static class HostParts
{
    extension(IFeatureHost host)
    {
        public ILogger Logger => host.Part<ILogger>()!;

        public TlsMaterial? Tls => host.Part<TlsMaterial>();
    }
}
