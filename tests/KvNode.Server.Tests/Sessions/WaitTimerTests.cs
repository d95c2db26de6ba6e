using System.Diagnostics;
using KvNode.Server.Sessions;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class WaitTimerTests
{
    // Timers that begin at odd moments wake each other up, which is when a plain one is early.
    [Fact]
    public Task ATimeoutNeverEndsEarly() => Task.WhenAll(Enumerable.Range(5, 16).Select(static async milliseconds =>
    {
        for (var round = 0; round < 20; round++)
        {
            var rung = new TaskCompletionSource<TimeSpan>(TaskCreationOptions.RunContinuationsAsynchronously);
            var began = Stopwatch.GetTimestamp();
            using var timer = new WaitTimer(milliseconds, () => rung.SetResult(Stopwatch.GetElapsedTime(began)));
            Assert.InRange(await rung.Task, TimeSpan.FromMilliseconds(milliseconds), TimeSpan.MaxValue);
        }
    }));
}
