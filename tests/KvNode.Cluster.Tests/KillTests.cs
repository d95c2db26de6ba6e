using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Three nodes whose processes are killed and paused, under clients that write everything down.</summary>
public sealed class KillTests
{
    [Fact]
    [Trait("Stage", "Smoke")]
    public void ClusterSurvivesKill9OfLeaderFollowerAndMajority()
    {
        Seeds.Run(nameof(ClusterSurvivesKill9OfLeaderFollowerAndMajority), random =>
        {
            using var cluster = Harness.Cluster.Start(3);
            var load = new HistoryLoad(cluster, random).Start();
            load.WaitForProgress();

            var leader = cluster.WaitForLeader();
            leader.Kill9();
            var taken = TimeSpan.FromMicroseconds(load.WaitForWriteSentAfter(HistoryLoad.Now));
            Console.WriteLine($"failover by kill -9 under load: {taken.TotalMilliseconds:f0} ms");
            leader.Start();
            load.WaitForProgress();

            cluster.SomeFollower(cluster.WaitForLeader()).Kill9();
            load.WaitForProgress();
            cluster.Heal();

            foreach (var node in cluster.Nodes.Take(2))
            {
                node.Kill9();
            }

            cluster.Heal();
            load.WaitForProgress();
            load.StopAndCheck();
            cluster.RequireEqualStates();
        });
    }

    [Fact]
    public void PausedLeaderIsReplacedAndAnswersNothingOldWhenItComesBack()
    {
        Seeds.Run(nameof(PausedLeaderIsReplacedAndAnswersNothingOldWhenItComesBack), random =>
        {
            using var cluster = Harness.Cluster.Start(3);
            var load = new HistoryLoad(cluster, random).Start();
            load.WaitForProgress();
            var leader = cluster.WaitForLeader();

            // Reads that wait in its socket when it stops are answered when it comes back: with today's values.
            leader.Pause();
            _ = cluster.WaitForLeader(leader);
            _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
            leader.Resume();
            load.WaitForProgress();

            load.StopAndCheck();
            cluster.RequireEqualStates();
        });
    }

    [Fact]
    public void AClientThatHasGivenUpOverwritesNothingWhenItsNodeComesBack()
    {
        using var cluster = Harness.Cluster.Start(3);
        var paused = cluster.WaitForLeader();
        using (var client = Harness.Cluster.Connect(paused))
        {
            // The node has begun to wait for the next command when it has answered the second one.
            Assert.Equal("+OK", client.Text("SET", "key", "first"));
            Assert.Equal("\"first\"", client.Text("GET", "key"));
            paused.Pause();
            client.Send("SET", "key", "old");
            client.Flush();
        }

        Assert.Equal("+OK", Harness.Cluster.Ask(cluster.WaitForLeader(paused), "SET", "key", "new").ToString());
        paused.Resume();

        // A later command of another client at that node is answered when the old one has had its turn.
        Assert.Equal("\"new\"", Harness.Cluster.Ask(paused, "GET", "key").ToString());
    }

    [Fact]
    public void RollingRestartLosesNothingAndHandsLeadershipOver()
    {
        Seeds.Run(nameof(RollingRestartLosesNothingAndHandsLeadershipOver), random =>
        {
            using var cluster = Harness.Cluster.Start(3);
            var load = new HistoryLoad(cluster, random).Start();
            foreach (var node in cluster.Nodes)
            {
                load.WaitForProgress();
                cluster.Require(node.Terminate() == ExitCodes.Success, $"node {node.Index} does not end cleanly");
                _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
                node.Start();
                cluster.WaitUntilReachable(node);
            }

            load.WaitForProgress();
            load.StopAndCheck();
            cluster.RequireEqualStates();
        });
    }
}
