using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Syncs that take longer than an election timeout. tests/soak.sh adds syncs of five timeouts.</summary>
public sealed class SlowDiskTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    private static readonly (int ElectionMs, int SyncMs) JustTooSlow = (ClusterOptions.MediumElectionMs, ClusterOptions.MediumElectionMs + 400);
    private static readonly (int ElectionMs, int SyncMs)[] Cases = Soak.IsOn ? [JustTooSlow, (1000, 5000)] : [JustTooSlow];

    /// <summary>No voter has a faster disk, so the leader stays and writes take as long as the disks do. When the leader dies, the
    /// others elect one all the same.</summary>
    [Fact]
    public void WhereAllDisksAreSlowWritesSucceedAndTheLeaderStays()
    {
        var (atLeader, atOthers) = Soak.IsOn ? (6, 2) : (2, 1);
        foreach (var (electionMs, milliseconds) in Cases)
        {
            using var cluster = Start(electionMs);
            _ = cluster.WaitUntilLevel();
            var leader = cluster.WaitForLeader();
            var term = leader.TryInfo()!.Term;
            SetAll(cluster, $"fsync=delay:{milliseconds}");
            Write(cluster, leader, "first", atLeader);
            Write(cluster, cluster.SomeFollower(leader), "second", atOthers);
            cluster.Require(
                leader.TryInfo() is { IsLeader: true } info && info.Term == term, $"an election with {milliseconds} ms a sync");

            leader.Kill9();
            var next = cluster.WaitForLeader(Patience, leader);
            Write(cluster, next, "third", atOthers);
            SetAll(cluster, "");
            leader.Start();
            cluster.RequireEqualStates();
            Assert.Equal($":{atLeader + (2 * atOthers)}", Harness.Cluster.Ask(next, "DBSIZE").ToString());
        }
    }

    [Fact]
    public void WhereOnlyTheLeadersDiskIsSlowAFasterVoterTakesOver()
    {
        foreach (var (electionMs, milliseconds) in Cases)
        {
            using var cluster = Start(electionMs);
            var slow = cluster.WaitForLeader();
            slow.Faults.Set($"fsync=delay:{milliseconds}");
            cluster.WaitUntil(
                () =>
                {
                    Write(cluster, slow, "slow", 1);
                    return slow.TryInfo() is { IsLeader: false };
                },
                "the leader with the slow disk stays");
            var fast = cluster.WaitForLeader(slow);
            var term = fast.TryInfo()!.Term;
            Write(cluster, fast, "fast", 50);
            _ = slow.Process.LogWith("this node's disk is much slower");
            cluster.Require(fast.TryInfo() is { IsLeader: true } info && info.Term == term, "the faster voter does not stay leader");
        }
    }

    private static Harness.Cluster Start(int electionMs) => Harness.Cluster.Start(3, new ClusterOptions
    {
        WithFaults = true,
        Arguments = [.. ClusterOptions.Small, ClusterOptions.ElectionTimeoutFlag, $"{electionMs}", ClusterOptions.LeaderWaitFlag, "120000"],
    });

    private static void SetAll(Harness.Cluster cluster, string faults)
    {
        foreach (var node in cluster.Nodes)
        {
            node.Faults.Set(faults);
        }

        // The injector reads its control file every 20 ms. Until then, one disk may be faster than another.
        Thread.Sleep(40);
    }

    private static void Write(Harness.Cluster cluster, ClusterNode node, string name, int count)
    {
        using var client = Harness.Cluster.Connect(node, Patience);
        for (var i = 0; i < count; i++)
        {
            var reply = client.Text("SET", $"{name}{i}", "v");
            cluster.Require(reply == "+OK", $"SET {name}{i} answers {reply}");
        }
    }
}
