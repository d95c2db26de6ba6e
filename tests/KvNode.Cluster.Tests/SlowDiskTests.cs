using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Syncs that take longer than an election timeout. Five seconds each only in tests/soak.sh.</summary>
public sealed class SlowDiskTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    /// <summary>No voter has a faster disk, so the leader stays and writes take as long as the disks do. When the leader dies, the
    /// others elect one all the same.</summary>
    [Fact]
    public void WhereAllDisksAreSlowWritesSucceedAndTheLeaderStays() => BusyMachine.Retry(() =>
    {
        foreach (var milliseconds in Soak.IsOn ? (int[])[1200, 5000] : [1200])
        {
            using var cluster = Harness.Cluster.Start(
                3, new ClusterOptions { WithFaults = true, Arguments = [.. ClusterOptions.Small, ClusterOptions.LeaderWaitFlag, "120000"] });
            var leader = cluster.WaitForLeader();
            var term = leader.TryInfo()!.Term;
            SetAll(cluster, $"fsync=delay:{milliseconds}");
            Write(cluster, leader, "first", 6);
            Write(cluster, cluster.SomeFollower(leader), "second", 2);
            cluster.RequireUnlessBusy(
                leader.TryInfo() is { IsLeader: true } info && info.Term == term, $"an election with {milliseconds} ms a sync");

            leader.Kill9();
            var next = cluster.WaitForLeader(Patience, leader);
            Write(cluster, next, "third", 2);
            SetAll(cluster, "");
            leader.Start();
            cluster.RequireEqualStates();
            Assert.Equal(":10", Harness.Cluster.Ask(next, "DBSIZE").ToString());
        }
    });

    [Fact]
    public void WhereOnlyTheLeadersDiskIsSlowAFasterVoterTakesOver() => BusyMachine.Retry(() =>
    {
        foreach (var milliseconds in Soak.IsOn ? (int[])[1500, 5000] : [1500])
        {
            using var cluster = Harness.Cluster.Start(3, new ClusterOptions { WithFaults = true });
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
            var saysWhy = SpinWait.SpinUntil(() => slow.AllLog().Contains("this node's disk is much slower", StringComparison.Ordinal), TimeSpan.FromSeconds(10));
            cluster.RequireUnlessBusy(saysWhy, "the old leader does not log why it left");
            cluster.RequireUnlessBusy(fast.TryInfo() is { IsLeader: true } info && info.Term == term, "the faster voter does not stay leader");
        }
    });

    private static void SetAll(Harness.Cluster cluster, string faults)
    {
        foreach (var node in cluster.Nodes)
        {
            node.Faults.Set(faults);
        }
    }

    private static void Write(Harness.Cluster cluster, ClusterNode node, string name, int count)
    {
        using var client = Harness.Cluster.Connect(node, Patience);
        for (var i = 0; i < count; i++)
        {
            var reply = client.Text("SET", $"{name}{i}", "v");
            cluster.RequireUnlessBusy(reply == "+OK", $"SET {name}{i} answers {reply}");
        }
    }
}
