using Xunit;

namespace KvNode.Storage.Tests;

public sealed class FlushPaceTests
{
    private const long BufferBytes = 1_000_000;
    private const int Steps = 1000;

    /// <param name="bytesPerStep">What the writers would write during one step of the flush.</param>
    [Theory]
    [InlineData(400, false)]
    [InlineData(1400, false)]
    [InlineData(2000, true)]
    [InlineData(100_000, true)]
    public void WritersGoOnAtEachStepAndAreSlowedOnlyIfTheyWouldOverfillTheBuffer(long bytesPerStep, bool isSlowed)
    {
        var pace = new FlushPace(BufferBytes);
        var written = 0L;
        for (var step = 1; step <= Steps; step++)
        {
            pace.Report((double)step / Steps, written);
            var before = written;
            written = Math.Min(written + bytesPerStep, pace.AllowedBytes);
            Assert.InRange(written - before, Math.Min(bytesPerStep, 800), bytesPerStep);
        }

        Assert.Equal(isSlowed ? pace.BytesMax : bytesPerStep * Steps, written);
    }

    [Fact]
    public void AFlushHurriesAsTheNextBufferFills()
    {
        var pace = new FlushPace(BufferBytes);
        pace.Report(0.25, 0);
        Assert.Equal([0, 0, 0.25, 1], [.. new long[] { 0, 100_000, 250_000, 500_000 }.Select(pace.UrgencyAt)]);
    }
}
