using System.Globalization;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.Moves;
using static KvNode.Cluster.Tests.Harness.ShardedCluster;

namespace KvNode.Cluster.Tests;

/// <summary>Shards with <c>spread-keys</c> are scrubbed and restored. The anchored keys have the hash tag of the slot that moves, so a wrong rule would lose them.</summary>
public sealed class AnchorRestoreTests : IDisposable
{
    private const string Spread = "s:{foo}";
    private const string Anchored = "job:{foo}";

    private readonly TempDirectory _directory = new("anchor-restore");

    private string Archive => _directory.Sub("archive");

    public void Dispose() => _directory.Dispose();

    /// <summary>The second range leaves the anchor shard without a hashed slot.</summary>
    [Theory]
    [InlineData("8000")]
    [InlineData("0")]
    public void OneRestoreBringsBackAnchoredAndSpreadKeys(string firstMovedSlot)
    {
        using var sharded = StartFilled([1, 1], "--backup-to", Archive);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Assert.Equal("+OK", Text(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", firstMovedSlot, "16383", "NODE", IdOf(b)));
        WaitForEnd(sharded, a, "success");
        var names = Array.ConvertAll([a, b], static node => $"shard-{Ask(node, "CLUSTER", "MYSHARDID").Text[..16]}");
        sharded.WaitUntil(() => Directory.GetFiles(Archive, "*.bin", SearchOption.AllDirectories).Length == 2, "a full backup is missing");
        var movedMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        sharded.WaitUntil(() => Array.TrueForAll([a, b], node => ArchivedUntil(node) > movedMs), "the archive does not catch up");
        Array.ForEach([a, b], static node => node.KillWithProxy());

        _ = Tool.RunOk(Repository.NodeBinary, ["restore", Archive, "--all-shards", "--data", _directory.Sub("new")]);
        (a, b) = (sharded[0].StartOn(_directory.Sub($"new/{names[0]}")), sharded[1].StartOn(_directory.Sub($"new/{names[1]}")));
        sharded.WaitUntil(() => !Meet(b, a).IsError, "the restored shards do not meet");
        sharded.WaitUntil(() => !Ask(a, "GET", Anchored).IsError && !Ask(b, "GET", Spread).IsError, "the restored shards do not serve");
        RequireAnchoredKeys(a);
        Assert.Equal("spread", sharded.AskFollowing(a, "GET", Spread).Text);
        Assert.StartsWith("-ANCHORED", Text(b, "GET", Anchored), StringComparison.Ordinal);
    }

    [Fact]
    public void TheScrubAndADetachedCopyKeepTheAnchoredKeysDuringAndAfterAMove()
    {
        using var sharded = StartFilled([2, 2], "--election-timeout", "10000");
        var (a, b) = (sharded[0].WaitForLeader(), sharded[1].WaitForLeader());
        Fill(a, Spread, keys: 5_000);
        BeginSlowMove(sharded, a, b);
        RequireCleanScrubs(sharded);
        RequireDetachedCopy(a, spreadValue: "\"spread\"");

        Assert.Equal("+OK", Text(a, "CONFIG", "SET", "slot-move-rate", "0"));
        WaitForEnd(sharded, a, "success");
        RequireCleanScrubs(sharded);
        RequireDetachedCopy(a, spreadValue: "nil");
    }

    private static ShardedCluster StartFilled(int[] nodes, params string[] flags)
    {
        var sharded = Start(nodes, Options with { Arguments = [.. Options.Arguments, "--spread-keys", "s:*", .. flags] });
        try
        {
            using var client = Connect(sharded[0].WaitForLeader());
            string[] replies =
                [client.Text("SET", Spread, "spread"), client.Text("SET", Anchored, "anchored"), client.Text("SELECT", "1"), client.Text("SET", Spread, "second")];
            Assert.All(replies, static reply => Assert.Equal("+OK", reply));
            return sharded;
        }
        catch
        {
            sharded.Dispose();
            throw;
        }
    }

    private static long ArchivedUntil(ClusterNode node) =>
        DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - (long)Math.Min(int.MaxValue, (ulong)long.Parse(
            RaftInfo.Parse(Ask(node, "INFO", "persistence").Text).Fields["archive_age_ms"], CultureInfo.InvariantCulture));

    private static void RequireAnchoredKeys(ClusterNode node)
    {
        using var client = Connect(node);
        RequireAnchoredKeys(client);
    }

    private static void RequireAnchoredKeys(RespClient client) =>
        Assert.Equal(("\"anchored\"", "+OK", "\"second\""), (client.Text("GET", Anchored), client.Text("SELECT", "1"), client.Text("GET", Spread)));

    /// <summary>A pass compares the digests of the members.</summary>
    private static void RequireCleanScrubs(ShardedCluster sharded)
    {
        foreach (var shard in sharded.Shards)
        {
            var leader = shard.WaitForLeader();
            var passes = PassesOf(leader);
            StoreFaults.Scrub(leader, startsOver: true);
            shard.WaitUntil(() => PassesOf(leader) != passes, "the pass does not end");
            StoreFaults.WaitForCleanPass(shard, leader);
            StoreFaults.RequireNoDifference(shard);
        }

        static string PassesOf(ClusterNode node) => RaftInfo.Parse(Ask(node, "INFO", "persistence").Text).Fields["scrub_passes"];
    }

    private void RequireDetachedCopy(ClusterNode anchor, string spreadValue)
    {
        var name = Path.GetRandomFileName();
        var (backup, data) = (_directory.Sub($"{name}.bin"), _directory.Sub(name));
        _ = Tool.RunOk(Repository.NodeBinary, ["backup", anchor.Advertised, backup, "--one-shard"]);
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", backup, "--detach", "--data", data]);
        using var copy = NodeProcess.Start(data);
        using var client = copy.Connect();
        Assert.Equal(spreadValue, client.Text("GET", Spread));
        RequireAnchoredKeys(client);
    }
}
