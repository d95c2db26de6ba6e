using KvNode.Raft.Transport;

namespace KvNode.Transfer;

/// <summary>What these features need of the node beyond the members of <see cref="IFeatureHost"/>.</summary>
internal static class HostParts
{
    extension(IFeatureHost host)
    {
        public ILogger Logger => host.Part<ILogger>()!;

        public TlsMaterial? Tls => host.Part<TlsMaterial>();
    }
}
