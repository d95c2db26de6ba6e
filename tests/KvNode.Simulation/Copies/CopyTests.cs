using System.Globalization;
using KvNode.Raft;

namespace KvNode.Simulation.Copies;

public sealed class CopyTests
{
    /// <summary>Override for a longer run: how many seeds.</summary>
    private const string SeedsVariable = "KVNODE_COPY_SEEDS";

    private const ulong SeedsForBug = 100_000;

    internal static Bug[] Bugs { get; } =
        [Bug.NewerStartWins, Bug.AdmitsOldCopies, Bug.CopyCountsItself, Bug.CopyVotesFreely, Bug.CopiesVouchForCopies, Bug.TrustsCopies, Bug.TrustsAdvertisedAddress];

    [Fact]
    public void CopiesAndMovesLeaveOneHistoryAndEachMemberOnce()
    {
        var seeds = Environment.GetEnvironmentVariable(SeedsVariable) is { } given ? int.Parse(given, CultureInfo.InvariantCulture) : 1000;
        var (refused, admitted, moved) = (0, 0, 0);
        var failures = new List<string>();
        for (var seed = 1; seed <= seeds; seed++)
        {
            if (Violation((ulong)seed, out var world) is { } violation)
            {
                failures.Add($"seed {seed}: {violation}");
                continue;
            }

            (refused, admitted, moved) = (refused + world!.Refused, admitted + world.Admitted, moved + world.Moved);
        }

        var kinds = failures.GroupBy(static failure => failure.Split(':')[1]).Select(static kind => $"{kind.Count()} such as {kind.MinBy(static failure => failure.Length)}");
        Assert.True(failures.Count == 0, string.Join('\n', kinds));

        // The seeds test only the cases that occur in them.
        var counts = $"{seeds} seeds: {refused} copies were refused, {admitted} were admitted, and {moved} members moved";
        Console.WriteLine(counts);
        Assert.True(refused > seeds && admitted > seeds / 20 && moved > seeds / 4, counts);
    }

    [Fact]
    public void EachPlantedBugIsFound() => Assert.All(Bugs, static bug =>
    {
        Planted.Bug = bug;
        try
        {
            var seed = 1UL;
            for (; Violation(seed, out _) is null; seed++)
            {
                Assert.True(seed < SeedsForBug, $"{bug} is not found");
            }

            Console.WriteLine($"{bug}: seed {seed}, {Violation(seed, out _)!.Split(':')[0]}");
        }
        finally
        {
            Planted.Bug = Bug.None;
        }
    });

    private static string? Violation(ulong seed, out CopyWorld? world)
    {
        world = null;
        try
        {
            world = CopyWorld.Run(seed);
            return null;
        }
        catch (ViolationException violation)
        {
            return $"{violation.Check}: {violation.Message}";
        }
    }
}
