using System.Diagnostics;
using System.Globalization;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>How long clients wait when something happens to the leader or its links.</summary>
/// <remarks>bench/failover.sh checks the limits at the default settings. The other tests stretch the election timeout, so that load causes no election.</remarks>
public sealed class FailoverTests
{
    private const int DefaultElectionMs = 1000;

    private static readonly Fault[] Faults =
    [
        new("kill -9 of the leader", 300, 1, static (_, leader, _) => leader.Kill9()),
        new("RAFT TRANSFER", 100, 1, static (_, leader, _) => Assert.False(Harness.Cluster.Ask(leader, "RAFT", "TRANSFER").IsError)) { LeaderServes = true },
        new("SHUTDOWN of the leader", 100, 1, static (_, leader, _) => Shutdown(leader)),
        new("a follower loses its link to the leader", 3000, 1, static (cluster, leader, follower) => cluster.Links.Partition([leader.Index], [follower.Index]))
        {
            LeaderServes = true,
        },
        new("the leader's port drops all packets", 3000, 2, static (_, leader, _) => leader.Proxy.Door.IsCut = true) { LeaderServes = true, IsFoundByPings = true },
        new("the leader's port resets all connections", 3000, 2, static (cluster, leader, _) => ClosePort(cluster, leader)) { LeaderServes = true, IsSlow = true },
        new("the leader is frozen", 1500, 1, static (_, leader, _) => leader.Pause()) { IsSlow = true },
        new("the leader hears nobody", 3000, 2, static (cluster, leader, _) => cluster.Links.Silence(cluster.Others(leader.Index), [leader.Index])) { IsSlow = true },
        new("nobody hears the leader", 3000, 2, static (cluster, leader, _) => cluster.Links.Silence([leader.Index], cluster.Others(leader.Index))) { IsSlow = true },
        new("a follower does not hear the leader", 3000, 2, static (cluster, leader, follower) => cluster.Links.Silence([leader.Index], [follower.Index]))
        {
            LeaderServes = true,
            IsSlow = true,
        },
        new("the leader does not hear a follower", 3000, 2, static (cluster, leader, follower) => cluster.Links.Silence([follower.Index], [leader.Index]))
        {
            LeaderServes = true,
            IsSlow = true,
        },
    ];

    private static readonly Fault KillWithLease = Faults[0] with { Name = "kill -9 of the leader, with --consistency medium", WaitMaxMs = 1500 };

    [Fact]
    public void ClientsWaitNoLongerThanPromisedAndGetNoError()
    {
        const int Stretch = ClusterOptions.MediumElectionMs / DefaultElectionMs;
        using var cluster = StartStretched();
        foreach (var fault in Faults.Where(static fault => !fault.IsSlow))
        {
            BusyMachine.RequireInTime(() =>
            {
                var cost = Measure(cluster, fault);
                Console.WriteLine($"{fault.Name}: {cost}");
                cluster.Require(cost.Error is null && cost.Elections <= fault.ElectionsMax, $"{fault.Name}: {cost}");

                // On a shared machine it is enough that no election timeout has passed.
                var limitMs = fault.IsFoundByPings ? fault.WaitMaxMs : Stretch * Math.Max(fault.WaitMaxMs, 850);
                return [new(fault.Name, TimeSpan.FromMilliseconds(cost.WaitMs), TimeSpan.FromMilliseconds(limitMs))];
            });
        }
    }

