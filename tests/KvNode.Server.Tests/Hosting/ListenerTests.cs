using System.Net;
using System.Net.Sockets;
using KvNode.Commands.Table;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ListenerTests
{
    [Fact]
    public async Task ANodeListensOnSeveralAddressesAndAUnixSocket()
    {
        using var directory = new TempDirectory("listen");
        var path = directory.Sub("s");
        await using var node = new PortNode(CommandTable.Default);
        var services = await node.StartAsync(clientsMax: 10, NullLogger.Instance);
        await using var listener = await Listener.StartAsync(
            new ListenAddress("127.0.0.1", 0), new RespConnection(services, node.Clients, NullLogger.Instance), node.Clients, 10,
            tls: null, Options.NodeOptions.OwnerAndGroup, new IPEndPoint(IPAddress.Loopback, 0), Listener.FreeUnixSocket(path));
        Assert.Equal(3, listener.Addresses.Count);
        Assert.Equal(path, listener.Addresses[2]);
        Assert.True(OperatingSystem.IsWindows() || File.GetUnixFileMode(path) == (UnixFileMode)0b111_111_000);
        foreach (var address in listener.Addresses.Take(2))
        {
            using var client = new RespClient(IPEndPoint.Parse(address), TimeSpan.FromSeconds(60));
            Assert.Equal("+PONG", client.Text("PING"));
        }

        using var local = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await local.ConnectAsync(new UnixDomainSocketEndPoint(path), TestContext.Current.CancellationToken);
        _ = await local.SendAsync("CLIENT INFO\r\n"u8.ToArray(), SocketFlags.None, TestContext.Current.CancellationToken);
        var reply = new byte[1024];
        var length = await local.ReceiveAsync(reply, SocketFlags.None, TestContext.Current.CancellationToken);
        Assert.Contains($" addr={path}:0 laddr={path}:0 ", Wire.Text(reply.AsSpan(0, length)), StringComparison.Ordinal);
        Assert.Throws<ListenException>(() => Listener.FreeUnixSocket(path));
    }

    [Fact]
    public void OnlyAnAbandonedSocketIsRemoved()
    {
        using var directory = new TempDirectory("socket");
        var path = directory.Sub("s");
        File.WriteAllText(path, "");
        Assert.Throws<ListenException>(() => Listener.FreeUnixSocket(path));
        Assert.True(File.Exists(path));
        var abandoned = directory.Sub("t");
        using (var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified))
        {
            socket.Bind(new UnixDomainSocketEndPoint(abandoned));
            File.Move(abandoned, path, overwrite: true);
        }

        Assert.Equal(path, Listener.FreeUnixSocket(path).ToString());
        Assert.False(File.Exists(path));
    }
}
