using System.Collections.Concurrent;
using System.Diagnostics;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.OperatorDay;

/// <summary>
/// An operator's bad day, drawn from a seed: restored, lost and damaged volumes, and new addresses, under writes.
/// The cluster recovers by itself or by the commands that its logs name. No reply is wrong, and all nodes end equal.
/// </summary>
public sealed class OperatorDayTests
{
    private static readonly Incident[] AllIncidents = Enum.GetValues<Incident>();

    private static readonly int[] FixedSeeds = [2, 4, 5, 7];

    // Each node's output keeps two threads of the pool waiting, and the days need others at once.
    static OperatorDayTests() => ThreadPool.SetMinThreads(64, 64);

    [Fact]
    public void TheClusterRecoversByItselfOrByTheCommandsOfItsLogs()
    {
        var failures = new ConcurrentQueue<string>();
        var days = 0;
        var options = new ParallelOptions { MaxDegreeOfParallelism = NumberOf("KVNODE_DAYS_AT_ONCE") ?? (Soak.IsOn ? 2 * Environment.ProcessorCount : 2) };
        _ = Parallel.ForEach(Partitioner.Create(DrawSeeds(), EnumerablePartitionerOptions.NoBuffering), options, seed =>
        {
            _ = Interlocked.Increment(ref days);
            if (Run(seed) is { } failure)
            {
                failures.Enqueue(failure);
            }
        });
        Console.WriteLine($"{days - failures.Count} of {days} days passed");
        Assert.True(failures.IsEmpty, string.Join('\n', failures));
    }

    private static int? NumberOf(string variable) => Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text ? int.Parse(text) : null;

    /// <summary>Consecutive seeds begin with each incident in turn.</summary>
    private static IEnumerable<int> DrawSeeds()
    {
        var count = NumberOf("KVNODE_DAYS");
        if (count is null && !Soak.IsOn)
        {
            return NumberOf(Seeds.Variable) is { } seed ? [seed] : FixedSeeds;
        }

        var clock = Stopwatch.StartNew();
        var first = Seeds.Next(nameof(OperatorDayTests)) % 2_000_000_000;
        return Enumerable.Range(first, count ?? 1_000_000).TakeWhile(_ => count is not null || clock.Elapsed < Soak.Time(TimeSpan.Zero));
    }

    /// <summary>Prints the day's steps and the logs if it fails.</summary>
    /// <returns>The seed and the failure; null: the day went well.</returns>
    private static string? Run(int seed)
    {
        var clock = Stopwatch.StartNew();
        var random = new Random(HashOf(seed));
        Incident[] plan = [AllIncidents[seed % AllIncidents.Length], random.Next(2) == 0 ? Incident.Anything : random.GetItems(AllIncidents, 1)[0]];
        using var day = new Day(random, size: random.Next(3) == 0 ? 5 : 3);
        var title = $"{Seeds.Variable}={seed}, {day.Machines.Length} nodes";
        try
        {
            day.Start(day.Machines);
            day.Until(() => Array.TrueForAll(day.Machines, static machine => machine.Serves()), "the cluster does not form");
            _ = day.Write();
            var incidents = new Incidents(day);
            foreach (var incident in plan)
            {
                title += $", {incident}";
                if (!incidents.Run(incident))
                {
                    break;
                }
            }

            Console.WriteLine($"ok in {clock.Elapsed.TotalSeconds:f0} s: {title}");
            return null;
        }
        catch (Exception e) when (e is not TestSkippedException)
        {
            var headline = $"FAILED in {clock.Elapsed.TotalSeconds:f0} s: {title}: {(e is Harness.ClusterFailureException ? e.Message : e)}";
            Console.WriteLine($"{headline}\n{day.Describe()}");
            return headline;
        }
    }

    /// <summary>The first numbers of <see cref="Random"/> are alike for neighboring seeds.</summary>
    private static int HashOf(int seed) => BitConverter.ToInt32(System.Security.Cryptography.SHA256.HashData(BitConverter.GetBytes(seed)));
}
