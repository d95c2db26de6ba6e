using KvNode.Storage.Lmdb;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The size and the cost of a flush's steps. No test here reads a clock.</summary>
public sealed class StepTests
{
    private const int Page = 4096;

    [Theory]
    [InlineData(500, 15, 45)]
    [InlineData(3000, 15, 45)]
    [InlineData(16_000, 80, 240)]
    [InlineData(200_000, 256, 256)]
    public void AStepFollowsTheSpeedOfTheDisk(int requestsPerSecond, int calm, int urgent)
    {
        var size = new StepSize();
        foreach (var rate in (int[])[100_000, requestsPerSecond])
        {
            for (var i = 0; i < 200; i++)
            {
                size.Add(size.RequestsAt(0), TimeSpan.FromSeconds((double)size.RequestsAt(0) / rate));
            }
        }

        Assert.InRange(size.RequestsAt(1), calm - 1, calm + 1);
        Assert.InRange(size.RequestsAt(DiskShare.UrgencyMax), urgent - 1, urgent + 1);
    }

    [Theory]
    [InlineData(0, 1, 90)]
    [InlineData(1, 17, 163)]
    [InlineData(10, 50, 490)]
    [InlineData(11, 90, 90)]
    public void BridgesEndWhenBytesAreAsScarceAsRequests(int gap, int requests, int pages)
    {
        var plan = StepPlan.Of([.. Enumerable.Range(0, 90).Select(i => new PageRun(2 + (i * (gap + 1)), 1))], Page, mayBridge: true);
        Assert.Equal((requests, pages), (plan.Requests, plan.Bytes / Page));
    }

    [Fact]
    public void TheShortestGapsGetTheirBridgesFirst() =>
        Assert.Equal(new StepPlan(2, 14 * Page, 1, 2), StepPlan.Of([new(2, 3), new(10, 3), new(14, 3), new(18, 3)], Page, mayBridge: true));

    [Theory]
    [InlineData(15, Page, 5, 1, true)]
    [InlineData(128, Page, 5, 1, false)]
    [InlineData(2, Page, 1, 1, false)]
    [InlineData(15, 32 * Page, 15, 1, false)]
    [InlineData(128, Page, 500, 3, false)]
    public void OnlyManySlowStepsOfSmallRequestsShowALimit(int requests, int requestBytes, int milliseconds, int oneIn, bool isReached)
    {
        var limit = new RequestLimit();
        for (var i = 0; i < 100; i++)
        {
            limit.Add(new StepPlan(requests, requests * requestBytes), TimeSpan.FromMilliseconds(i % oneIn == 0 ? milliseconds : 1), nowMs: i);
        }

        Assert.Equal(isReached, limit.IsReached(nowMs: 1000));
        Assert.False(limit.IsReached(nowMs: 60_000));
    }
}
