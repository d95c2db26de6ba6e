using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.ShardedCluster;

namespace KvNode.Cluster.Tests;

/// <summary>The archive of a cluster that has had a second shard, which got the key <c>foo</c> and was drained.</summary>
public sealed class DrainedArchiveTests
{
    [Fact]
    public void TheToolsReachTheTimesBeforeAndAfterADrain()
    {
        using var directory = new TempDirectory("drained-archive");
        var archive = directory.Sub("archive");
        using var sharded = Start([1, 1], Options with { Arguments = [.. Options.Arguments, "--backup-to", archive] });
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        var names = Array.ConvertAll([a, b], static node => $"shard-{Ask(node, "CLUSTER", "MYSHARDID").Text[..16]}");
        Assert.Equal("+OK", Moves.Move(a, b));
        Moves.WaitForEnd(sharded, a, "success");
        sharded.WaitUntil(() => Directory.GetFiles(archive, "*.bin", SearchOption.AllDirectories).Length == 2, "a full backup is missing");

        // A history learns with its next upload that it is of a shard.
        sharded.WaitUntil(() => Directory.GetFiles(archive, "shard", SearchOption.AllDirectories).Length == 2, "the note of a shard is missing");
        Assert.Equal(("OK", "OK"), (Ask(a, "SET", "bar", "before").Text, Ask(b, "SET", "foo", "before").Text));
        var before = $"{DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() + 1}";
        _ = Tool.RunOk(Repository.NodeBinary, ["shards", "drain", b.Advertised]);
        Assert.Equal("OK", Ask(a, "SET", "foo", "after").Text);
        foreach (var node in (ClusterNode[])[b, a])
        {
            Assert.Equal(0, node.Terminate());
            node.Proxy.Dispose();
        }

        _ = Tool.RunOk(Repository.NodeBinary, ["restore", archive, "--all-shards", "--to-time", before, "--data", directory.Sub("shards")]);
        Assert.Contains("restored 2 keys", Tool.RunOk(Repository.NodeBinary, ["restore", archive, "--data", directory.Sub("one")]).Text, StringComparison.Ordinal);
        Assert.EndsWith("\nsound\n", Tool.RunOk(Repository.NodeBinary, ["check", archive]).Text, StringComparison.Ordinal);

        // Either shard may have begun its history first.
        var writes = Tool.RunOk(Repository.NodeBinary, ["log", archive, "--key", "foo", "--values"]).Text;
        Assert.All(["before", "after"], value => Assert.Contains($"SET \"foo\" \"{value}\"", writes, StringComparison.Ordinal));

        (a, b) = (sharded[0].StartOn(directory.Sub($"shards/{names[0]}")), sharded[1].StartOn(directory.Sub($"shards/{names[1]}")));
        sharded.WaitUntil(() => !Meet(b, a).IsError, "the restored shards do not meet");
        sharded.WaitUntil(() => (Ask(a, "GET", "bar").Text, Ask(b, "GET", "foo").Text) == ("before", "before"), "the restored shards do not serve");
    }
}
