using System.Diagnostics;
using System.Net;
using KvNode.Commands.Table;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Only a command that must look at every client costs by their number.</summary>
public sealed class ManyClientsTests : IAsyncLifetime
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);
    private static readonly string[] Counts =
        ["connected_clients", "blocked_clients", "pubsub_clients", "watching_clients", "total_watched_keys", "total_blocking_keys", "total_blocking_keys_on_nokey"];

    private readonly PortNode _node = new(CommandTable.Default);
    private readonly List<RespClient> _clients = [];
    private Listener _listener = null!;

    public async ValueTask InitializeAsync()
    {
        const int ClientsMax = 2 * Limits.MeasuredClientsMax;
        var connections = new RespConnection(await _node.StartAsync(ClientsMax, NullLogger.Instance), _node.Clients, NullLogger.Instance);
        _listener = await Listener.StartAsync(new ListenAddress("127.0.0.1", 0), connections, _node.Clients, ClientsMax);
    }

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(static client => client.Dispose());
        await _listener.DisposeAsync();
        await _node.DisposeAsync();
    }

    [Fact]
    public void CommandsThatNameNoClientOrOneLookAtNoOther()
    {
        for (var i = 0; i < Limits.MeasuredClientsMax; i++)
        {
            Assert.Equal("+OK", Connect().Text("CLIENT", "SETNAME", "idle"));
        }

        // Each look at a client measures it anew.
        var idle = _node.Clients.Infos.First();
        idle.HeldBytes = -1;
        var client = Connect();
        foreach (var line in (string[])["INFO", "INFO everything", "MEMORY STATS", "CLIENT LIST ID 2", "CLIENT UNBLOCK 2"])
        {
            Assert.False(client.Call(Words(line)).IsError, line);
            Assert.Equal((line, -1L), (line, idle.HeldBytes));
        }

        _node.Clients.Sweep();
        Assert.NotEqual("0", FieldsOf(client)["mem_clients_normal"]);

        // A client's last command counts only after its reply has left, so a later sweep may be needed.
        Assert.True(SpinWait.SpinUntil(() =>
        {
            _node.Clients.Sweep();
            return idle.Load!.OfUser!.Read(connections: 0).Commands == Limits.MeasuredClientsMax + 6;
        }, Patience));
        idle.HeldBytes = -1;
        Assert.Equal(":1", client.Text("CLIENT", "KILL", "ID", "2"));
        Assert.Equal(-1, idle.HeldBytes);
    }

    [Theory]
    [InlineData("SUBSCRIBE a b", "2 0 1 0 0 0 0", "UNSUBSCRIBE")]
    [InlineData("PSUBSCRIBE a", "2 0 1 0 0 0 0", "RESET")]
    [InlineData("WATCH a b", "2 0 0 1 2 0 0", "UNWATCH")]
    [InlineData("BLPOP a b a 0", "2 1 0 0 0 2 0", "PING")]
    [InlineData("XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "2 1 0 0 0 1 1", "PING")]
    public void TheCountsFollowAClientUntilItIsGone(string begin, string counts, string end)
    {
        var observer = Connect();
        Assert.Equal("+OK", observer.Text(Words("XGROUP CREATE s g 0 MKSTREAM")));
        var client = Connect();
        Send(begin, counts);
        _ = observer.Call("CLIENT", "UNBLOCK", "2");
        Send(end, "2 0 0 0 0 0 0");
        Send(begin, counts);
        Assert.Equal(":1", observer.Text("CLIENT", "KILL", "ID", "2"));
        Assert.StartsWith("1 0 0 0 0 ", CountsOf(observer), StringComparison.Ordinal);
        WaitFor("1 0 0 0 0 0 0");

        void Send(string line, string expected)
        {
            client.Send(Words(line));
            client.Flush();
            WaitFor(expected);
        }

        void WaitFor(string expected) => Assert.True(SpinWait.SpinUntil(() => CountsOf(observer) == expected, Patience), CountsOf(observer));
    }

    [Fact]
    public void ClientsShareOnlyAReportThatIsNewerThanTheirCommands()
    {
        using var runner = new CommandRunner();
        runner.Client.Info.ReadyAt = Stopwatch.GetTimestamp() - 1;
        var first = Get();
        Assert.NotSame(first, Get("server"));
        Assert.Same(first, Get());
        runner.Client.Info.ReadyAt = Stopwatch.GetTimestamp();
        Assert.NotSame(first, Get());

        var client = Connect();
        Assert.False(FieldsOf(client).ContainsKey("db0"));
        Array.ForEach(["MULTI", "SET a 1", "INFO"], line => client.Call(Words(line)));
        Assert.Contains("db0:keys=1,", client.Call("EXEC")[1].Text, StringComparison.Ordinal);

        byte[] Get(params string[] sections) => runner.Node.SharedInfo.Get(runner.Node, runner.Client.Info, sections);
    }

    private static RespArgument[] Words(string line) => [.. line.Split(' ').Select(static word => (RespArgument)word)];

    private static Dictionary<string, string> FieldsOf(RespClient client) => client.Call("INFO").Text.Split("\r\n")
        .Select(static line => line.Split(':', 2)).Where(static pair => pair is [not "module", _])
        .ToDictionary(static pair => pair[0], static pair => pair[1], StringComparer.Ordinal);

    private static string CountsOf(RespClient client)
    {
        var fields = FieldsOf(client);
        return string.Join(' ', Counts.Select(name => fields[name]));
    }

    private RespClient Connect()
    {
        _clients.Add(new RespClient(IPEndPoint.Parse(_listener.Address), Patience));
        return _clients[^1];
    }
}
