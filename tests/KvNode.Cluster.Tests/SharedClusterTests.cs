using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.NamespaceLines;

namespace KvNode.Cluster.Tests;

/// <summary>Namespaces on several members and shards.</summary>
public sealed class SharedClusterTests
{
    private const int Canaries = 20;

    private static readonly string[] Prefixes = ["a:", "b:", "c:", "d:"];

    /// <summary>K and L are keys, N is a number, and V is a value.</summary>
    private static readonly string[] Writes =
    [
        "SET K V", "SET K V EX 100000", "APPEND K V", "SETRANGE K 20000 V", "MSET K V L V", "DEL K", "EXPIRE K 100000", "PERSIST K", "RENAME K L", "COPY K L REPLACE",
        "COPY K L DB 3", "MOVE K 4", "HSET K N V N V", "HDEL K N", "HEXPIRE K 100000 FIELDS 1 N", "RPUSH K V V V V", "LPOP K 2", "LMOVE K L LEFT RIGHT", "LTRIM K 1 -2",
        "SADD K N V", "SMOVE K L N", "SUNIONSTORE K L K", "ZADD K N V N N", "ZPOPMIN K", "ZREMRANGEBYRANK K 0 2", "XADD K * f V", "XTRIM K MAXLEN 2", "PFADD K N",
        "JSON.SET K $ [N,N]", "BF.ADD K N", "TS.ADD K * N", "GEOADD K 1 2 N", "PDEL K*",
        "EVAL for\ti=1,100\tdo\tredis.call('RPUSH',ARGV[1],ARGV[3])end;redis.call('RENAME',ARGV[1],ARGV[2]);redis.call('LPOP',ARGV[2]) 0 K L N",
    ];

    private static readonly Layout[] Layouts =
    [
        new("a:* maxmemory=60kb policy=allkeys-lru", "b:* maxmemory=100kb", "db=4", "0", Evicted: ["a:"]),
        new("a:* c:* maxmemory=80kb policy=allkeys-random", "b:*", "db=3 a:* maxmemory=20kb", "0", Evicted: ["a:", "c:"]),
        new("", "a:* b:* maxmemory=150kb", "db=4 maxmemory=50kb", "4mb", Evicted: ["c:", "d:"]),
        new("d:* maxmemory=40kb policy=allkeys-lru", "c:* maxmemory=1mb", "db=3 b:*", "1200kb", Evicted: ["a:", "b:", "d:"]),
    ];

    /// <summary>Canaries are keys that no command touches, so each policy would evict them first.</summary>
    [Fact]
    public void CountsEqualAWalkAndOnlyEvictingNamespacesLoseKeysWhateverHappens() => Seeds.Run(nameof(SharedClusterTests), static random =>
    {
        using var cluster = Start(3);
        using var client = new RetryingClient(cluster);
        var (evicted, compared) = (0L, 0);
        foreach (var layout in Enumerable.Repeat(Layouts, Soak.IsOn ? 10 : 1).SelectMany(static layouts => layouts).OrderBy(_ => random.Next()).ToList())
        {
            // The guard against evictions refuses some of the changes in one step.
            _ = client.Require("CONFIG", "SET", "maxmemory", 0, "namespace-one", "", "namespace-two", "", "namespace-three", "");
            _ = client.Pipeline([.. CanariesOf(Prefixes).Select(static key => (RespArgument[])["SET", key, new string('x', 200)])]);
            _ = client.Require("CONFIG", "SET", "namespace-one", layout.One, "namespace-two", layout.Two, "namespace-three", layout.Three);
            _ = client.Require("CONFIG", "SET", "maxmemory", layout.MaxMemory, "maxmemory-policy", "allkeys-lru");
            for (var round = 0; round < 12; round++)
            {
                _ = client.Pipeline([.. Enumerable.Range(0, 8).SelectMany(_ => DrawWrites(random))]);
                if (round == 6)
                {
                    var victim = random.Next(3) > 0 ? cluster.WaitForLeader() : cluster.Nodes[random.Next(3)];
                    victim.Kill9();
                    victim.Start();
                }
            }

            var spared = CanariesOf(Prefixes.Except(layout.Evicted));
            Assert.Equal(spared.Length, client.Require(["EXISTS", .. spared.Select(static key => (RespArgument)key)]).Integer);
            foreach (var node in cluster.Nodes)
            {
                cluster.WaitUntil(() => !Ask(node, "DBSIZE").IsError && HasCountedKeys(node, layout), $"the counts of {node} differ from a walk under {layout}");
                evicted += LinesAt(node).Values.Sum(static line => NumberIn(line, "evicted_keys"));
            }

            compared += CompareBytesWithAWalk(cluster, cluster.Nodes[random.Next(3)]);
        }

        Assert.True(evicted > 0 && compared > 0, $"{evicted} keys were evicted, and {compared} counts compared");
        _ = client.Require("CONFIG", "SET", "maxmemory", 0, "namespace-one", "a:*");
        cluster.RequireEqualStates();
        cluster.RequireEqualAndSound();
    });

