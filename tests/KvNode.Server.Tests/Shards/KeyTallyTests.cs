using KvNode.Shards.Overview;
using Xunit;

namespace KvNode.Server.Tests.Shards;

public sealed class KeyTallyTests
{
    [Fact]
    public async Task ASlowCountDelaysNobodyAndRunsOnce()
    {
        using var turns = new SemaphoreSlim(1);
        var counts = 0L;
        var tally = new KeyTally(() =>
        {
            turns.Wait(CancellationToken.None);
            return Interlocked.Increment(ref counts);
        });
        Assert.Equal(1, await tally.CountAsync(Timeout.InfiniteTimeSpan));
        Assert.Equal((1, 1), (await tally.CountAsync(TimeSpan.Zero), await tally.CountAsync(TimeSpan.Zero)));
        var waiting = tally.CountAsync(Timeout.InfiniteTimeSpan);
        _ = turns.Release(2);
        Assert.Equal(2, await waiting);
        tally.Stop();
        Assert.Equal((2, 1), (await tally.CountAsync(Timeout.InfiniteTimeSpan), turns.CurrentCount));
    }
}
