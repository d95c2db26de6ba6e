using System.Diagnostics;
using KvNode.Raft;

namespace KvNode.Simulation;

public sealed class SimulationTests
{
    private const int SeedsForBug = 10_000;

    /// <summary>Override for a longer run: how many seeds.</summary>
    private const string SeedsVariable = "KVNODE_SIMULATION_SEEDS";

    [Fact]
    public void ManySeedsHoldAllInvariants()
    {
        var seeds = Environment.GetEnvironmentVariable(SeedsVariable) is { } given
            ? ulong.Parse(given, System.Globalization.CultureInfo.InvariantCulture)
            : 500;
        var clock = Stopwatch.StartNew();
        var proposal = SeedRange.Run(1, seeds, SimulationConsole.StepsDefault, failuresMax: 5);
        var seconds = clock.Elapsed.TotalSeconds;
        Console.WriteLine($"{proposal.Ran} seeds, {proposal.Steps} steps in {seconds:F1} s, {proposal.Steps / seconds:F0} steps/s: {proposal.Counts}");
        Assert.True(
            proposal.Failures.Count == 0,
            string.Join('\n', proposal.Failures.ConvertAll(static failure => $"--seed {failure.Seed}: step {failure.Steps}: {failure.Check}: {failure.Message}")));
        // What never happened was not tested.
        var counts = proposal.Counts;
        Assert.All(
            (int[])[counts.Leaders, counts.Crashes, counts.Snapshots, counts.Changes, counts.Transfers, counts.Wipes, counts.Partitions,
                counts.Acknowledged, counts.Unknown, counts.Denied, counts.LocalReads, counts.FollowerCommits],
            count => Assert.True(count >= (int)(seeds / 20), proposal.Counts.ToString()));
        Assert.True(counts.Undecided < (int)seeds / 10, proposal.Counts.ToString());
    }

    [Fact]
    public void ASeedGivesTheSameRunTwice()
    {
        for (var seed = 1UL; seed <= 30; seed++)
        {
            var first = Simulation.Run(seed, 5000);
            var second = Simulation.Run(seed, 5000);
            Assert.Equal(first.Digest, second.Digest);
            Assert.Equal(first.Steps, second.Steps);
            Assert.NotEqual(first.Digest, Simulation.Run(seed + 1000, 5000).Digest);
        }
    }

    [Fact]
    public void EveryPlantedBugIsFound()
    {
        var known = KnownSeeds.Read();
        var found = new Dictionary<Bug, ulong>();
        var blind = new List<Bug>();
        foreach (var bug in Enum.GetValues<Bug>())
        {
            if (bug is Bug.None or Bug.AnswersLearners || WorkerTests.Bugs.Contains(bug) || DrillTests.Bugs.ContainsKey(bug)
                || Bootstrap.BootstrapTests.Bugs.ContainsKey(bug) || Copies.CopyTests.Bugs.Contains(bug) || Copies.RollbackTests.Bugs.Contains(bug))
            {
                continue;
            }

            var first = known.GetValueOrDefault(bug, 1UL);
            if (Find(bug, first) is not { } failure)
            {
                blind.Add(bug);
                Console.WriteLine($"{bug,-26} not found in {SeedsForBug} seeds");
                continue;
            }

            found[bug] = failure.Seed;
            Console.WriteLine($"{bug,-26} {failure.Seed - first + 1,4} seeds, seed {failure.Seed}, step {failure.Steps}: {failure.Check}: {Short(failure.Message)}");
        }

        Assert.Empty(blind);
        KnownSeeds.Update(known, found);
    }

    [Fact]
    public void AFailureIsMadeSmaller()
    {
        Planted.Bug = Bug.ReadsWithoutRound;
        try
        {
            var proposal = SeedRange.Run(1, SeedsForBug, 5000, failuresMax: 1);
            var failure = proposal.Failures[0];
            var (faults, steps) = Shrinker.Shrink(failure, 5000);
            var small = Simulation.Run(failure.Seed, steps, faults);
            Assert.Equal(failure.Check, small.Check);
            Assert.True(steps < 5000);
            Assert.NotEqual(Faults.All, faults);
        }
        finally
        {
            Planted.Bug = Bug.None;
        }
    }

    /// <summary>The first failing run with this bug, from this seed on; null if there is none.</summary>
    private static Outcome? Find(Bug bug, ulong first)
    {
        Planted.Bug = bug;
        try
        {
            var outcome = Simulation.Run(first, SimulationConsole.StepsDefault);
            if (!outcome.IsOk)
            {
                return outcome;
            }

            return SeedRange.Run(first + 1, first + SeedsForBug - 1, SimulationConsole.StepsDefault, failuresMax: 1).Failures.FirstOrDefault();
        }
        finally
        {
            Planted.Bug = Bug.None;
        }
    }

    private static string Short(string message) => message.Length <= 100 ? message : message[..100];
}
