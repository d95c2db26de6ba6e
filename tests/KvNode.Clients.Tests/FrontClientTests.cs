using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>Libraries with their settings for one Redis, at the balancer ports of three shards.</summary>
public sealed class FrontClientTests(ThreeShards shards) : IClassFixture<ThreeShards>
{
    /// <summary>A subscriber loses its connection when its link to the shard of slot 0 breaks, and the program of redis-py does not subscribe again.
    /// So the second port is in that shard. StackExchange.Redis and one server of Socket.IO listen at another one.</summary>
    [Fact]
    public async Task PlainClientsKeepTheirPromisesWhileTheLeaderOfEachShardDies()
    {
        Libraries.RequireInstalled();
        var ports = shards.BalancerPorts;
        string[] names = ["ioredis", "redis-py", "Socket.IO"];
        ChildProcess[] programs = [.. names.Select(name => Run(Libraries.Programs[name][0], Libraries.Programs[name][1], ports[2], ports[1], ports[0]))];
        try
        {
            var ready = new TaskCompletionSource();
            var stackExchange = Task.Run(() => StackExchangeUser.RunAsync(ports[2], [ports[1]], ready));
            await Task.WhenAny(ready.Task, stackExchange);
            await Libraries.WaitUntilReadyAsync(programs);
            shards.KillLeaders();
            await stackExchange.WaitAsync(Nodes.Patience, TestContext.Current.CancellationToken);
            Assert.All(programs, static program => OutputOf(program));
        }
        finally
        {
            Array.ForEach(programs, static program => program.Dispose());
        }
    }

    /// <summary><c>cache.clear()</c> is a FLUSHDB, so all keys must be loose.</summary>
    [Fact]
    public void DjangosCacheWithLooseKeysGivesTheResultsOfOneNode()
    {
        var python = Tool.OfVariable("DJANGO_PYTHON", "Python with Django and redis-py");
        shards.Require("CONFIG", "SET", "loose-keys", "*");
        try
        {
            RequireResultsOfOneNode(python, "django_cache.py");
        }
        finally
        {
            shards.Require("CONFIG", "SET", "loose-keys", "");
        }
    }

    [Fact]
    public void ServersOfSocketIoAtAllShardsGiveTheResultsOfOneNode()
    {
        Libraries.RequireInstalled();
        RequireResultsOfOneNode("node", "socket_io_servers.js");
    }

    /// <summary>The adapter of Socket.IO handles no error of PUBLISH, so its server would end.</summary>
    [Fact]
    public void APublishAnswersZeroWhileTheShardOfTheChannelsIsDown()
    {
        using var directory = new TempDirectory("publish");
        var port = Ports.Free();
        using var first = Nodes.Start(directory.Sub("first"), "--cluster-mode");
        using var second = Nodes.Start(directory.Sub("second"), "--meet", "wait", "--balancer-addr", $"127.0.0.1:{port}", "--leader-wait", "500");
        using var admin = second.Connect();
        using var client = new RespClient(port, Nodes.Patience);
        ClusterOfThree.Until(() => !admin.Call("CLUSTER", "MEET", "127.0.0.1", first.Port).IsError, "the shards do not meet");
        ClusterOfThree.Until(() => !client.Call("SET", "key", "value").IsError, "the balancer port does not reach the first shard");

        // The first message is in flight when the link ends, and the second one finds no link.
        first.Freeze();
        Assert.Equal(":0", client.Text("PUBLISH", "news", "first"));
        first.Kill9();
        Assert.Equal(":0", client.Text("PUBLISH", "news", "second"));
    }

    private static ChildProcess Run(string interpreter, string script, params int[] ports) =>
        Libraries.Run(0, interpreter, script, Array.ConvertAll(ports, static port => $"{port}"));

    private static string OutputOf(ChildProcess program)
    {
        Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
        return program.OutputText;
    }

    private void RequireResultsOfOneNode(string interpreter, string script)
    {
        using var directory = new TempDirectory("one-node");
        using var node = Nodes.Start(directory.Path);
        using var onOneNode = Run(interpreter, script, node.Port, node.Port, node.Port);
        using var onShards = Run(interpreter, script, shards.BalancerPorts);
        var expected = OutputOf(onOneNode);
        Assert.NotEmpty(expected);
        Assert.Equal(expected, OutputOf(onShards));
    }
}

/// <summary>Three shards of three nodes, each with a third of the slots.</summary>
public sealed class ThreeShards : IDisposable
{
    private const int Count = 3;
    private const int Slots = 16384;

    private readonly TempDirectory _directory = new("front-clients");
    private readonly ClusterOfThree[] _shards;

    public ThreeShards()
    {
        BalancerPorts = [Ports.Free(), Ports.Free(), Ports.Free()];
        _shards = [.. Enumerable.Range(0, Count).AsParallel().AsOrdered().Select(Start)];
        for (var i = 0; i < Count; i++)
        {
            _shards[i].Require("CLUSTER", "ADDSLOTSRANGE", i * Slots / Count, ((i + 1) * Slots / Count) - 1);
        }

        Array.ForEach(_shards[1..], shard => shard.Require("CLUSTER", "MEET", "127.0.0.1", _shards[0].Ports[0]));
        Array.ForEach(_shards, static shard => ClusterOfThree.Until(() => shard.Ask("CLUSTER", "SLOTS").Count == Count, "a shard does not know the others"));
    }

    /// <summary>Of one node in each shard, which stays alive. The first shard has slot 0.</summary>
    internal int[] BalancerPorts { get; }

    public void Dispose()
    {
        Array.ForEach(_shards, static shard => shard.Dispose());
        _directory.Dispose();
    }

    /// <summary>The key <c>new leader</c> says that each shard has another one.</summary>
    internal void KillLeaders()
    {
        Array.ForEach(_shards, static shard => shard.KillFirstAsLeader());
        Require("DBSIZE");
        Require("SET", "new leader", "1");
    }

    /// <summary>Repeats a command at a balancer port until it succeeds.</summary>
    internal void Require(params RespArgument[] words)
    {
        using var client = new RespClient(BalancerPorts[0], Nodes.Patience);
        ClusterOfThree.Until(() => !client.Call(words).IsError, "the balancer port answers errors");
    }

    private ClusterOfThree Start(int shard)
    {
        string[] flags = ["--cluster-mode", "--leader-wait", "60000", "--election-timeout", "3000"];
        return new ClusterOfThree(
            _directory.Sub($"{shard}"), hasSentinels: false, node => node == 1 ? [.. flags, "--balancer-addr", $"127.0.0.1:{BalancerPorts[shard]}"] : flags);
    }
}
