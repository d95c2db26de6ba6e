using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>The last resort: one node of a lost cluster goes on as a new one.</summary>
public sealed class RecoveryTests
{
    [Fact]
    public void OneNodeOfThreeGoesOnAloneWithAllDataAndOldMembersStayOut()
    {
        Seeds.Run(nameof(OneNodeOfThreeGoesOnAloneWithAllDataAndOldMembersStayOut), random =>
        {
            using var cluster = Harness.Cluster.Start(
                3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, ClusterOptions.LeaderWaitFlag, "1500"] });
            var load = new HistoryLoad(cluster, random, new LoadOptions { HasShortLives = false }).Start();
            load.WaitForProgress(300);
            load.StopAndCheck();
            cluster.WaitUntilLevel();
            var kept = cluster.SomeFollower(cluster.WaitForLeader());
            var lost = cluster.Nodes.Where(node => node != kept).ToArray();
            var (before, digest) = (kept.TryInfo()!, Harness.Cluster.DigestOf(kept));
            cluster.WaitUntil(() => File.Exists(Path.Combine(lost[0].Data, "seats")), "the member does not store its seat");
            Array.ForEach(lost, static node => node.Kill9());

            // Not on a node that runs, and not by a slip.
            Assert.Equal(ExitCodes.InUse, Recover(kept, "--force-new-cluster").ExitCode);
            Assert.StartsWith("-CLUSTERDOWN ", Harness.Cluster.Ask(kept, "SET", "two", "are missing").ToString(), StringComparison.Ordinal);
            kept.Kill9();
            Assert.Equal(ExitCodes.Usage, Recover(kept).ExitCode);
            var recovered = Recover(kept, "--force-new-cluster");
            Assert.Equal(ExitCodes.Success, recovered.ExitCode);
            Assert.Contains("WARNING", recovered.Text, StringComparison.Ordinal);
            kept.Start();
            var after = cluster.WaitForLeader().TryInfo()!;
            Assert.Equal((before.NodeId, 1, 1), (after.NodeId, after.Members, after.Voters));
            Assert.NotEqual(before.ClusterId, after.ClusterId);
            Assert.Contains($"was in cluster {before.ClusterId}", recovered.Text, StringComparison.Ordinal);
            Assert.Contains($"is now cluster {after.ClusterId}", recovered.Text, StringComparison.Ordinal);
            Assert.Equal(digest, Harness.Cluster.DigestOf(kept));
            Assert.Equal("+OK", Harness.Cluster.Ask(kept, "SET", "alone", "again").ToString());

            OldMemberStaysOut(cluster, kept, lost[0], random);
            Array.ForEach(lost, cluster.Drop);
            var fresh = cluster.Join();
            Assert.Equal(after.ClusterId, fresh.TryInfo()!.ClusterId);
            Assert.Equal("\"again\"", Harness.Cluster.Ask(fresh, "GET", "alone").ToString());
            cluster.RequireEqualStates();
        });
    }

    /// <summary>A copy of the directory stands for a reboot, after which a member must claim its seat.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AForgottenMemberAdvisesToJoinTheSurvivorAndNoSecondCluster(bool hasRebooted)
    {
        using var cluster = Harness.Cluster.Start(3);
        var (kept, forgotten, lost) = (cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]);
        Assert.Equal("+OK", Harness.Cluster.Ask(kept, "SET", "paid", "1").ToString());
        _ = cluster.WaitUntilLevel();
        Assert.All([lost, kept, forgotten], static node => Assert.Equal(ExitCodes.Success, node.Terminate()));
        var formerLog = forgotten.AllLog().Length;
        cluster.Drop(lost);
        if (hasRebooted)
        {
            Directory.Move(forgotten.Data, forgotten.Data + ".old");
            _ = Tool.RunOk("cp", ["-a", forgotten.Data + ".old", forgotten.Data]);
        }

        Assert.Equal(ExitCodes.Success, Recover(kept, "--force-new-cluster").ExitCode);
        kept.Start();
        forgotten.Start();
        cluster.WaitUntil(() => forgotten.AllLog().AsSpan(formerLog).Contains("'kvnode ", StringComparison.Ordinal), "the member names no command");
        var advice = forgotten.AllLog()[formerLog..].Split('\n').First(static line => line.Contains("'kvnode ", StringComparison.Ordinal));
        Assert.Contains($"{kept.Advertised} has begun a new cluster", advice, StringComparison.Ordinal);

        Assert.Equal(ExitCodes.Success, forgotten.Terminate());
        _ = StartAdvice.Follow(advice);
        forgotten.Start();
        SetAsideTests.RequireReplaced(cluster, forgotten, formerId: "");
    }

    /// <summary>It calls the recovered one, whose address it knows, and is not let in.</summary>
    private static void OldMemberStaysOut(Harness.Cluster cluster, ClusterNode kept, ClusterNode old, Random random)
    {
        var term = kept.TryInfo()!.Term;
        old.Start(kept.Advertised);
        var load = new HistoryLoad(cluster, random, new LoadOptions { Clients = 4 }).Start();
        cluster.WaitUntil(
            () => kept.AllLog().Contains("refused", StringComparison.Ordinal)
                && old.AllLog().Contains("does not let this node in", StringComparison.Ordinal),
            "nobody says that the old member is not let in");
        Assert.StartsWith("-CLUSTERDOWN ", Harness.Cluster.Ask(old, "SET", "old", "member").ToString(), StringComparison.Ordinal);
        Assert.Equal("", old.TryInfo()!.Leader);
        _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
        load.StopAndCheck();
        var info = kept.TryInfo()!;
        Assert.Equal((term, true, 1), (info.Term, info.IsLeader, info.Members));
    }

    private static ToolResult Recover(ClusterNode node, params string[] flags) => Tool.Run(
        Repository.NodeBinary,
        ["recover", .. flags, "--data", node.Data, ClusterOptions.AdvertiseFlag, node.Advertised]);
}
