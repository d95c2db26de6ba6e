using System.Net;
using System.Net.Sockets;
using KvNode.Server.Network;
using KvNode.Server.Sessions;
using KvNode.Testing;
using Microsoft.AspNetCore.Connections;
using Xunit;
using FileHandleType = Microsoft.AspNetCore.Connections.FileHandleType;

namespace KvNode.Server.Tests;

public sealed class ConnectionLimiterTests : IAsyncDisposable
{
    private const int OpenMax = Limits.ConnectionsBesideClients;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly CancellationTokenSource _over = new();
    private readonly List<Socket> _clients = [];

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(static client => client.Dispose());
        await _over.CancelAsync();
        _over.Dispose();
    }

    [Fact]
    public async Task AcceptingNeverStopsForMuteConnections()
    {
        await using var listener = await BindAsync();
        var gone = new List<Task>();
        for (var i = 0; i < 10 * OpenMax; i++)
        {
            gone.Add(StayMuteAsync(await AcceptAsync(listener)));
        }

        // Who came first had to go first, and those there is room for may stay.
        await Task.WhenAll(gone.Take(9 * OpenMax)).WaitAsync(Patience);
        Assert.False(gone[^1].IsCompleted);
    }

    [Fact]
    public async Task NobodyIsAskedToGoWhileThereIsRoom()
    {
        await using var listener = await BindAsync();
        var stays = new List<PendingConnections.Stay>();
        for (var i = 0; i < OpenMax - Limits.AcceptRoomMin; i++)
        {
            stays.Add(PendingConnections(await AcceptAsync(listener)).Enter(_over));
        }

        Assert.DoesNotContain(stays, static stay => stay.AskedToGo);
    }

    [Fact]
    public async Task WhoHasSaidWhoItIsStaysAndOthersWaitForRoom()
    {
        await using var listener = await BindAsync();
        var open = new List<ConnectionContext>();
        for (var i = 0; i < OpenMax; i++)
        {
            open.Add(await AcceptAsync(listener));
            using var time = new CancellationTokenSource();
            using var stay = PendingConnections(open[i]).Enter(time);
        }

        Connect(listener);
        var next = listener.AcceptAsync().AsTask();
        Assert.False(next.IsCompleted);
        await open[0].DisposeAsync();
        Assert.NotNull(await next.WaitAsync(Patience));
    }

    /// <summary>As without a free file descriptor: each attempt fails at once.</summary>
    [Fact]
    public async Task AcceptingPausesWhileTheSystemRefusesItAndThenGoesOn()
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, Ports.Free()));
        await using var listener = await new SocketTransport(new ConnectionLimiter(OpenMax), loops: 1).BindAsync(
            new FileHandleEndPoint((ulong)socket.Handle, FileHandleType.Tcp));
        socket.Shutdown(SocketShutdown.Both);
        var next = Task.CompletedTask;
        await Task.Run(() => { next = listener.AcceptAsync().AsTask(); }).WaitAsync(Patience);
        Assert.False(next.IsCompleted);
        socket.Listen();
        Connect(listener);
        await next.WaitAsync(Patience);
    }

    private static async Task<IConnectionListener> BindAsync() =>
        await new SocketTransport(new ConnectionLimiter(OpenMax), loops: 1).BindAsync(new IPEndPoint(IPAddress.Loopback, 0));

    private async Task<ConnectionContext> AcceptAsync(IConnectionListener listener)
    {
        Connect(listener);
        var connection = await listener.AcceptAsync().AsTask().WaitAsync(Patience);
        return connection!;
    }

    private void Connect(IConnectionListener listener)
    {
        var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        _clients.Add(client);
        client.Connect(listener.EndPoint);
    }

    private static PendingConnections PendingConnections(ConnectionContext connection) => connection.Features.Get<PendingConnections>()!;

    private async Task StayMuteAsync(ConnectionContext connection)
    {
        using var time = CancellationTokenSource.CreateLinkedTokenSource(_over.Token);
        using (PendingConnections(connection).Enter(time))
        {
            await Task.Delay(Timeout.Infinite, time.Token).ContinueWith(static _ => { }, TaskScheduler.Default);
        }

        await connection.DisposeAsync();
    }
}
