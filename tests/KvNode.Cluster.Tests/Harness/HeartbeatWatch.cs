using System.Globalization;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Measures the longest time for which a follower does not hear its leader. A shorter election timeout would have caused an election.</summary>
internal sealed class HeartbeatWatch : IDisposable
{
    private readonly Task<TimeSpan>[] _watches;
    private volatile bool _isOver;

    public HeartbeatWatch(Cluster cluster, ClusterNode leader) => _watches =
    [
        .. cluster.Nodes.Where(node => node != leader)
            .Select(node => Task.Factory.StartNew(() => Watch(node), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)),
    ];

    /// <returns>The longest silence.</returns>
    public TimeSpan Stop()
    {
        _isOver = true;
        var longest = Task.WhenAll(_watches).GetAwaiter().GetResult().Max();
        Console.WriteLine($"longest silence of the leader: {longest.TotalMilliseconds:f0} ms");
        return longest;
    }

    public void Dispose() => _isOver = true;

    private static TimeSpan Parse(string duration)
    {
        var number = double.Parse(duration.TrimEnd('m', 's'), CultureInfo.InvariantCulture);
        return duration.EndsWith("ms", StringComparison.Ordinal) ? TimeSpan.FromMilliseconds(number) : TimeSpan.FromSeconds(number);
    }

    private TimeSpan Watch(ClusterNode follower)
    {
        using var client = Cluster.Connect(follower);
        var (longest, heardAt) = (TimeSpan.Zero, Stalls.Clock);
        while (!_isOver)
        {
            var askedAt = Stalls.Clock;
            var silence = Parse(RaftInfo.Parse(client.Call("INFO", "raft").Text).Fields["raft_last_contact"]);

            // The node's figure includes stalls, so it may only move the last contact forward.
            heardAt = TimeSpan.FromTicks(Math.Max(heardAt.Ticks, (askedAt - silence).Ticks));
            longest = TimeSpan.FromTicks(Math.Max(longest.Ticks, (askedAt - heardAt).Ticks));
            Thread.Sleep(20);
        }

        return longest;
    }
}
