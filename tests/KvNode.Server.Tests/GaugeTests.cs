using System.Diagnostics;
using KvNode.Commands.Stats;
using KvNode.Server.Admin;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The figures that a node reads about itself.</summary>
public sealed class GaugeTests
{
    /// <summary>Fast and slow calls take turns, so the share of each time changes between two looks.</summary>
    [Fact]
    public void NoBucketOfACommandFalls() => Seeds.Run(nameof(NoBucketOfACommandFalls), static random =>
    {
        var stats = new CommandStats();
        var before = new long[CallTimes.Powers];
        for (var look = 0; look < 500; look++)
        {
            var microseconds = 1L << random.Next(0, 7);
            for (var count = random.Next(1, 200); count > 0; count--, stats.Calls.Add())
            {
                _ = stats.IsTimed ? stats.AddTime(microseconds * Stopwatch.Frequency / 1_000_000) : default;
            }

            var buckets = stats.Cumulate(out var calls);
            Assert.Equal((stats.Calls.Value, stats.Calls.Value), (calls, buckets[^1].Calls));
            for (var power = 0; power < before.Length; power++)
            {
                var within = buckets.FindLast(bucket => bucket.Microseconds <= 1L << power).Calls;
                Assert.InRange(within, before[power], calls);
                before[power] = within;
            }
        }
    });

    [Fact]
    public void NewCallsGetTheTimesOfTheTimedOnesAmongThem()
    {
        var stats = new CommandStats();
        _ = stats.Calls.Add(1000);
        _ = stats.AddTime(Stopwatch.Frequency / 10_000);
        Assert.Equal([(128, 1000)], stats.Cumulate(out _));
        _ = stats.Calls.Add(10);
        _ = stats.AddTime(Stopwatch.Frequency / 10);
        Assert.Equal([(128, 1000), (131_072, 1010)], stats.Cumulate(out _));
        stats.Clear();
        Assert.Empty(stats.Cumulate(out var calls));
        Assert.Equal(0, calls);
    }

    /// <summary>gVisor's statm has 0 for the pages of files, and counts them as resident.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData((1L << 30) - 1000)]
    public void TheMappedStoreIsNoHeap(long sharedPages)
    {
        using var directory = new TempDirectory("statm");
        File.WriteAllText(directory.Sub("statm"), $"{1L << 31} {1L << 30} {sharedPages} 0 0 0 0\n");
        using var gauge = new AnonymousMemory(directory.Sub("statm"));
        Assert.InRange(gauge.Read(), 1 << 20, 1L << 36);
    }
}
