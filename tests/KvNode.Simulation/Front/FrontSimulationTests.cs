using System.Globalization;
using KvNode.Server;

namespace KvNode.Simulation.Front;

public sealed class FrontSimulationTests
{
    private const ulong SeedsForBug = 3_000;

    /// <summary>Override for a longer run: how many seeds.</summary>
    private const string SeedsVariable = "KVNODE_FRONT_SEEDS";

    [Fact]
    public void EachReadShowsOneMomentAndEachWriteRunsOnceAndInOrder()
    {
        var seeds = Environment.GetEnvironmentVariable(SeedsVariable) is { } given ? ulong.Parse(given, CultureInfo.InvariantCulture) : 1_000;
        var counts = new FrontCounts();
        var failure = FirstFailure(seeds, counts);
        Console.WriteLine($"{seeds} seeds: {counts}");
        Assert.True(failure is null, failure);

        // The seeds test only the cases that occur in them.
        int[] cases = [counts.Reads, counts.Writes, counts.Unknown, counts.Refused, counts.RepeatedReads, counts.PagesBeforeChange, counts.Moves];
        Assert.All(cases, count => Assert.True(count >= (int)(seeds / 10), counts.ToString()));
    }

    [Fact]
    public void ASeedGivesTheSameRunTwice()
    {
        var (first, second) = (new FrontCounts(), new FrontCounts());
        _ = (FirstFailure(seeds: 10, first), FirstFailure(seeds: 10, second));
        Assert.Equal(first, second);
    }

    [Theory]
    [InlineData(nameof(FrontBug.OneRound), "one moment")]
    [InlineData(nameof(FrontBug.EqualValuesSuffice), "one moment")]
    [InlineData(nameof(FrontBug.RoundTwoIgnoresSlots), "one moment")]
    [InlineData(nameof(FrontBug.RoundTwoWithoutBarrier), "one moment")]
    [InlineData(nameof(FrontBug.RoundTwoDoesNotWait), "one moment")]
    [InlineData(nameof(FrontBug.IgnoresCoverage), "one moment")]
    [InlineData(nameof(FrontBug.AlwaysRepeats), "order")]
    [InlineData(nameof(FrontBug.RepeatsLostWrites), "at most once")]
    [InlineData(nameof(FrontBug.NoWaitAtShardChange), "order")]
    public void APlantedBugIsFound(string bug, string check)
    {
        PlantedInFront.Bug = Enum.Parse<FrontBug>(bug);
        try
        {
            var failure = FirstFailure(SeedsForBug, new FrontCounts(), check);
            Console.WriteLine($"{bug}: {failure?.Split('\n')[0]}");
            Assert.NotNull(failure);
        }
        finally
        {
            PlantedInFront.Bug = FrontBug.None;
        }
    }

    /// <param name="check">Only failures of this check count; null: all.</param>
    private static string? FirstFailure(ulong seeds, FrontCounts counts, string? check = null)
    {
        for (var seed = 1UL; seed <= seeds; seed++)
        {
            if (FrontWorld.Run(seed, counts) is { } violation && (check ?? violation.Check) == violation.Check)
            {
                return $"seed {seed}: {violation.Check}: {violation.Message}";
            }
        }

        return null;
    }
}
