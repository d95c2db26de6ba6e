using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using KvNode.Native;
using KvNode.Raft.Transport;
using KvNode.Testing;
using Xunit;

namespace KvNode.Raft.Tests.Sockets;

/// <summary>Whose program is at the other end of a connection.</summary>
public sealed class SocketOwnerTests
{
    [Theory]
    [InlineData("127.0.0.1", AddressFamily.InterNetwork)]
    [InlineData("127.0.0.1", AddressFamily.InterNetworkV6)]
    [InlineData("::1", AddressFamily.InterNetworkV6)]
    public async Task TheOwnEndIsKnownUntilItIsClosed(string address, AddressFamily family)
    {
        using var listener = new TcpListener(IPAddress.Parse(address), 0);
        listener.Start();
        var caller = new Socket(family, SocketType.Stream, ProtocolType.Tcp);
        if (family == AddressFamily.InterNetworkV6)
        {
            caller.DualMode = true;
        }

        await caller.ConnectAsync(IPAddress.Parse(address), ((IPEndPoint)listener.LocalEndpoint).Port);
        using var called = await listener.AcceptSocketAsync();
        Assert.True(SocketOwner.IsOwn((IPEndPoint)called.LocalEndPoint!, (IPEndPoint)called.RemoteEndPoint!));
        Assert.True(SocketOwner.IsOwn((IPEndPoint)caller.LocalEndPoint!, (IPEndPoint)caller.RemoteEndPoint!));

        Assert.False(SocketOwner.HasClosed((IPEndPoint)called.LocalEndPoint!, (IPEndPoint)called.RemoteEndPoint!));

        // Now it could have been anybody's.
        caller.Dispose();
        Assert.False(SocketOwner.IsOwn((IPEndPoint)called.LocalEndPoint!, (IPEndPoint)called.RemoteEndPoint!));
    }

    [Fact]
    public async Task ACallerThatHasLeftIsNeitherLetInNorRefused()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using (var caller = new TcpClient())
        {
            await caller.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
            using var hello = new MemoryStream();
            _ = await Assert.ThrowsAsync<EndOfStreamException>(() => PeerHandshake.AskClusterAsync(hello, CancellationToken.None));
            await caller.GetStream().WriteAsync(hello.ToArray());
        }

        using var called = await listener.AcceptSocketAsync();
        _ = await Assert.ThrowsAsync<IOException>(() => PeerHandshake.AnswerAsync(
            new CalledEnd(called), new PeerIdentity(1, 1, 1, ""), TransportSecurity.None, static _ => { }, static _ => PeerRefusal.None, CancellationToken.None));
    }

    [Fact]
    public async Task AnotherUserIsNotTakenForThisOne()
    {
        const string Nobody = "65534";
        TestSkip.UnlessRoot("only root can be somebody else");
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        using var other = Process.Start("setpriv", ["--reuid", Nobody, "--clear-groups", "bash", "-c", $"exec 3<>/dev/tcp/127.0.0.1/{port}; sleep 600"]);
        try
        {
            using var called = await listener.AcceptSocketAsync().WaitAsync(TimeSpan.FromMinutes(1));
            Assert.False(SocketOwner.IsOwn((IPEndPoint)called.LocalEndPoint!, (IPEndPoint)called.RemoteEndPoint!));
            Assert.False(SocketOwner.HasClosed((IPEndPoint)called.LocalEndPoint!, (IPEndPoint)called.RemoteEndPoint!));
        }
        finally
        {
            other.Kill(entireProcessTree: true);
        }
    }

    private sealed class CalledEnd(Socket socket) : PeerChannel
    {
        public override EndPoint? Remote { get; } = socket.RemoteEndPoint;

        public override EndPoint? Local { get; } = socket.LocalEndPoint;

        public override bool IsCertified => false;

        public override int TrySend(ReadOnlySpan<byte> bytes) => bytes.Length;

        public override ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation) => ValueTask.CompletedTask;

        public override ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation) => socket.ReceiveAsync(buffer, cancellation);

        public override void Close() => socket.Close();
    }
}
