using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Nodes come and go while clients work.</summary>
public sealed class MembershipTests
{
    [Fact]
    public void NodesJoinAreRemovedAndReplacedUnderLoad()
    {
        Seeds.Run(nameof(NodesJoinAreRemovedAndReplacedUnderLoad), random =>
        {
            using var cluster = Harness.Cluster.Start(1);
            var load = new HistoryLoad(cluster, random).Start();
            load.WaitForProgress();
            _ = cluster.Join();
            _ = cluster.Join();
            load.WaitForProgress();
            _ = cluster.Join();
            load.WaitForProgress();

            // The leader removes itself: another leads, and the removed one keeps still.
            var leader = cluster.WaitForLeader();
            cluster.Remove(leader);
            _ = cluster.WaitForLeader(leader);
            cluster.WaitForVoters(3);
            cluster.Drop(leader);
            load.WaitForProgress();

            // One is lost for good and replaced by a new one.
            var lost = cluster.SomeFollower(cluster.WaitForLeader());
            lost.Kill9();
            cluster.Remove(lost);
            cluster.Drop(lost);
            cluster.WaitForVoters(2);
            _ = cluster.Join();
            load.WaitForProgress();
            load.StopAndCheck();
            cluster.RequireEqualStates();
        });
    }

    /// <summary>Each of these changes meets the others, and the leader's own promotions.</summary>
    [Fact]
    public async Task ChangesThatAreAskedForAtOnceWaitForEachOther()
    {
        using var cluster = Harness.Cluster.Start(1);
        var leader = cluster.WaitForLeader();
        ClusterNode[] nodes = [cluster.Join(), cluster.Join(), cluster.Join(), cluster.Join()];
        cluster.WaitForVoters(5);
        var replies = await Task.WhenAll(nodes.Select(node => Task.Factory.StartNew(
            () => Harness.Cluster.Ask(leader, "RAFT", "SERVER", "DEMOTE", node.Advertised).ToString(), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
        Assert.All(replies, static reply => Assert.Equal("+OK", reply));
        cluster.WaitForVoters(1);
    }

    [Fact]
    public void NodeThatHasBegunAnEmptyClusterOfItsOwnJoinsAnother()
    {
        // As a package does it: the service runs before anybody has said which cluster it belongs to.
        using var cluster = Harness.Cluster.Start(1);
        var node = cluster.Add();
        node.Start();
        var alone = node.TryInfo()!;
        Assert.Equal("leader", alone.Role);
        Assert.Equal(ExitCodes.Success, node.Terminate());
        node.Start(cluster.Nodes[0].Advertised);
        cluster.WaitForVoters(2);
        cluster.Require(cluster.Nodes[0].TryInfo()!.ClusterId == node.TryInfo()!.ClusterId, "two clusters");
        cluster.RequireEqualStates();
    }

    [Fact]
    public void RemovedNodeThatRestartsDisturbsNobody()
    {
        Seeds.Run(nameof(RemovedNodeThatRestartsDisturbsNobody), random =>
        {
            using var cluster = Harness.Cluster.Start(3, new ClusterOptions().WithElectionTimeout(ClusterOptions.LongElectionMs));
            var removed = cluster.SomeFollower(cluster.WaitForLeader());
            removed.Kill9();
            cluster.Remove(removed);
            cluster.WaitForVoters(2);
            var term = cluster.WaitForLeader().TryInfo()!.Term;
            var load = new HistoryLoad(cluster, random, new LoadOptions { Clients = 4 }).Start();
            removed.Arguments = [.. ClusterOptions.Small, ClusterOptions.ElectionTimeoutFlag, "250"];
            removed.Spawn();
            var hears = SpinWait.SpinUntil(() => removed.AllLog().Contains("removed", StringComparison.OrdinalIgnoreCase), TimeSpan.FromMinutes(2));
            cluster.Require(hears, "it does not say that it was removed");

            // Four election timeouts of the removed node.
            _ = load.WaitForWriteSentAfter(HistoryLoad.Now + 1_000_000);
            var laterTerm = cluster.WaitForLeader(removed).TryInfo()!.Term;

            // It has noted it, too: once stopped it does not start again, whomever it is told to join.
            Assert.Equal(ExitCodes.Success, removed.Terminate());
            foreach (var join in (string?[])[null, cluster.WaitForLeader().Advertised])
            {
                removed.Spawn(join);
                Assert.Equal(ExitCodes.Removed, removed.WaitForExit());
                Assert.Contains("this node was removed from its cluster", removed.Process.ErrorText, StringComparison.Ordinal);
            }

            cluster.Drop(removed);
            load.WaitForProgress();
            load.StopAndCheck();
            cluster.RequireEqualStates();
            cluster.Require(laterTerm == term, "the removed node caused an election");
        });
    }

    [Fact]
    public void NodesThatMayNotJoinSayWhyAndEndWithTheirOwnExitCode()
    {
        using var cluster = Harness.Cluster.Start(
            3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, ClusterOptions.SecretFlag, "what all of its nodes know"] });
        Assert.Equal("+OK", Harness.Cluster.Ask(cluster.Nodes[1], "SET", "by", "a secret").ToString());
        var through = cluster.Nodes[0].Advertised;

        // Another secret, and none.
        foreach (var secret in (string[][])[[ClusterOptions.SecretFlag, "what others know"], []])
        {
            var stranger = cluster.Add();
            stranger.Arguments = [.. ClusterOptions.Small, .. secret];
            RequireNoEntry(stranger, through, "cannot join");
            cluster.Drop(stranger);
        }

        // A member that does not know any more who it was keeps its data, and does not come back as another one: neither
        // at first nor when it is tried again.
        var forgetful = cluster.Nodes[1];
        forgetful.Kill9();
        var identity = Path.Combine(forgetful.Data, "identity");
        File.Move(identity, identity + ".away");
        for (var attempt = 0; attempt < 2; attempt++)
        {
            RequireNoEntry(forgetful, through, "says which one is missing", ExitCodes.BadData);
        }

        File.Move(identity + ".away", identity, overwrite: true);
        forgetful.Start();
        cluster.WaitUntilReachable(forgetful);

        // A member that has lost its disk is another node, which takes the place of the old one.
        var wiped = cluster.Nodes[2];
        var id = wiped.TryInfo()!.NodeId;
        wiped.Kill9();
        wiped.Wipe();
        wiped.Start(through);
        _ = wiped.Process.LogWith("is a voter of cluster");
        cluster.WaitForVoters(3);
        Assert.DoesNotContain(id, Harness.Cluster.Ask(cluster.WaitForLeader(), "RAFT", "SERVER", "LIST").ToString(), StringComparison.Ordinal);
        cluster.RequireEqualStates();
    }

    [Fact]
    public void FollowerLeftBehindTheLogCatchesUpBySnapshotUnderLoad()
    {
        Seeds.Run(nameof(FollowerLeftBehindTheLogCatchesUpBySnapshotUnderLoad), random =>
        {
            using var cluster = Harness.Cluster.Start(3);
            var load = new HistoryLoad(cluster, random, new LoadOptions { Clients = 5 }).Start();
            load.WaitForProgress();
            var leader = cluster.WaitForLeader();
            var behind = cluster.SomeFollower(leader);
            var applied = behind.TryInfo()!.Applied;
            behind.Kill9();
            using (var client = Harness.Cluster.Connect(leader))
            {
                // More than the log keeps.
                var value = new string('x', 100_000);
                for (var i = 0; i < 150; i++)
                {
                    Assert.Equal("+OK", client.Text("SET", $"bulk:{i:d4}", value));
                }

                Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
                Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
                var backup = Assert.Single(Directory.GetFiles(leader.Data, "meta.json", SearchOption.AllDirectories));
                Assert.All(cluster.Nodes, node => Assert.Contains($"\"{node.Advertised}\"", File.ReadAllText(backup), StringComparison.Ordinal));
            }

            var first = cluster.WaitForLeader().TryInfo()!.FirstLog;
            cluster.Require(first > applied, $"the log still begins at {first}, the follower is at {applied}");
            behind.Start();
            load.WaitForProgress();
            load.StopAndCheck();
            cluster.RequireEqualStates();
        });
    }

    private static void RequireNoEntry(ClusterNode node, string through, string reason, int code = ExitCodes.JoinRefused)
    {
        node.Spawn(through);
        Assert.Equal(code, node.WaitForExit());
        Assert.Contains(reason, node.Process.ErrorText, StringComparison.Ordinal);
    }
}
