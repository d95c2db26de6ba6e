using System.Net;
using System.Net.Sockets;
using KvNode.Server.Network;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using KvNode.Testing;
using Microsoft.AspNetCore.Connections;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ConnectionServerTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private readonly ConnectionLimiter _room = new(1000);
    private readonly List<Socket> _clients = [];

    private SocketTransport Transport => new(_room, loops: 1);

    public void Dispose() => _clients.ForEach(static client => client.Dispose());

    [Fact]
    public async Task AConnectionBeginsOnTheLoop()
    {
        var loop = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        var server = await StartAsync(_ => Task.FromResult(loop.TrySetResult(SocketLoop.CurrentIndex)));
        _ = Connect(IPEndPoint.Parse(server.Addresses[0]));
        Assert.Equal(0, await loop.Task.WaitAsync(Patience));
        await server.StopAsync(CancellationToken.None).WaitAsync(Patience);
    }

    /// <summary>They have all arrived before the first is accepted, so no further event tells of them.</summary>
    [Fact]
    public async Task ABurstBeyondOnePassIsAcceptedAsAWhole()
    {
        await using var listener = await Transport.BindAsync(new IPEndPoint(IPAddress.Loopback, 0));
        for (var i = 0; i < 4 * Limits.AcceptsPerPassMax; i++)
        {
            _ = Connect(listener.EndPoint);
        }

        for (var i = 0; i < _clients.Count; i++)
        {
            await using var connection = await listener.AcceptAsync().AsTask().WaitAsync(Patience);
            Assert.NotNull(connection);
        }
    }

    [Fact]
    public async Task AHandlerThatThrowsEndsOnlyItsConnection()
    {
        var server = await StartAsync(static _ => throw new InvalidOperationException("a defect"));
        for (var i = 0; i < 2; i++)
        {
            Assert.Equal(0, await Connect(IPEndPoint.Parse(server.Addresses[0])).ReceiveAsync(new byte[1]).WaitAsync(Patience));
        }

        await server.StopAsync(CancellationToken.None).WaitAsync(Patience);
        Assert.Equal(0, _room.Taken);
    }

    [Fact]
    public async Task AStopTellsTheConnectionsAndAbortsThemAfterItsGrace()
    {
        var began = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var told = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var server = await StartAsync(async connection =>
        {
            await using var registration = connection.Features.Get<ListenerStop>()!.Token.Register(told.SetResult);
            began.SetResult();
            _ = await connection.Transport.Input.ReadAsync();
        });
        var closing = Connect(IPEndPoint.Parse(server.Addresses[0])).ReceiveAsync(new byte[1]);
        await began.Task.WaitAsync(Patience);

        using var grace = new CancellationTokenSource();
        var stopping = server.StopAsync(grace.Token);
        await told.Task.WaitAsync(Patience);
        Assert.False(stopping.IsCompleted || closing.IsCompleted);
        await grace.CancelAsync();
        Assert.Equal(0, await closing.WaitAsync(Patience));
        await stopping.WaitAsync(Patience);
    }

    [Fact]
    public async Task AnEndPointInUseLeavesTheOthersFree()
    {
        await using var taken = await Transport.BindAsync(new IPEndPoint(IPAddress.Loopback, 0));
        var free = new IPEndPoint(IPAddress.Loopback, Ports.Free());
        _ = await Assert.ThrowsAsync<IOException>(() => ConnectionServer.StartAsync([free, taken.EndPoint], static _ => Task.CompletedTask, Transport, tls: null));
        await using var again = await Transport.BindAsync(free);
    }

    private Task<ConnectionServer> StartAsync(ConnectionDelegate serve) =>
        ConnectionServer.StartAsync([new IPEndPoint(IPAddress.Loopback, 0)], serve, Transport, tls: null);

    private Socket Connect(EndPoint endPoint)
    {
        var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        _clients.Add(client);
        client.Connect(endPoint);
        return client;
    }
}
