using KvNode.Raft;
using KvNode.Server.Hosting;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class PeriodicTests
{
    [Fact]
    public void ARoundSkipsAJobThatStillRuns()
    {
        var runs = 0;
        Action<NodeStatus> job = null!;
        job = Periodic.OneAtATime(status =>
        {
            if (++runs == 1)
            {
                var nextRound = new Thread(() => job(status));
                nextRound.Start();
                nextRound.Join();
            }
        });
        job(null!);
        Assert.Equal(1, runs);
        job(null!);
        Assert.Equal(2, runs);
    }
}
