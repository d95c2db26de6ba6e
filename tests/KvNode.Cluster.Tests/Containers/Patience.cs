using System.Diagnostics;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>Waits for conditions whose checks cost a request or a process.</summary>
internal static class Patience
{
    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(4);

    public static void Until(string what, Func<bool> condition)
    {
        for (var clock = Stopwatch.StartNew(); !condition(); Thread.Sleep(100))
        {
            if (clock.Elapsed > Limit)
            {
                throw new TimeoutException($"waited in vain until {what}");
            }
        }
    }
}
