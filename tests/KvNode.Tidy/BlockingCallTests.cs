using Xunit;

namespace KvNode.Tidy;

public sealed class BlockingCallTests
{
    /// <summary>These block a thread of the pool, or run a library on .NET's poller. Resolver, Dialer and HttpDialer do neither.</summary>
    [Theory]
    [InlineData("Dns.GetHostAddresses")]
    [InlineData("Dns.GetHostEntry")]
    [InlineData("new DnsEndPoint")]
    [InlineData("new TcpClient")]
    [InlineData("new SocketsHttpHandler")]
    [InlineData("new HttpClientHandler")]
    [InlineData("new HttpClient()")]
    [InlineData("UnsafePreferInlineScheduling")]
    public void OnlyTheSocketsOfPrimitivesLookUpNamesAndMakeHttpConnections(string call) =>
        SourceTree.ExpectNone(SourceTree.LinesWhere(
            SourceTree.Under(["src"], ".cs").Where(static file => !file.StartsWith("src/KvNode.Primitives/Sockets/", StringComparison.Ordinal)),
            line => line.Contains(call, StringComparison.Ordinal)));
}
