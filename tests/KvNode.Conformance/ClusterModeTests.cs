using KvNode.Conformance.SameAsRedis;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>With <c>--cluster-mode</c>, clients meet a Redis Cluster. Without it they meet a plain Redis: see
/// <see cref="SameAsRedisTests"/>.</summary>
public sealed class ClusterModeTests : IDisposable
{
    private readonly TempDirectory _directory = new("cluster-mode");
    private readonly NodeProcess _node;

    public ClusterModeTests() => _node = NodeProcess.Start(_directory.Sub("data"), "--cluster-mode");

    public void Dispose()
    {
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void RepliesEqualThoseOfARedisWithClusterSupport()
    {
        using var redis = RedisProcess.TryStart("--cluster-enabled", "yes");
        if (redis is null)
        {
            TestSkip.Because("redis-server missing: nothing to compare with");
        }

        const string Commands = "SELECT 0; SELECT 1; SELECT 16; SELECT -1; SELECT x; READONLY; READWRITE; CLUSTER KEYSLOT foo; CLUSTER; " +
            "CLUSTER FOO; CLUSTER INFO x; CONFIG GET cluster-enabled; CONFIG GET databases; ASKING; ASKING x; " +
            "CLUSTER COUNTKEYSINSLOT 5; CLUSTER COUNTKEYSINSLOT -1; CLUSTER COUNTKEYSINSLOT 16384; CLUSTER COUNTKEYSINSLOT x; " +
            "CLUSTER GETKEYSINSLOT 5 10; CLUSTER GETKEYSINSLOT 5 -1; CLUSTER GETKEYSINSLOT 16384 1; CLUSTER GETKEYSINSLOT 5 x; " +
            "CLUSTER LINKS; CLUSTER REPLICAS x; CLUSTER SLAVES x; CLUSTER REPLICAS; CLUSTER COUNT-FAILURE-REPORTS x; CLUSTER SAVECONFIG; " +
            "CLUSTER MEET a; CLUSTER FORGET; CLUSTER ADDSLOTS; CLUSTER SETSLOT 5";
        Assert.Equal(Script.Run(redis.Port, Commands), Script.Run(_node.Port, Commands));
    }

    [Fact]
    public void ClientsAreToldOfTheClusterAndFindTheLeader()
    {
        using var client = _node.Connect();
        Assert.Equal("cluster", client.Call("HELLO").Field("mode")?.Text);
        Assert.Contains("redis_mode:cluster", client.Call("INFO", "server").Text, StringComparison.Ordinal);
        Assert.Matches(
            "^# Cluster\r\ncluster_enabled:1\r\ncluster_crossslot_commands:0\r\ncluster_data_port_client:[\\d.:]*\r\nbalancer_forwarded_requests:0\r\nbalancer_repeated_reads:0\r\nbalancer_errors:0\r\nbalancer_uncounted_shards:0\r\n$",
            client.Call("INFO", "cluster").Text);
        var slots = client.Call("CLUSTER", "SLOTS")[0];
        Assert.Equal((0, 16_383, _node.Port), (slots[0].Integer, slots[1].Integer, slots[2][1].Integer));
        Assert.Equal("+OK", client.Text("MSET", "a", "1", "b", "2"));
        Assert.Equal(["1", "2"], client.Call("MGET", "a", "b").Texts());
    }

    [Fact]
    public void TheKeysOfASlotAreFoundAmongAll()
    {
        using var client = _node.Connect();
        foreach (var tag in (string[])["{foo}", "{bar}"])
        {
            Assert.Equal("+OK", client.Text(["MSET", .. Enumerable.Range(0, 3000).SelectMany(i => (RespArgument[])[$"{tag}:{i}", "1"])]));
        }

        // 6,000 keys take more than one stretch of the walk.
        Assert.Equal(3000, client.Call("CLUSTER", "COUNTKEYSINSLOT", "12182").Integer);
        Assert.Equal(3000, client.Call("CLUSTER", "GETKEYSINSLOT", "12182", "9999").Texts().Count(static key => key.StartsWith("{foo}", StringComparison.Ordinal)));
        Assert.Equal(["{foo}:0", "{foo}:1"], client.Call("CLUSTER", "GETKEYSINSLOT", "12182", "2").Texts());
        Assert.Empty(client.Call("CLUSTER", "GETKEYSINSLOT", "12182", "0").Texts());
    }
}
