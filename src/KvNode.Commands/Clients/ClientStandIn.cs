using KvNode.Protocol.Resp;

namespace KvNode.Commands.Clients;

/// <summary>Stands for a client whose session takes a reply and passes it on. The client's statistics count, but it caches no key.</summary>
internal sealed record ClientStandIn(ClientInfo Client) : IErrorCounter
{
    public void CountError(ReadOnlySpan<byte> text) => Client.CountError(text);
}
