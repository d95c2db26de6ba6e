using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A client that gets -MOVED asks CLUSTER where the leader is.</summary>
public sealed class FollowerMovedTests
{
    private const string Refusal = "-ERR This instance has cluster support disabled";

    [Fact]
    public void ClusterAnswersWithFollowerMoved()
    {
        using var directory = new TempDirectory("moved");
        using var node = NodeProcess.Start(directory.Path, "--follower", "moved", "--wal-segment-size", "1mb");
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal("+OK", client.Text("SET", "foo", "1"));
        var id = client.Call("CLUSTER", "MYID").Text;
        Assert.Matches("^[0-9a-f]{40}$", id);
        Assert.StartsWith("cluster_state:ok\r\n", client.Call("CLUSTER", "INFO").Text, StringComparison.Ordinal);
        Assert.Equal(":12182", client.Text("CLUSTER", "KEYSLOT", "foo"));
        Assert.StartsWith($"{id} 127.0.0.1:{node.Port}@0 myself,master ", client.Call("CLUSTER", "NODES").Text, StringComparison.Ordinal);
        Assert.Equal(node.Port, client.Call("CLUSTER", "SLOTS")[0][2][1].Integer);
        Assert.Equal(id, client.Call("CLUSTER", "SHARDS")[0].Field("nodes")![0].Field("id")!.Text);

        // The node is still no Redis Cluster.
        Assert.Equal(Refusal, client.Text("CLUSTER", "LINKS"));
        Assert.Equal("+OK", client.Text("SELECT", "1"));
    }

    [Fact]
    public void ClusterIsRefusedWithoutIt()
    {
        using var directory = new TempDirectory("moved");
        using var node = NodeProcess.Start(directory.Path, "--follower", "try", "--wal-segment-size", "1mb");
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        Assert.All(["INFO", "MYID", "NODES", "SLOTS", "SHARDS"], name => Assert.Equal(Refusal, client.Text("CLUSTER", name)));
        Assert.Equal(Refusal, client.Text("CLUSTER", "KEYSLOT", "foo"));
    }
}
