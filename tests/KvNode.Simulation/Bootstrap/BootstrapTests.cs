using System.Globalization;
using KvNode.Raft;

namespace KvNode.Simulation.Bootstrap;

public sealed class BootstrapTests
{
    /// <summary>Override for a longer run: how many seeds.</summary>
    private const string SeedsVariable = "KVNODE_BOOTSTRAP_SEEDS";

    private const ulong SeedsForBug = 20_000;

    /// <summary>Each bug, and the check that must find it.</summary>
    internal static Dictionary<Bug, string> Bugs { get; } = new()
    {
        [Bug.BootstrapsWithMajority] = "first voters",
        [Bug.IgnoresOtherLists] = "first voters",
        [Bug.BeginsBeforeAllHaveStored] = "two clusters",
        [Bug.KeepsDeadFirstEntry] = "stuck",
    };

    [Fact]
    public void AListNeverGivesTwoClustersAndEndsAsOne()
    {
        var seeds = Environment.GetEnvironmentVariable(SeedsVariable) is { } given ? int.Parse(given, CultureInfo.InvariantCulture) : 3000;
        var (forgotten, replaced, lost) = (0, 0, 0);
        for (var seed = 1; seed <= seeds; seed++)
        {
            try
            {
                var world = BootstrapWorld.Run((ulong)seed);
                (forgotten, replaced, lost) = (forgotten + world.Forgotten, replaced + world.Replaced, lost + (world.IsMajorityLost ? 1 : 0));
            }
            catch (ViolationException violation)
            {
                Assert.Fail($"seed {seed}: {violation.Check}: {violation.Message}");
            }
        }

        // The seeds test only the cases that occur in them.
        var counts = $"{seeds} seeds: {forgotten} nodes began again, {replaced} were replaced, {lost} clusters lost their majority";
        Console.WriteLine(counts);
        Assert.True(forgotten > seeds / 50 && replaced > seeds / 50 && lost < seeds / 4, counts);
    }

    [Fact]
    public void EachPlantedBugIsFound() => Assert.All(Bugs, static planted =>
    {
        Planted.Bug = planted.Key;
        try
        {
            for (var seed = 1UL; !Finds(seed, planted.Value); seed++)
            {
                Assert.True(seed < SeedsForBug, $"{planted.Key} is not found");
            }
        }
        finally
        {
            Planted.Bug = Bug.None;
        }
    });

    private static bool Finds(ulong seed, string check)
    {
        try
        {
            _ = BootstrapWorld.Run(seed);
            return false;
        }
        catch (ViolationException violation)
        {
            return violation.Check == check;
        }
    }
}
