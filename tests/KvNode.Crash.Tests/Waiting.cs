using System.Diagnostics;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

internal static class Waiting
{
    /// <summary>Waits for something that must happen; fails after the limit.</summary>
    public static void Until(Func<bool> happened, string otherwise, int seconds = 60, int pauseMs = 2)
    {
        var clock = Stopwatch.StartNew();
        while (!happened())
        {
            Assert.True(clock.Elapsed < TimeSpan.FromSeconds(seconds), otherwise);
            Thread.Sleep(pauseMs);
        }
    }

    /// <summary>Waits until the load has that many answers more than now, or the node is gone. However slow it is: it must only go on.</summary>
    public static void ForAnswers(WriteLoad load, int more, NodeProcess node)
    {
        var target = load.Answered + more;
        while (load.Answered < target && load.Violation is null && !node.Process.HasExited)
        {
            var before = load.Answered;
            Until(
                () => load.Answered > before || load.Violation is not null || node.Process.HasExited,
                $"the load stopped at {before} answers");
        }

        Assert.False(node.Process.HasExited, node.ErrorText);
        Assert.Null(load.Violation);
    }
}
