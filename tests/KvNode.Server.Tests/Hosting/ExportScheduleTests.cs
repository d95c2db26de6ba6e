using KvNode.Server.Options;
using KvNode.Server.RedisFiles;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>When the <c>save</c> lines begin an export.</summary>
public sealed class ExportScheduleTests
{
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(59, 10_000, false)]
    [InlineData(60, 10_000, true)]
    [InlineData(299, 9_999, false)]
    [InlineData(3600, 1, true)]
    [InlineData(86_400, 0, false)]
    public void ALineIsDueWhenBothOfItsNumbersAreReached(int seconds, long changes, bool isDue)
    {
        var schedule = new ExportSchedule(_time);
        _time.Advance(TimeSpan.FromSeconds(seconds));
        Assert.Equal(isDue, schedule.IsDue(SavePoints.OfRedis, changes));
    }

    [Fact]
    public void ExportsTakeATenthOfTheTimeAndFailedOnesLess()
    {
        var schedule = new ExportSchedule(_time);
        Assert.Equal(900, SecondsOfRest(worked: 100, hasFailed: false));
        Assert.Equal([5, 10, 20, 40, 80, 160, 160], Enumerable.Range(0, 7).Select(_ => SecondsOfRest(worked: 0, hasFailed: true)).ToArray());
        Assert.Equal(9, SecondsOfRest(worked: 1, hasFailed: false));
        Assert.Equal(9, SecondsOfRest(worked: 1, hasFailed: true));

        int SecondsOfRest(int worked, bool hasFailed)
        {
            schedule.Rest(TimeSpan.FromSeconds(worked), hasFailed);
            var seconds = 0;
            for (; !schedule.IsDue(new SavePoints("1 1"), changes: 1); seconds++)
            {
                _time.Advance(TimeSpan.FromSeconds(1));
            }

            return seconds;
        }
    }
}
