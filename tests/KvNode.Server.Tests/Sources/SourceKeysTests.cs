using System.Net;
using System.Net.Sockets;
using KvNode.Protocol.Client;
using KvNode.Transfer.ReplicaOf;
using KvNode.Transfer.Sync;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>What kvnode sync concludes from the INFO of its source.</summary>
public sealed class SourceKeysTests
{
    /// <summary>After an <see cref="IOException"/> the tool would connect again, and never end.</summary>
    [Fact]
    public async Task SpreadKeysAreNoPassingFailure()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var keys = new SourceKeys(new ServerAddress("127.0.0.1", ((IPEndPoint)listener.LocalEndpoint).Port));
        var opening = Task.Run(keys.Open, TestContext.Current.CancellationToken);
        using var source = await listener.AcceptSocketAsync(TestContext.Current.CancellationToken);
        _ = source.Send("+PONG\r\n$16\r\nanchor_shard:a\r\n\r\n"u8);

        Assert.Equal(SlotNote.SpreadRefusal, (await Assert.ThrowsAsync<SyncException>(() => opening)).Message);
    }
}
