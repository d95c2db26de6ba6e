using System.Diagnostics;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Keys expire by the clock of the log: at all nodes alike, and whatever one node's clock says.</summary>
public sealed class ExpiryTests
{
    private const int Seconds = 5000;

    [Fact]
    public void AWrongClockExpiresNothing()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { WithFaults = true });
        Assert.Equal("+OK", Set(cluster.Nodes[0], "session"));
        foreach (var jump in (string[])["clock=+864000", "clock=-864000"])
        {
            foreach (var node in cluster.Nodes)
            {
                node.Faults.Set(jump);
                Assert.Equal("+OK", Set(node, $"through{node.Index}"));
                foreach (var other in cluster.Nodes)
                {
                    RequireAlive(other, "session", $"node {node.Index} has {jump}");
                    RequireAlive(other, $"through{node.Index}", $"it was written through node {node.Index} with {jump}");
                }

                node.Faults.Set("");
            }
        }

        cluster.RequireEqualStates();
    }

    [Fact]
    public void AnExpiredKeyIsGoneAtEveryNodeThoughNobodyWrites()
    {
        using var cluster = Harness.Cluster.Start(3);
        foreach (var node in cluster.Nodes)
        {
            // A follower knows the cluster's time only as well as its messages are quick.
            BusyMachine.Retry(() =>
            {
                Assert.Equal("+OK", Harness.Cluster.Ask(node, "SET", "k", "v", "PX", "700").ToString());
                Thread.Sleep(750);
                foreach (var other in cluster.Nodes)
                {
                    BusyMachine.Require(Harness.Cluster.Ask(other, "GET", "k").ToString() == "nil", $"{other} still has the key");
                }
            });
        }
    }

    /// <summary>Without an alarm the leader's clock entry would come once a second. Each key waits for the event of the one before, so
    /// that each would wait for another entry.</summary>
    [Fact]
    public void SubscribersHearOfExpiredKeysAtOnceThoughNobodyWrites()
    {
        const int Keys = 10;
        using var cluster = Harness.Cluster.Start(3);
        var leader = cluster.WaitForLeader();
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "CONFIG", "SET", "notify-keyspace-events", "Ex").ToString());
        using var subscriber = Harness.Cluster.Connect(cluster.SomeFollower(leader));
        _ = subscriber.Call("SUBSCRIBE", "__keyevent@0__:expired");
        var clock = Stopwatch.StartNew();
        for (var i = 0; i < Keys; i++)
        {
            Assert.Equal("+OK", Harness.Cluster.Ask(leader, "SET", $"k{i}", "v", "PX", "20").ToString());
            Assert.Equal($"k{i}", subscriber.Read()[2].Text);
        }

        Assert.True(clock.Elapsed < TimeSpan.FromSeconds(Keys - 1), $"{Keys} keys took {clock.Elapsed}");
    }

    private static string Set(ClusterNode node, string key) =>
        Harness.Cluster.Ask(node, "SET", key, "v", "EX", $"{Seconds}").ToString();

    private static void RequireAlive(ClusterNode node, string key, string reason)
    {
        var left = Harness.Cluster.Ask(node, "TTL", key).Integer;
        Assert.True(left is > Seconds - 1000 and <= Seconds, $"{key} has {left} s left at node {node.Index}: {reason}");
    }
}