    [Fact]
    public void TheLeaseOfAKilledLeaderIsWaitedOut()
    {
        const int LeaseMs = ClusterOptions.MediumElectionMs * 8 / 10;
        using var cluster = StartStretched(ClusterOptions.ConsistencyFlag, "medium");
        var leader = cluster.WaitForLeader();

        // A majority hears the leader after the clock has started. So load can only lengthen the measured time.
        var clock = Stopwatch.StartNew();
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "SET", "k", "old").ToString());
        Assert.Equal("old", Harness.Cluster.Ask(leader, "GET", "k").Text);
        leader.Kill9();
        Assert.Equal("+OK", Harness.Cluster.Ask(cluster.SomeFollower(leader), "SET", "k", "new").ToString());
        cluster.Require(clock.ElapsedMilliseconds >= LeaseMs, $"writes went on after {clock.ElapsedMilliseconds} ms");
    }

    [Fact(Explicit = true)]
    public void PrintsTheTimesOfAllFaults()
    {
        var rounds = int.Parse(Environment.GetEnvironmentVariable("KVNODE_ROUNDS") ?? "10", CultureInfo.InvariantCulture);
        Console.WriteLine($"| fault | median, ms | worst of {rounds}, ms | most elections | errors |");
        Console.WriteLine("| --- | ---: | ---: | ---: | ---: |");
        var missed = new List<string>();
        foreach (var fault in (Fault[])[.. Faults, KillWithLease])
        {
            using var cluster = fault == KillWithLease ? Start(ClusterOptions.ConsistencyFlag, "medium") : Start();
            var costs = Enumerable.Range(0, rounds).Select(_ => Measure(cluster, fault)).OrderBy(static cost => cost.WaitMs).ToArray();
            Console.WriteLine($"| {fault.Name} | {costs[rounds / 2].WaitMs} | {costs[^1].WaitMs} | {costs.Max(static cost => cost.Elections)} "
                + $"| {costs.Count(static cost => cost.Error is not null)} |");
            missed.AddRange(costs.Where(cost => !fault.Allows(cost)).Select(cost => $"{fault.Name}: {cost}"));
        }

        Assert.True(missed.Count == 0, string.Join('\n', missed));
    }

    private static Harness.Cluster Start(params string[] flags) => Harness.Cluster.Start(3, new ClusterOptions { Arguments = flags });

    private static Harness.Cluster StartStretched(params string[] flags) =>
        Harness.Cluster.Start(3, new ClusterOptions { Arguments = flags }.WithElectionTimeout(ClusterOptions.MediumElectionMs));

    private static Cost Measure(Harness.Cluster cluster, Fault fault)
    {
        foreach (var node in cluster.Nodes)
        {
            cluster.WaitUntil(() => node.Proxy.Callers == 2, $"node {node.Index} is not called by both others");
        }

        _ = cluster.WaitUntilLevel();
        var leader = cluster.WaitForLeader();
        var follower = cluster.SomeFollower(leader);
        var term = leader.TryInfo()!.Term;
        Cost cost;
        using (var clients = new Stopwatches(cluster.Nodes.Where(node => node != leader || fault.LeaderServes)))
        {
            clients.WaitForAnswers();
            fault.Do(cluster, leader, follower);
            clients.WaitForAnswers();
            cost = new Cost((int)clients.LongestWait.TotalMilliseconds, (int)(follower.TryInfo()!.Term - term), clients.Error);
        }

        cluster.Heal();
        return cost;
    }

    private static void ClosePort(Harness.Cluster cluster, ClusterNode leader)
    {
        leader.Proxy.Refuse();
        _ = cluster.WaitForLeader(leader);
    }

    private static void Shutdown(ClusterNode node)
    {
        using var client = Harness.Cluster.Connect(node);
        client.Send("SHUTDOWN");
        client.Flush();
        Assert.Equal(ExitCodes.Success, node.WaitForExit());
    }

    private sealed record Cost(int WaitMs, int Elections, string? Error);

    /// <param name="Do">Gets the leader and a follower.</param>
    private sealed record Fault(string Name, int WaitMaxMs, int ElectionsMax, Action<Harness.Cluster, ClusterNode, ClusterNode> Do)
    {
        /// <summary>The promise holds for the clients of the node that led, too.</summary>
        public bool LeaderServes { get; init; }

        /// <summary>Continuous integration leaves it to the simulation, or to the tests of the transport.</summary>
        public bool IsSlow { get; init; }

        /// <summary>The wait does not depend on the election timeout.</summary>
        public bool IsFoundByPings { get; init; }

        public bool Allows(Cost cost) => cost.Error is null && cost.WaitMs <= WaitMaxMs && cost.Elections <= ElectionsMax;
    }
}
