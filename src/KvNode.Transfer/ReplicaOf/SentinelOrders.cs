using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>The Sentinels of a source take a node for one of its replicas, and remember it after the switch. They may name the source's new
/// master. Only an operator makes the cluster begin or stop following.</summary>
internal static class SentinelOrders
{
    public static ReadOnlySpan<byte> Refusal => "ERR A Sentinel cannot make KvNode begin or stop following a Redis"u8;

    /// <summary>A Sentinel calls its connection <c>sentinel-ID-cmd</c> before it sends an order.</summary>
    public static bool IsSentinel(ClientInfo client) =>
        client.Name.StartsWith("sentinel-", StringComparison.Ordinal) && client.Name.EndsWith("-cmd", StringComparison.Ordinal);

    public static bool NamesNobody(ReadOnlySpan<byte> host, ReadOnlySpan<byte> port) => Ascii.EqualsIgnoreCase(host, "NO"u8) && Ascii.EqualsIgnoreCase(port, "ONE"u8);

    public static bool NamesMember(IFeatureHost node, ReadOnlySpan<byte> host, ReadOnlySpan<byte> port)
    {
        var address = $"{Encoding.UTF8.GetString(host)}:{Encoding.UTF8.GetString(port)}";
        return node.AddressesOfMembers.Contains(address, StringComparer.Ordinal);
    }

    /// <summary>Looks at the arguments of REPLICAOF.</summary>
    /// <returns>False after the error has been written.</returns>
    public static bool MayRun(ReadOnlySpan<byte> host, ReadOnlySpan<byte> port, ClientInfo client, IFeatureHost node, RespWriter reply)
    {
        var follows = node.State.IsReadOnly;
        if (!IsSentinel(client) || (NamesNobody(host, port) ? !follows : follows || NamesMember(node, host, port)))
        {
            return true;
        }

        node.State.Source.RefusedSentinel = client.RemoteAddress;
        return reply.Refuse(Refusal);
    }
}
