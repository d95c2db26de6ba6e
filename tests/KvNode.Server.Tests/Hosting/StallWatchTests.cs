using KvNode.Server.Hosting;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class StallWatchTests
{
    [Theory]
    [InlineData(9, "")]
    [InlineData(40, "30:40 630:40")]
    public void LastingStallsGetOneWarningInTenMinutes(int stalledPercent, string expected)
    {
        var watch = new StallWatch(startMs: 0);
        var warnings = new List<string>();
        for (var second = 1L; second <= 1000; second++)
        {
            if (watch.TryWarn(second * 1000, second * stalledPercent * 10_000, out var percent))
            {
                warnings.Add($"{second}:{percent}");
            }
        }

        Assert.Equal(expected, string.Join(' ', warnings));
    }
}
