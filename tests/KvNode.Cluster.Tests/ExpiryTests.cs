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
        var (life, lagMax) = (TimeSpan.FromMilliseconds(200), TimeSpan.FromMilliseconds(50));
        using var cluster = Harness.Cluster.Start(3);
        foreach (var node in cluster.Nodes)
        {
            // A follower knows the cluster's time only as well as its messages are quick. The reply of GET must always agree with that time.
            BusyMachine.RequireInTime(() =>
            {
                var expiresAtMs = SetExpiring(node, life);
                var clock = Stopwatch.StartNew();
                Thread.Sleep(life + lagMax);
                return [.. cluster.Nodes.Select(other => new MeasuredTime($"the lag of node {other.Index}'s clock", LastSeenAt(other) - life, lagMax))];

                TimeSpan LastSeenAt(ClusterNode other)
                {
                    var seenAt = TimeSpan.Zero;
                    for (var askedAt = clock.Elapsed; HasKey(other, expiresAtMs); askedAt = clock.Elapsed)
                    {
                        seenAt = askedAt;
                        cluster.Require(seenAt < TimeSpan.FromMinutes(1), $"the clock of {other} stands still");
                    }

                    return seenAt;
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

    /// <summary>A node finds expired keys only after the flush that follows the CONFIG SET. The leader has by then stopped to move the clock.</summary>
    [Fact]
    public void AFollowerWithASlowFlushTellsOfTheFirstExpiredKey()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { WithFaults = true, Environment = new Dictionary<string, string> { ["KVFAULT_THREAD"] = "kv-flush" } });
        var leader = cluster.WaitForLeader();
        var follower = cluster.SomeFollower(leader);
        follower.Faults.Set("fsync=delay:1500");
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "CONFIG", "SET", "notify-keyspace-events", "Ex").ToString());
        using var subscriber = Harness.Cluster.Connect(follower);
        _ = subscriber.Call("SUBSCRIBE", "__keyevent@0__:expired");
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "SET", "k", "v", "PX", "20").ToString());
        Assert.Equal("k", subscriber.Read()[2].Text);
    }

    /// <returns>The cluster's time at which the key expires, in milliseconds.</returns>
    private static long SetExpiring(ClusterNode node, TimeSpan life)
    {
        using var client = Harness.Cluster.Connect(node);
        _ = client.Call("MULTI");
        _ = client.Call("SET", "k", "v", "PX", $"{life.TotalMilliseconds}");
        _ = client.Call("PEXPIRETIME", "k");
        var replies = client.Call("EXEC");
        Assert.Equal("+OK", replies[0].ToString());
        return replies[1].Integer;
    }

    /// <summary>Fails if the node has the key although its own time is past the expiry.</summary>
    private static bool HasKey(ClusterNode node, long expiresAtMs)
    {
        using var client = Harness.Cluster.Connect(node);
        client.Send("TIME");
        client.Send("GET", "k");
        client.Flush();
        var time = client.Read();
        var nowMs = (long.Parse(time[0].Text) * 1000) + (long.Parse(time[1].Text) / 1000);
        var hasKey = client.Read().ToString() != "nil";
        Assert.False(hasKey && nowMs > expiresAtMs, $"{node} still has the key {nowMs - expiresAtMs} ms after its expiry");
        return hasKey;
    }

    private static string Set(ClusterNode node, string key) =>
        Harness.Cluster.Ask(node, "SET", key, "v", "EX", $"{Seconds}").ToString();

    private static void RequireAlive(ClusterNode node, string key, string reason)
    {
        var left = Harness.Cluster.Ask(node, "TTL", key).Integer;
        Assert.True(left is > Seconds - 1000 and <= Seconds, $"{key} has {left} s left at node {node.Index}: {reason}");
    }
}
