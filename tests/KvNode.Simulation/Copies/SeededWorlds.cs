using System.Globalization;
using KvNode.Raft;

namespace KvNode.Simulation.Copies;

/// <summary>Runs one of this folder's worlds for many seeds.</summary>
internal static class SeededWorlds
{
    /// <summary>Override for a longer run: how many seeds.</summary>
    private const string SeedsVariable = "KVNODE_COPY_SEEDS";

    private const ulong SeedsForBug = 100_000;

    /// <summary>Yields each world that passes. At the end it fails with the shortest story of each kind of violation.</summary>
    public static IEnumerable<T> RunAll<T>(Func<ulong, T> run, int seeds)
    {
        var count = Environment.GetEnvironmentVariable(SeedsVariable) is { } given ? int.Parse(given, CultureInfo.InvariantCulture) : seeds;
        var failures = new List<string>();
        for (var seed = 1; seed <= count; seed++)
        {
            if (Violation(run, (ulong)seed, out var world) is { } violation)
            {
                failures.Add($"seed {seed}: {violation}");
                continue;
            }

            yield return world!;
        }

        var kinds = failures.GroupBy(static failure => failure.Split(':')[1]).Select(static kind => $"{kind.Count()} such as {kind.MinBy(static failure => failure.Length)}");
        Assert.True(failures.Count == 0, string.Join('\n', kinds));
    }

    public static void FindEach<T>(Bug[] bugs, Func<ulong, T> run) => Assert.All(bugs, bug =>
    {
        Planted.Bug = bug;
        try
        {
            var seed = 1UL;
            for (; Violation(run, seed, out _) is null; seed++)
            {
                Assert.True(seed < SeedsForBug, $"{bug} is not found");
            }

            Console.WriteLine($"{bug}: seed {seed}, {Violation(run, seed, out _)!.Split(':')[0]}");
        }
        finally
        {
            Planted.Bug = Bug.None;
        }
    });

    private static string? Violation<T>(Func<ulong, T> run, ulong seed, out T? world)
    {
        world = default;
        try
        {
            world = run(seed);
            return null;
        }
        catch (ViolationException violation)
        {
            return $"{violation.Check}: {violation.Message}";
        }
    }
}
