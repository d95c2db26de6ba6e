using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>The proxy of the rehearsal. A busy machine makes it slower only, so these tests check lower bounds.</summary>
public sealed class SlowProxyTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3_000_000)]
    public async Task EachByteArrivesLateAndInOrderAndThenTheEnd(int size)
    {
        var token = TestContext.Current.CancellationToken;
        var shape = new NetworkShape { StallOneIn = 1 };
        var sent = new byte[size];
        Random.Shared.NextBytes(sent);
        using var server = new TcpListener(IPAddress.Loopback, 0);
        server.Start();
        using var proxy = new SlowProxy(((IPEndPoint)server.LocalEndpoint).Port, shape);
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, proxy.Port, token);
        using var accepted = await server.AcceptTcpClientAsync(token);

        var (near, far) = (client.GetStream(), accepted.GetStream());
        foreach (var (source, target) in new[] { (near, far), (far, near) })
        {
            using var received = new MemoryStream();
            var clock = Stopwatch.StartNew();
            var receiving = target.CopyToAsync(received, token);
            await source.WriteAsync(sent, token);
            source.Socket.Shutdown(SocketShutdown.Send);
            await receiving;

            Assert.True(clock.Elapsed >= shape.Delay + shape.Stall, $"the last byte came after {clock.Elapsed}");
            Assert.True(sent.AsSpan().SequenceEqual(received.ToArray()));
        }

        Assert.Equal(proxy.Messages, proxy.Stalls);
    }
}
