using System.Globalization;
using KvNode.Shards.Moves.Core;

namespace KvNode.Simulation.Shards;

public sealed class ShardSimulationTests
{
    private const ulong SeedsForBug = 200;

    /// <summary>Override for a longer run: how many seeds.</summary>
    private const string SeedsVariable = "KVNODE_SHARD_SEEDS";

    [Fact]
    public void ThreeShardsNeverServeOneSlotTwiceAndLoseNoWrite()
    {
        var seeds = Environment.GetEnvironmentVariable(SeedsVariable) is { } given ? ulong.Parse(given, CultureInfo.InvariantCulture) : 100;
        var counts = new ShardCounts();
        var failure = FirstFailure(seeds, shards: 3, counts);
        Console.WriteLine($"{seeds} seeds: {counts}");
        Assert.True(failure is null, failure);

        // The seeds test only the cases that occur in them.
        Assert.All((int[])[counts.Moved, counts.Cancelled, counts.Unsealed, counts.OwnDrops], count => Assert.True(count >= (int)(seeds / 20), counts.ToString()));
        Assert.True(counts.Undecided < (int)seeds / 10, counts.ToString());
    }

    [Fact]
    public void FiftyShardsHoldTheSameInvariants()
    {
        var counts = new ShardCounts();
        var failure = FirstFailure(seeds: 1, shards: 50, counts);
        Console.WriteLine(counts);
        Assert.True(failure is null, failure);
        Assert.True(counts is { Moved: >= 25, Undecided: 0 }, counts.ToString());
    }

    [Fact]
    public void ASeedGivesTheSameRunTwice()
    {
        var (first, second) = (new ShardCounts(), new ShardCounts());
        _ = (FirstFailure(seeds: 3, shards: 3, first), FirstFailure(seeds: 3, shards: 3, second));
        Assert.Equal(first.ToString(), second.ToString());
    }

    [Theory]
    [InlineData(nameof(MoveBug.UnsealsAfterTimeout), "two owners")]
    [InlineData(nameof(MoveBug.TakesWithoutLastPiece), "linearizability")]
    [InlineData(nameof(MoveBug.RepeatedOpenReopens), null)]
    [InlineData(nameof(MoveBug.ChecksAtGateOnly), "linearizability")]
    [InlineData(nameof(MoveBug.KeepsItsRevision), "fencing token")]
    public void APlantedBugIsFound(string bug, string? check)
    {
        PlantedInMoves.Bug = Enum.Parse<MoveBug>(bug);
        try
        {
            var failure = FirstFailure(SeedsForBug, shards: 3, new ShardCounts(), check);
            Console.WriteLine($"{bug}: {failure?.Split('\n')[0]}");
            Assert.NotNull(failure);
        }
        finally
        {
            PlantedInMoves.Bug = MoveBug.None;
        }
    }

    /// <param name="check">Only failures of this check count; null: all.</param>
    private static string? FirstFailure(ulong seeds, int shards, ShardCounts counts, string? check = null)
    {
        for (var seed = 1UL; seed <= seeds; seed++)
        {
            if (ShardWorld.Run(seed, shards, counts) is { } violation && (check ?? violation.Check) == violation.Check)
            {
                return $"seed {seed}: {violation.Check}: {violation.Message}";
            }
        }

        return null;
    }
}
