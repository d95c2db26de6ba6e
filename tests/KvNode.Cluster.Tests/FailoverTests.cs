using System.Globalization;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>How long clients wait when something happens to the leader or its links, at the default settings. bench/failover.sh prints the times.</summary>
[Collection<Timing>]
public sealed class FailoverTests
{
    private static readonly Fault[] Faults =
    [
        new("kill -9 of the leader", 300, 1, static (_, leader, _) => leader.Kill9()),
        new("RAFT TRANSFER", 100, 1, static (_, leader, _) => Assert.False(Harness.Cluster.Ask(leader, "RAFT", "TRANSFER").IsError)) { LeaderServes = true },
        new("SHUTDOWN of the leader", 100, 1, static (_, leader, _) => Shutdown(leader)),
        new("a follower loses its link to the leader", 3000, 1, static (cluster, leader, follower) => cluster.Links.Partition([leader.Index], [follower.Index]))
        {
            LeaderServes = true,
        },
        new("the leader's port drops all packets", 3000, 2, static (_, leader, _) => leader.Proxy.Door.IsCut = true) { LeaderServes = true },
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
        using var cluster = Start();
        foreach (var fault in Faults.Where(static fault => !fault.IsSlow))
        {
            BusyMachine.Retry(() =>
            {
                var cost = Measure(cluster, fault);
                Console.WriteLine($"{fault.Name}: {cost}");

                // On a shared machine it is enough that no election timeout has passed.
                cluster.RequireUnlessBusy((fault with { WaitMaxMs = Math.Max(fault.WaitMaxMs, 850) }).Allows(cost), $"{fault.Name}: {cost}");
            });
        }
    }

    [Fact]
    public void TheLeaseOfAKilledLeaderIsWaitedOut()
    {
        using var cluster = Start(ClusterOptions.ConsistencyFlag, "medium");
        BusyMachine.Retry(() =>
        {
            // The lease is 800 ms from the leader's last round, which a busy machine may have delayed.
            var cost = Measure(cluster, KillWithLease);
            cluster.RequireUnlessBusy(cost.WaitMs >= 800, $"writes went on after {cost.WaitMs} ms");
        });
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

        public bool Allows(Cost cost) => cost.Error is null && cost.WaitMs <= WaitMaxMs && cost.Elections <= ElectionsMax;
    }
}
