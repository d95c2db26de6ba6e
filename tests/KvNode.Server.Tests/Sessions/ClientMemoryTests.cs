using System.Net;
using KvNode.Commands.Table;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Many clients that each stay within their own limits.</summary>
public sealed class ClientMemoryTests
{
    private const int MiB = 1 << 20;

    [Fact]
    public async Task TheLargestClientGoesWhenAllTogetherHoldTooMuch()
    {
        await using var node = new PortNode(CommandTable.Default, heldBytesMax: 40 * MiB);
        var services = await node.StartAsync(clientsMax: 10, NullLogger.Instance);
        await using var listener = await ListenAsync(node, services);
        using var small = Queue(listener, 5 * MiB);
        using var medium = Queue(listener, 7 * MiB);
        node.Clients.Sweep();
        Assert.Equal(0, services.Stats.ClientsEvicted);

        using var large = Queue(listener, 32 * MiB);
        node.Clients.Sweep();
        Assert.Empty(large.ReadToEnd());
        Assert.Equal(1, services.Stats.ClientsEvicted);
        node.Clients.Sweep();
        Assert.Equal("[+OK]", small.Text("EXEC"));
        Assert.Equal("[+OK]", medium.Text("EXEC"));
    }

    /// <summary>Ten thousand clients with a little each would fill the memory as well.</summary>
    [Theory]
    [InlineData("MULTI")]
    [InlineData("SUBSCRIBE")]
    [InlineData("BLPOP")]
    public async Task SmallClientsGoTooWhenThereAreMany(string command)
    {
        const int Clients = 8;
        await using var node = new PortNode(CommandTable.Default, heldBytesMax: 4 * MiB);
        var services = await node.StartAsync(Clients, NullLogger.Instance);
        await using var listener = await ListenAsync(node, services);
        var clients = Enumerable.Range(0, Clients).Select(_ => command switch
        {
            "MULTI" => Queue(listener, 900_000),
            "SUBSCRIBE" => Subscribe(listener, channels: 900),
            _ => Wait(listener, keys: 2000),
        }).ToArray();
        Assert.True(SpinWait.SpinUntil(
            () =>
            {
                node.Clients.Sweep();
                return services.Stats.ClientsEvicted > 0;
            },
            TimeSpan.FromMinutes(1)));
        Assert.True(services.Stats.ClientsEvicted < Clients);
        Array.ForEach(clients, static client => client.Dispose());
    }

    /// <summary>As redis-py does. Commands and replies are several times what the sockets' buffers take.</summary>
    [Fact]
    public async Task AClientMaySendALongPipelineBeforeItReads()
    {
        const int Commands = 40_000;
        await using var node = new PortNode(CommandTable.Default);
        await using var listener = await ListenAsync(node, await node.StartAsync(clientsMax: 10, NullLogger.Instance));
        using var client = new RespClient(IPEndPoint.Parse(listener.Address), TimeSpan.FromMinutes(1));
        for (var i = 0; i < Commands; i++)
        {
            client.Send("ECHO", $"{i,1000}");
        }

        client.Flush();
        for (var i = 0; i < Commands; i++)
        {
            Assert.Equal($"{i,1000}", client.Read().Text);
        }

        Assert.Equal(0, node.Clients.BacklogBytes);
    }

    [Fact]
    public async Task AllBacklogsTogetherStopAtHalfOfTheClientsMemory()
    {
        await using var node = new PortNode(CommandTable.Default, heldBytesMax: 8 * MiB);
        await using var listener = await ListenAsync(node, await node.StartAsync(clientsMax: 10, NullLogger.Instance));
        using var client = new RespClient(IPEndPoint.Parse(listener.Address), TimeSpan.FromSeconds(1));
        client.Send("BLPOP", "jobs", "0");
        client.Send("ECHO", new byte[60 * MiB]);
        _ = Assert.Throws<TimeoutException>(client.Flush);
        Assert.InRange(node.Clients.BacklogBytes, 0, 5 * MiB);
        node.Clients.StopAll();
        Assert.True(SpinWait.SpinUntil(() => Volatile.Read(ref node.Clients.BacklogBytes) == 0, TimeSpan.FromMinutes(1)));
    }

    /// <summary>It would else get the next job, and lose it.</summary>
    [Fact]
    public async Task AWaitingClientIsGoneHoweverMuchItSentBeforeItsEnd()
    {
        await using var node = new PortNode(CommandTable.Default);
        var services = await node.StartAsync(clientsMax: 10, NullLogger.Instance);
        await using var listener = await ListenAsync(node, services);
        using (var client = new RespClient(IPEndPoint.Parse(listener.Address), TimeSpan.FromMinutes(1)))
        {
            client.Send("BLPOP", "jobs", "0");
            client.Send("ECHO", new byte[20 * MiB]);
            client.Flush();
            Assert.True(SpinWait.SpinUntil(() => !services.Waiting.IsIdle, TimeSpan.FromMinutes(1)));
        }

        Assert.True(SpinWait.SpinUntil(() => services.Waiting.IsIdle && node.Clients.Count == 0, TimeSpan.FromMinutes(1)));
    }

    private static Task<Listener> ListenAsync(PortNode node, SessionServices services) => Listener.StartAsync(
        new ListenAddress("127.0.0.1", 0), new RespConnection(services, node.Clients, NullLogger.Instance), node.Clients, clientsMax: 10);

    /// <summary>The client listens to channels with names of a thousand bytes.</summary>
    private static RespClient Subscribe(Listener listener, int channels)
    {
        var client = new RespClient(IPEndPoint.Parse(listener.Address), TimeSpan.FromMinutes(1));
        for (var i = 0; i < channels; i++)
        {
            Assert.StartsWith("[", client.Text("SUBSCRIBE", $"{i,1000}"), StringComparison.Ordinal);
        }

        return client;
    }

    /// <summary>The client waits for elements of many lists.</summary>
    private static RespClient Wait(Listener listener, int keys)
    {
        var client = new RespClient(IPEndPoint.Parse(listener.Address), TimeSpan.FromMinutes(1));
        client.Send(["BLPOP", .. Enumerable.Range(0, keys).Select(static i => (RespArgument)$"list{i}"), "0"]);
        client.Flush();
        return client;
    }

    /// <summary>The client sends a transaction and does not end it.</summary>
    private static RespClient Queue(Listener listener, int bytes)
    {
        var client = new RespClient(IPEndPoint.Parse(listener.Address), TimeSpan.FromMinutes(1));
        Assert.Equal("+OK", client.Text("MULTI"));
        Assert.Equal("+QUEUED", client.Text("SET", "k", new string('x', bytes)));
        return client;
    }
}
