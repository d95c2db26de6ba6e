using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.ShardedCluster;

namespace KvNode.Cluster.Tests;

/// <summary>A recovered or restored shard is the same shard, and never a second owner of a slot. The slot of foo is 12182, and that of bar 5061.</summary>
public sealed class ShardRestoreTests
{
    [Fact]
    public void AShardThatIsRestoredToBeforeAMoveWaitsForTheOthersAndGivesUpTheirSlots()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Assert.Equal(("+OK", "+OK"), (Text(a, "SET", "foo", "old"), Text(a, "SET", "bar", "kept")));
        var backup = BackUp(a);
        Move(sharded, a, b, 8000, 16383);
        Assert.Equal("+OK", Text(b, "SET", "foo", "new"));

        // A trial beside the running shard changes nothing.
        var restored = Restore(sharded[0], backup);
        WaitForLog(sharded, restored, $"still has a member at {a.Advertised}");
        Assert.StartsWith("-CLUSTERDOWN", Text(restored, "GET", "foo"), StringComparison.Ordinal);
        Assert.StartsWith("-CLUSTERDOWN", Text(restored, "SET", "bar", "second owner"), StringComparison.Ordinal);
        Assert.Contains("cluster_state:fail", Ask(restored, "CLUSTER", "INFO").Text, StringComparison.Ordinal);
        Assert.Equal(a, sharded.MovedTo(Ask(b, "GET", "bar")));

        a.Kill9();
        WaitUntilServed(sharded, restored, "bar");
        Assert.Equal(b, sharded.MovedTo(Ask(restored, "GET", "foo")));
        sharded.WaitUntilAgreed();
        Assert.Equal(("kept", "new"), (sharded.AskFollowing(b, "GET", "bar").Text, Ask(b, "GET", "foo").Text));
        sharded.WaitUntil(() => Ask(restored, "DBSIZE").Integer == 1, "the keys of the other shard's slots stay");

        // The second restore of one backup begins with the life that the first one has had.
        restored.Kill9();
        var again = Restore(sharded[0], backup);
        WaitUntilServed(sharded, again, "bar");
        sharded.WaitUntilAgreed();
        Move(sharded, again, b, 5061, 5061);
        Assert.Equal("kept", Ask(b, "GET", "bar").Text);

        a.Start();
        sharded.WaitUntil(() => LayoutAt(a).Length == 1, "the replaced cluster does not leave");
        Assert.StartsWith("-CLUSTERDOWN", Text(a, "GET", "{b}"), StringComparison.Ordinal);
        Assert.Equal("0-5060 5062-7999", SlotsAt(b, sharded[0]));
    }

    [Fact]
    public void ShardsThatAreAllRestoredFromDifferentMomentsGiveEachSlotOneOwnerOrNone()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Move(sharded, a, b, 0, 99);
        var early = BackUp(a);
        Move(sharded, a, b, 8000, 16383);
        Move(sharded, b, a, 0, 99);
        Assert.Equal("+OK", Text(b, "SET", "foo", "new"));
        var late = BackUp(b);
        a.Kill9();
        b.Kill9();

        // Both have 8000 to 16383, and neither has 0 to 99. Both have new addresses.
        (a, b) = (Restore(sharded[0], early), Restore(sharded[1], late));
        WaitForLog(sharded, b, "serves no slot until");
        Assert.StartsWith("-CLUSTERDOWN", Text(b, "GET", "foo"), StringComparison.Ordinal);
        WaitForLog(sharded, a, "serves no slot until");
        Assert.Equal("+OK", Meet(a, b).ToString());
        WaitUntilServed(sharded, a, "bar");
        WaitUntilServed(sharded, b, "foo");
        sharded.WaitUntilAgreed();
        Assert.Equal(("100-7999", "8000-16383"), (SlotsAt(a, sharded[0]), SlotsAt(a, sharded[1])));
        sharded.WaitUntil(() => Text(a, "CLUSTER", "ADDSLOTSRANGE", "0", "99") == "+OK", "the slots without an owner cannot be added");
    }

    [Fact]
    public void ASourceDoesNotServeSlotsAgainThatItsRestoredTargetHadPassedOn() => BusyMachine.Retry(static () =>
    {
        using var sharded = Start([1, 1, 1]);
        var (a, b, c) = (sharded[0].Nodes[0], sharded[1].Nodes[0], sharded[2].Nodes[0]);
        var backup = BackUp(b);

        // The answer to TAKE is on its way when the link is cut.
        sharded.Links[b.Index, a.Index].DelayMilliseconds = 700;
        Assert.Equal("+OK", Text(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "12182", "12182", "NODE", IdOf(b)));
        WaitUntilServed(sharded, b, "foo");
        sharded.Links.Partition([a.Index], [b.Index]);
        Move(sharded, b, c, 12182, 12182);
        sharded[0].RequireUnlessBusy(Ask(a, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field("state")!.Text == "sealed", "the link was cut too late");
        b.Kill9();
        _ = Restore(sharded[1], backup);
        sharded.WaitUntil(() => Ask(a, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field("state")!.Text != "sealed", "the move does not end");
        Assert.Contains("lost during the hand-over", Text(a, "CLUSTER", "GETSLOTMIGRATIONS"), StringComparison.Ordinal);
        sharded.WaitUntil(() => sharded.MovedTo(Ask(a, "SET", "foo", "second owner")) == c, "the source does not name the third shard");
        Assert.StartsWith("-ERR", Text(a, "CLUSTER", "ADDSLOTS", "12182"), StringComparison.Ordinal);
    });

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

    private static byte[] BackUp(ClusterNode node)
    {
        Assert.Equal("+OK", Text(node, "RAFTSNAPSHOT"));
        return File.ReadAllBytes(Path.Combine(Directory.GetDirectories(Path.Combine(node.Data, "snapshots")).Single(), "state.bin"));
    }

    /// <summary>Starts a node with a new address.</summary>
    private static ClusterNode Restore(Harness.Cluster shard, byte[] backup)
    {
        var node = shard.Add();
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", "-", "--data", node.Data, ClusterOptions.AdvertiseFlag, node.Advertised], backup);
        node.Start();
        return node;
    }

    private static void Move(ShardedCluster sharded, ClusterNode source, ClusterNode target, int first, int last)
    {
        Assert.Equal("+OK", Text(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", $"{first}", $"{last}", "NODE", IdOf(target)));
        sharded.WaitUntil(() => Ask(source, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field("state")!.Text == "success", "the move does not end");
    }

    private static void WaitUntilServed(ShardedCluster sharded, ClusterNode node, string key) =>
        sharded.WaitUntil(() => !Ask(node, "GET", key).IsError, $"{node} does not serve {key}");

    private static void WaitForLog(ShardedCluster sharded, ClusterNode node, string text) =>
        sharded.WaitUntil(() => node.AllLog().Contains(text, StringComparison.Ordinal), $"{node} does not log '{text}'");
}
