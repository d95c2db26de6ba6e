using Xunit;

namespace KvNode.Server.Tests;

public sealed class BackoffTests
{
    [Fact]
    public void PausesDoubleUpToTheMaximumAndBeginAgainAfterAReset()
    {
        var backoff = new Backoff(minMs: 100, maxMs: 500);
        Assert.Equal([100, 200, 400, 500, 500], Enumerable.Range(0, 5).Select(_ => backoff.Next().TotalMilliseconds));
        backoff.Reset();
        Assert.Equal(100, backoff.Pause.TotalMilliseconds);
        Assert.Equal(100, backoff.Next().TotalMilliseconds);
        Assert.Equal(200, backoff.Pause.TotalMilliseconds);
    }

    [Theory]
    [InlineData(40)]
    [InlineData(64)]
    [InlineData(long.MaxValue)]
    public void ALongOutageKeepsTheLongestPause(long failures) =>
        Assert.Equal(TimeSpan.FromSeconds(30), new Backoff(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(30)).After(failures));
}
