using KvNode.Server.Front;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The cases that are too rare for the simulation.</summary>
public sealed class RunRulesTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ARequestThatHasFailedNeitherFollowsNorStopsARepeat(bool isWrite)
    {
        Request[] run =
        [
            new() { Slot = 1, IsWrite = true, Fate = Fate.Refused },
            new() { Slot = 2, IsWrite = isWrite, Fate = Fate.Answered, HasFailed = true },
            new() { Slot = 3, Fate = Fate.Answered },
        ];

        Assert.True(RunRules.Settle(run));
        Assert.Equal([Fate.Unsent, Fate.Answered, Fate.Unsent], run.Select(static request => request.Fate));
    }
}
