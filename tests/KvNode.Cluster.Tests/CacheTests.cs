using KvNode.Cluster.Tests.Harness;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>A cluster at its <c>maxmemory</c>.</summary>
public sealed class CacheTests
{
    private const int BytesMax = 2 << 20;

    private static readonly string Value = new('x', 300);

    [Fact]
    public void WritersAtAFollowerAreNotRefusedThroughAFailoverAndARestart()
    {
        using var cluster = Start(3);
        var leader = cluster.WaitForLeader();
        Assert.Equal("+OK", Ask(leader, "CONFIG", "SET", "maxmemory", BytesMax, "maxmemory-policy", "allkeys-lru").ToString());
        SetAll(cluster.SomeFollower(leader), "first", 15_000);
        leader.Kill9();
        var next = cluster.WaitForLeader(leader);
        leader.Start();
        cluster.WaitUntil(() => !Ask(leader, "DBSIZE").IsError, "the old leader does not serve");
        SetAll(leader, "second", 15_000);
        cluster.WaitUntil(() => cluster.Nodes.Select(UsedBytes).Distinct().ToList() is [<= BytesMax and > BytesMax / 100 * 98], "the nodes do not agree on the limit");
        Assert.Equal(":1", Ask(next, "EXISTS", "second14999").ToString());
        cluster.RequireEqualStates();
    }

    /// <summary>A hash that has shrunk stays in records. A node that gets it in a snapshot keeps it in its head, and so counts less.</summary>
    [Fact]
    public void AFollowerThatCountsMoreGoesByTheLeader()
    {
        using var cluster = Start(1, new ClusterOptions { WithFaults = true, Environment = new Dictionary<string, string> { ["KVFAULT_THREAD"] = "kv-flush" } });
        var first = cluster.WaitForLeader();
        const string Shrunk = "for k=1,30000 do redis.call('HSET',k,1,1) redis.call('HSET',k,0,string.rep('x',600)) redis.call('HDEL',k,0) end";
        Assert.False(Ask(first, "EVAL", Shrunk, 0).IsError);
        SetAll(first, "log", 10_000);
        Assert.Equal(":10000", Ask(first, "PDEL", "log*").ToString());
        Assert.False(Ask(first, "RAFTSHRINKLOG").IsError);
        var second = cluster.Join();
        cluster.WaitForVoters(2);
        cluster.WaitUntil(() => second.TryInfo()?.IsLeader == true || !Ask(first, "RAFT", "TRANSFER", second.Advertised).IsError, "the node does not lead");

        // A new limit needs a flush at each node. The follower's ends first.
        second.Faults.Set("fsync=delay:500");
        foreach (var policy in (string[])["noeviction", "allkeys-lru"])
        {
            Assert.Equal("+OK", Ask(second, "CONFIG", "SET", "maxmemory", BytesMax / 4 * 3, "maxmemory-policy", policy).ToString());
            SetAll(first, policy, 200);
            Assert.InRange(UsedBytes(first), BytesMax / 4 * 3, long.MaxValue);
        }

        Assert.Equal(":30400", Ask(second, "DBSIZE").ToString());
    }

    private static long UsedBytes(ClusterNode node) => long.Parse(RaftInfo.Parse(Ask(node, "INFO", "memory").Text).Fields["used_memory"]);

    private static void SetAll(ClusterNode node, string prefix, int count)
    {
        using var client = Connect(node);
        for (var i = 0; i < count; i++)
        {
            client.Send("SET", $"{prefix}{i}", Value);
        }

        client.Flush();
        Assert.Equal(["+OK"], Enumerable.Range(0, count).Select(_ => client.Read().ToString()).Distinct(StringComparer.Ordinal));
    }
}
