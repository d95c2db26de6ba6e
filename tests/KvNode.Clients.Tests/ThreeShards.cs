using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>Three shards of three nodes, each with a third of the slots. The first is the anchor shard.</summary>
public sealed class ThreeShards : IDisposable
{
    /// <summary>connect-redis deletes all sessions by one DEL, and <c>redis-cli --pipe</c> loads many keys.</summary>
    internal const string LooseKeys = "myapp:* cli:* load:*";

    /// <summary>The others are counters, the caches of ASP.NET, node-redis and Django, and the limits of rate-limiter-flexible.</summary>
    private const string SpreadKeys = LooseKeys + " count:* cache:* :1:* rlflx:*";

    private const int Count = 3;

    private readonly TempDirectory _directory = new("front-clients");
    private readonly ClusterOfThree[] _shards;

    public ThreeShards()
    {
        BalancerPorts = [Ports.Free(), Ports.Free(), Ports.Free()];
        _shards = [.. Enumerable.Range(0, Count).AsParallel().AsOrdered().Select(Start)];
        _shards[0].Require("CONFIG", "SET", "spread-keys", SpreadKeys, "loose-keys", LooseKeys);
        var added = _shards[1..].SelectMany(static shard => shard.Ports).Select(AddressOf);
        _ = Tool.RunOk(Repository.NodeBinary, ["shards", "add", "--accept", "meet", AddressOf(_shards[0].Ports[0]), .. added]);
        Array.ForEach(_shards, static shard => ClusterOfThree.Until(() => shard.Ask("CLUSTER", "SLOTS").Count == Count, "a shard does not know the others"));
    }

    /// <summary>Of one node in each shard, which stays alive.</summary>
    internal int[] BalancerPorts { get; }

    /// <summary>Of a node of the anchor shard, which stays alive.</summary>
    internal int HttpPort { get; } = Ports.Free();

    public void Dispose()
    {
        Array.ForEach(_shards, static shard => shard.Dispose());
        _directory.Dispose();
    }

    /// <summary>Each third of the slots moves to the next shard and back. The leaders die during the first move. The key <c>new leader</c> says that all is over.</summary>
    /// <param name="dyingShards">A shard can lose its leader only once.</param>
    internal void MoveSlotsAndKillLeaders(int[] dyingShards)
    {
        var thirds = Array.ConvertAll(_shards, SlotsOf);

        // At this rate the move stands still after its first piece.
        Require("EVAL", "for i = 1, 5000 do redis.call('SET', KEYS[1] .. i, string.rep('v', 100)) end", "1", "cache:{b}");
        _shards[0].Require("CONFIG", "SET", "slot-move-rate", "1");
        BeginMove(_shards[0], _shards[1], thirds[0]);
        ClusterOfThree.Until(() => _shards[1].Ask("INFO", "moves").Text.Contains("import_state:importing", StringComparison.Ordinal), "no import begins");
        Array.ForEach(dyingShards, shard => _shards[shard].KillFirstAsLeader());
        _shards[0].Require("CONFIG", "SET", "slot-move-rate", "0");
        WaitForMove(_shards[0]);
        for (var i = 1; i < Count; i++)
        {
            Move(_shards[i], _shards[(i + 1) % Count], thirds[i]);
        }

        for (var i = 0; i < Count; i++)
        {
            Move(_shards[(i + 1) % Count], _shards[i], thirds[i]);
        }

        Require("SET", "new leader", "1");
    }

    /// <summary>Repeats a command at a balancer port until it succeeds.</summary>
    internal void Require(params RespArgument[] words)
    {
        using var client = new RespClient(BalancerPorts[0], Nodes.Patience);
        ClusterOfThree.Until(() => !client.Call(words).IsError, "the balancer port answers errors");
    }

    private static string AddressOf(int port) => $"127.0.0.1:{port}";

    private static (long First, long Last) SlotsOf(ClusterOfThree shard)
    {
        var range = shard.Ask("CLUSTER", "SLOTS").Items!.Single(range => shard.Ports.Contains((int)range[2][1].Integer));
        return (range[0].Integer, range[1].Integer);
    }

    private static void Move(ClusterOfThree source, ClusterOfThree target, (long First, long Last) slots)
    {
        BeginMove(source, target, slots);
        WaitForMove(source);
    }

    private static void BeginMove(ClusterOfThree source, ClusterOfThree target, (long First, long Last) slots) =>
        source.Require("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", $"{slots.First}", $"{slots.Last}", "NODE", target.Ask("CLUSTER", "MYID").Text);

    private static void WaitForMove(ClusterOfThree source) => ClusterOfThree.Until(
        () => source.Ask("CLUSTER", "GETSLOTMIGRATIONS").Items?.All(static job => job.Field("state")!.Text == "success") == true, "the move does not succeed");

    private ClusterOfThree Start(int shard)
    {
        string[] flags = ["--cluster-mode", "--leader-wait", "60000", "--election-timeout", "3000"];
        return new ClusterOfThree(_directory.Sub($"{shard}"), hasSentinels: false, node => (shard, node) switch
        {
            (0, 1) => [.. flags, "--balancer-addr", AddressOf(BalancerPorts[0]), "--http", AddressOf(HttpPort)],
            (_, 1) => [.. flags, "--balancer-addr", AddressOf(BalancerPorts[shard])],
            _ => flags,
        });
    }
}
