using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>All nodes stand still together, as on a host that is suspended or overloaded.</summary>
public sealed class StallTests
{
    /// <summary>The tests that keep the leader which they first found rely on this.</summary>
    [Fact]
    public void AStallOfAllNodesCausesNoElection() => Seeds.Run(nameof(AStallOfAllNodesCausesNoElection), random =>
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions().WithElectionTimeout(ClusterOptions.MediumElectionMs));
        var load = new HistoryLoad(cluster, random, new LoadOptions { Timeout = TimeSpan.FromMinutes(1) }).Start();
        load.WaitForProgress();
        var term = cluster.WaitForLeader().TryInfo()!.Term;
        cluster.Nodes.ToList().ForEach(static node => node.Pause());
        Thread.Sleep(ClusterOptions.MediumElectionMs * 3 / 2);
        cluster.Heal();
        load.WaitForProgress();
        load.StopAndCheck();
        cluster.Require(cluster.WaitForLeader().TryInfo()!.Term == term, $"an election after term {term}");
        cluster.Require(load.Unknown == 0, $"{load.Unknown} operations have no answer");
    });

    [Fact]
    public void AProcessRunsOnlyWhenBothItsPauseAndTheStallHaveEnded()
    {
        using var process = new ChildProcess(new ChildStart { Program = "sleep", Arguments = ["600"] });
        process.SetStalled(isStalled: true);
        Assert.True(SpinWait.SpinUntil(() => process.IsStopped, TimeSpan.FromMinutes(1)));
        process.Signal(Posix.SignalStop);
        process.SetStalled(isStalled: false);
        Assert.True(process.IsStopped);

        process.SetStalled(isStalled: true);
        process.Signal(Posix.SignalContinue);
        Assert.True(process.IsStopped);
        process.SetStalled(isStalled: false);
        Assert.False(process.IsStopped);
    }
}
