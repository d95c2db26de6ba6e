using System.Diagnostics;
using System.Globalization;
using System.Text;
using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>A node, and two clusters: one passes for a plain Redis, the other for a Redis Cluster.</summary>
internal sealed class Nodes : IDisposable
{
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(Soak.IsOn ? 120 : 3);

    private readonly TempDirectory _directory = new("clients");

    public Nodes()
    {
        // A command that waits in vain for a leader gets an error. A queue loses the job that a reply in doubt would have carried, so the
        // nodes wait longer than an election takes on a slow machine.
        var cluster = Task.Run(() => new ClusterOfThree(_directory.Sub("plain"), "--leader-wait", "60000"));
        var redisCluster = Task.Run(() => new ClusterOfThree(_directory.Sub("redis"), "--cluster-mode"));
        Single = Start(_directory.Sub("single"), "--http", $"127.0.0.1:{HttpPort}");
        (Cluster, RedisCluster) = (cluster.Result, redisCluster.Result);
    }

    public NodeProcess Single { get; }

    /// <summary>The single node's.</summary>
    public int HttpPort { get; } = Ports.Free();

    public ClusterOfThree Cluster { get; }

    public ClusterOfThree RedisCluster { get; }

    public static NodeProcess Start(string directory, params string[] arguments) => NodeProcess.Start(
        new NodeOptions { DataDirectory = directory, Arguments = arguments, StartTimeout = Patience });

    public void Dispose()
    {
        Single.Dispose();
        Cluster.Dispose();
        RedisCluster.Dispose();
        _directory.Dispose();
    }
}

/// <summary>Three nodes, whose leader dies.</summary>
internal sealed class ClusterOfThree : IDisposable
{
    private readonly NodeProcess[] _nodes;

    public ClusterOfThree(string directory, params string[] arguments)
    {
        var first = Nodes.Start(Path.Combine(directory, "one"), arguments);
        string[] joining = [.. arguments, "--join", $"127.0.0.1:{first.Port}"];
        _nodes = [first, .. new[] { "two", "three" }.AsParallel().Select(name => Nodes.Start(Path.Combine(directory, name), joining))];
        foreach (var node in _nodes)
        {
            Until(() => CountVoters(node) == 3, $"node {node.Port} does not see three voters");
        }
    }

    /// <summary>The node that is going to die, and after it the others.</summary>
    public int[] Ports => [.. _nodes.Select(static node => node.Port)];

    /// <summary>Kills the first node while it leads. The key <c>new leader</c> says that another one does.</summary>
    public void KillLeader()
    {
        KillFirstAsLeader();
        Require("SET", "new leader", "1");
    }

    public void KillFirstAsLeader()
    {
        // Another one may have been elected on a busy machine.
        Require("RAFT", "TRANSFER", $"127.0.0.1:{_nodes[0].Port}");
        _nodes[0].Kill9();
    }

    /// <summary>Asks a node that stays alive.</summary>
    public RespValue Ask(params RespArgument[] words)
    {
        using var client = _nodes[1].Connect();
        return client.Call(words);
    }

    /// <summary>Repeats a command until it succeeds.</summary>
    public void Require(params RespArgument[] words)
    {
        var clock = Stopwatch.StartNew();
        for (RespValue reply; (reply = Ask(words)).IsError; Thread.Sleep(20))
        {
            Assert.True(clock.Elapsed < Nodes.Patience, $"{Encoding.UTF8.GetString(words[0].Span)} answers {reply}");
        }
    }

    public void Dispose() => Array.ForEach(_nodes, static node => node.Dispose());

    private static int CountVoters(NodeProcess node)
    {
        using var client = node.Connect();
        return client.Call("INFO", "raft").Text.Split("voter=1").Length - 1;
    }

    public static void Until(Func<bool> condition, string otherwise)
    {
        for (var clock = Stopwatch.StartNew(); !condition(); Thread.Sleep(20))
        {
            Assert.True(clock.Elapsed < Nodes.Patience, string.Create(CultureInfo.InvariantCulture, $"{otherwise} after {Nodes.Patience}"));
        }
    }
}
