using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.ShardedCluster;

namespace KvNode.Cluster.Tests;

/// <summary>A recovered or restored shard is the same shard, and never a second owner of a slot. The slot of foo is 12182, and that of bar 5061.</summary>
public sealed class ShardRestoreTests
{
    [Fact]
    public void ARecoveredShardServesAgainWhenAllOthersHaveAnswered()
    {
        using var sharded = Start([2, 1]);
        var (kept, b) = (sharded[0].WaitForLeader(), sharded[1].Nodes[0]);
        Assert.Equal("+OK", Text(kept, "SET", "foo", "1"));
        Array.ForEach([.. sharded[0].Nodes, b], static node => node.Kill9());
        _ = Tool.RunOk(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", kept.Data, ClusterOptions.AdvertiseFlag, kept.Advertised]);
        kept.Start();
        Assert.StartsWith("-CLUSTERDOWN", Text(kept, "GET", "foo"), StringComparison.Ordinal);
        WaitForLog(sharded, kept, "serves no slot until");
        Assert.StartsWith("-CLUSTERDOWN", Text(kept, "SET", "foo", "2"), StringComparison.Ordinal);
        b.Start();
        WaitUntilServed(sharded, kept, "foo");
        sharded.WaitUntilAgreed();
        Assert.Equal((2, "1"), (LayoutAt(b).Length, sharded.AskFollowing(b, "GET", "foo").Text));
    }

    private static string Text(ClusterNode node, params ReadOnlySpan<RespArgument> words) => Ask(node, words).ToString();

    private static void WaitUntilServed(ShardedCluster sharded, ClusterNode node, string key) =>
        sharded.WaitUntil(() => !Ask(node, "GET", key).IsError, $"{node} does not serve {key}");

    private static void WaitForLog(ShardedCluster sharded, ClusterNode node, string text) =>
        sharded.WaitUntil(() => node.AllLog().Contains(text, StringComparison.Ordinal), $"{node} does not log '{text}'");
}
