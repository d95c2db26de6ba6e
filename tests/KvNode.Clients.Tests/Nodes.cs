using System.Diagnostics;
using System.Globalization;
using System.Text;
using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>A node, and three clusters. They pass for a plain Redis, a Redis Cluster, and a Redis with a password whose Sentinels have none.</summary>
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
        var guarded = Task.Run(() => new ClusterOfThree(_directory.Sub("guarded"), hasSentinels: true, "--leader-wait", "60000"));
        Single = Start(_directory.Sub("single"), "--http", $"127.0.0.1:{HttpPort}");
        (Cluster, RedisCluster, Guarded) = (cluster.Result, redisCluster.Result, guarded.Result);
    }

    public NodeProcess Single { get; }

    /// <summary>The single node's.</summary>
    public int HttpPort { get; } = Ports.Free();

    public ClusterOfThree Cluster { get; }

    public ClusterOfThree RedisCluster { get; }

    public ClusterOfThree Guarded { get; }

    public static NodeProcess Start(string directory, params string[] arguments) => NodeProcess.Start(
        new NodeOptions { DataDirectory = directory, Arguments = arguments, StartTimeout = Patience });

    public void Dispose()
    {
        Single.Dispose();
        Cluster.Dispose();
        RedisCluster.Dispose();
        Guarded.Dispose();
        _directory.Dispose();
    }
}

/// <summary>Three nodes, whose leader dies.</summary>
internal sealed class ClusterOfThree : IDisposable
{
    /// <summary>Of a cluster with Sentinel ports. The scripts have it too, and the name.</summary>
    public const string Password = "secret";

    public const string MonitoredName = "orders";

    private readonly NodeProcess[] _nodes;
    private readonly bool _hasPassword;

    public ClusterOfThree(string directory, params string[] arguments)
        : this(directory, hasSentinels: false, arguments)
    {
    }

    public ClusterOfThree(string directory, bool hasSentinels, params string[] arguments)
        : this(directory, hasSentinels, _ => arguments)
    {
    }

    /// <param name="argumentsOf">Gets the number of a node.</param>
    public ClusterOfThree(string directory, bool hasSentinels, Func<int, string[]> argumentsOf)
    {
        SentinelPorts = hasSentinels ? [Testing.Ports.Free(), Testing.Ports.Free(), Testing.Ports.Free()] : [];
        var first = Start(0);
        _nodes = [first, .. Enumerable.Range(1, 2).AsParallel().Select(i => Start(i, "--join", $"127.0.0.1:{first.Port}"))];
        foreach (var node in _nodes)
        {
            Until(() => CountVoters(node) == 3, $"node {node.Port} does not see three voters");
        }

        if (hasSentinels)
        {
            Require("SENTINEL", "MONITOR", MonitoredName, "127.0.0.1", $"{first.Port}", "2");
            Require("CONFIG", "SET", "requirepass", Password);
            _hasPassword = true;
            Array.ForEach(SentinelPorts, port => Until(() => KnowsAll(port), $"the Sentinel port {port} does not know the name and the others"));
        }

        NodeProcess Start(int i, params string[] more) => Nodes.Start(
            Path.Combine(directory, $"{i}"), [.. argumentsOf(i), .. more, .. hasSentinels ? (string[])["--sentinel-addr", $"127.0.0.1:{SentinelPorts[i]}"] : []]);
    }

    /// <summary>That of the node that is going to die is the first.</summary>
    public int[] SentinelPorts { get; }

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
        return _hasPassword && client.Call("AUTH", Password) is { IsError: true } refusal ? refusal : client.Call(words);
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

    private bool KnowsAll(int sentinelPort)
    {
        using var client = new RespClient(sentinelPort);
        var others = client.Call("SENTINEL", "SENTINELS", MonitoredName).Items?.Select(static other => (int)other.Field("port")!.Integer) ?? [];
        return client.Call("SENTINEL", "MASTERS").Count == 2 && others.Append(sentinelPort).Order().SequenceEqual(SentinelPorts.Order());
    }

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
