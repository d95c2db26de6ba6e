using KvNode.Raft;

namespace KvNode.Simulation;

/// <summary>How long each kind of failover takes, in simulated time.</summary>
public sealed class DrillTests
{
    private static readonly int Seeds =
        int.TryParse(Environment.GetEnvironmentVariable("KVNODE_DRILL_SEEDS"), out var given) ? given : 10;

    /// <summary>Bugs about time, and the drill that finds each. Storms find those of leases too, but need a thousand seeds.</summary>
    internal static Dictionary<Bug, string> Bugs { get; } = new()
    {
        [Bug.GoneEndsLease] = "a firewall refuses for a leader with a lease",
        [Bug.WaivesTheLeadersLease] = "the leader is killed, and one member has leases",
        [Bug.WaitsForTheGone] = "the leader is killed",
        [Bug.AllCampaignAtOnce] = "the leader is killed",
        [Bug.YieldsForEver] = "a follower hears nobody, and the leader is killed",
        [Bug.DeafLeaderStays] = "the leader hears nobody",
        [Bug.NeverAsksForReach] = "a follower loses its link to the leader",
        [Bug.LeadsBehindClosedPort] = "the leader's port is closed",
        [Bug.HandsOverToEquals] = "no member reaches all",
    };

    [Fact]
    public void EachFaultCostsNoMoreThanItsBound()
    {
        var failures = new List<string>();
        foreach (var drill in Drill.All)
        {
            var outcomes = Enumerable.Range(1, Seeds).AsParallel().Select(seed => Simulation.Run((ulong)seed, drill)).ToList();
            Console.WriteLine($"{outcomes.Max(static outcome => outcome.Counts.LongestWaitMs),5} ms: {drill.Name}");
            failures.AddRange(outcomes.Where(static outcome => !outcome.IsOk).Take(3)
                .Select(outcome => $"{drill.Name}, seed {outcome.Seed}: {outcome.Check}: {outcome.Message}"));
        }

        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }

    [Fact]
    public void EveryPlantedDelayIsFound()
    {
        foreach (var (bug, name) in Bugs)
        {
            var drill = Drill.All.Single(drill => drill.Name == name);
            Planted.Bug = bug;
            try
            {
                var found = Enumerable.Range(1, 200).Select(seed => Simulation.Run((ulong)seed, drill)).FirstOrDefault(static outcome => !outcome.IsOk);
                Assert.True(found is not null, $"{bug} is not found");
                Console.WriteLine($"{bug,-26} seed {found.Seed}: {found.Check}: {found.Message}");
            }
            finally
            {
                Planted.Bug = Bug.None;
            }
        }
    }
}