    [Fact]
    public void ANewShardGetsTheNamespacesAndTheBalancerPortAddsThemUp()
    {
        using var sharded = ShardedCluster.Start([1], ShardedCluster.Options with { Arguments = [.. ShardedCluster.Options.Arguments, "--balancer-addr", "127.0.0.1:0"] });
        var first = sharded[0].WaitForLeader();
        Assert.Equal("+OK", Ask(first, "CONFIG", "SET", "namespace-jobs", "jobs:* maxmemory=1mb").ToString());
        var second = sharded.Add(1);
        second.WaitUntil(() => !ShardedCluster.Meet(second.WaitForLeader(), first).IsError, "CLUSTER MEET fails");
        sharded.WaitUntilAgreed();
        Assert.False(Ask(first, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 8191, "NODE", ShardedCluster.IdOf(second.WaitForLeader())).IsError);
        sharded.WaitUntil(() => ShardedCluster.SlotsAt(first, second).Length > 0, "the slots do not move");

        using var client = FrontLoad.Connect(first);
        Assert.All(Enumerable.Range(0, 100), i => Assert.Equal("+OK", client.Text("SET", $"jobs:{i}", i)));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "namespace-jobs", "jobs:* maxmemory=2mb"));
        sharded.WaitUntil(() => Parse(client.Call("INFO", "namespaces").Text)["jobs"] is var line && NumberIn(line, "keys") == 100 && NumberIn(line, "maxmemory") == 4 << 20, "no sum");
        Assert.InRange(NumberIn(LinesAt(first)["jobs"], "keys"), 1, 99);
    }

    private static string[] CanariesOf(IEnumerable<string> prefixes) => [.. prefixes.SelectMany(static prefix => Enumerable.Range(0, Canaries).Select(i => $"{prefix}canary{i}"))];

    /// <summary>Some writes in one database. The connection ends in database 0.</summary>
    private static IEnumerable<RespArgument[]> DrawWrites(Random random)
    {
        var database = random.GetItems([0, 0, 0, 3, 4], 1)[0];
        yield return ["SELECT", database];
        for (var i = 0; i < 30; i++)
        {
            var words = random.GetItems(Writes, 1)[0].Split(' ');
            yield return [.. words.Select(word => (RespArgument)(word switch
            {
                "K" or "L" or "K*" => $"{random.GetItems(Prefixes, 1)[0]}{random.Next(150)}{word[1..]}",
                "V" => new string((char)('a' + random.Next(26)), random.Next(1, 1500)),
                "N" or "[N,N]" => word.Replace("N", $"{random.Next(20)}", StringComparison.Ordinal),
                _ => word,
            }))];
        }

        if (database > 0 && random.Next(8) == 0)
        {
            yield return random.Next(2) == 0 ? ["FLUSHDB"] : ["SWAPDB", 3, 4];
        }

        yield return ["SELECT", 0];
    }

    /// <summary>A namespace without a limit is counted by the flush, which a snapshot begins.</summary>
    private static bool HasCountedKeys(ClusterNode node, Layout layout)
    {
        using var client = Connect(node, TimeSpan.FromMinutes(1));
        _ = client.Call("RAFTSHRINKLOG");
        var walked = new List<string>();
        foreach (var database in (int[])[0, 3, 4])
        {
            _ = client.Call("SELECT", database);
            walked.AddRange(client.Call("KEYS", "*").Texts().Select(key => layout.NameOf(database, key)));
        }

        return LinesAt(node).All(line => NumberIn(line.Value, "counting") == 0 && NumberIn(line.Value, "keys") == walked.Count(name => name == line.Key));
    }

    /// <summary>A stop flushes the buffers, <c>kvnode check</c> compares the stored counts with a walk, and the next start shows them.</summary>
    /// <returns>The number of namespaces that were compared. An eviction may come in between.</returns>
    private static int CompareBytesWithAWalk(Harness.Cluster cluster, ClusterNode node)
    {
        var live = LinesAt(node);
        Assert.Equal(ExitCodes.Success, node.Terminate());
        var check = Tool.Run(Repository.NodeBinary, ["check", node.Data]);
        Assert.True(check.ExitCode == ExitCodes.Success, check.Text + check.Errors);
        node.Start();
        cluster.WaitUntil(() => !Ask(node, "DBSIZE").IsError, "the node does not serve");
        var same = LinesAt(node).Where(line => line.Key != "other" && NumberIn(line.Value, "keys") == NumberIn(live[line.Key], "keys")).ToList();
        Assert.All(same, line => Assert.Equal(NumberIn(live[line.Key], "bytes"), NumberIn(line.Value, "bytes")));
        return same.Count;
    }

    /// <summary>The definitions of three namespaces, and the cluster's limit.</summary>
    /// <param name="Evicted">The prefixes of database 0 whose keys may be evicted.</param>
    private sealed record Layout(string One, string Two, string Three, string MaxMemory, string[] Evicted)
    {
        public string NameOf(int database, string key) =>
            Array.Find([("one", One), ("two", Two), ("three", Three)], space => Has(space.Item2.Split(' '), database, key)).Item1 ?? "other";

        private static bool Has(string[] words, int database, string key) => words is not [""]
            && (Array.Find(words, static word => word.StartsWith("db=", StringComparison.Ordinal)) ?? "db=0") == $"db={database}"
            && (words.Contains(key[..2] + "*") || !words.Any(static word => word[^1] == '*'));
    }
}
