using KvNode.Raft.Engine;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class JoinNoticesTests
{
    [Fact]
    public void AWaitBecomesAWarningAfterAMinute()
    {
        var time = new FakeTimeProvider();
        var warnings = new List<bool>();
        var notices = new JoinNotices((isWarning, _) => warnings.Add(isWarning), time);
        time.Advance(TimeSpan.FromSeconds(58));
        for (var second = 0; second < 4; second++)
        {
            notices.Say("a", "it waits", mayPass: true);
            time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal([false, true], warnings);
    }
}
