using System.Diagnostics;
using System.Globalization;

namespace KvNode.Testing;

/// <summary>With <c>KVNODE_STALLS=1</c>, freezes all nodes of this process together for 2 s, every 10 to 20 s. With N it does so N times as often.</summary>
public static class Stalls
{
    public static readonly TimeSpan Length = TimeSpan.FromSeconds(2);

    private static readonly int Rate =
        Environment.GetEnvironmentVariable("KVNODE_STALLS") is { Length: > 0 } rate ? int.Parse(rate, CultureInfo.InvariantCulture) : 0;

    private static readonly Lock Gate = new();

    // Under the lock. The clock is stopped for as long as a stall lasts.
    private static readonly Stopwatch Running = Stopwatch.StartNew();
    private static readonly HashSet<ChildProcess> Nodes = [];
    private static bool _hasBegun;

    /// <summary>A clock that stands still during a stall, to measure how long nodes take.</summary>
    public static TimeSpan Clock
    {
        get
        {
            lock (Gate)
            {
                return Running.Elapsed;
            }
        }
    }

    /// <summary>Waits until the nodes have run for this time.</summary>
    public static void Sleep(TimeSpan time)
    {
        for (var end = Clock + time; time > TimeSpan.Zero; time = end - Clock)
        {
            Thread.Sleep(time);
        }
    }

    internal static void Add(ChildProcess node)
    {
        if (Rate == 0)
        {
            return;
        }

        lock (Gate)
        {
            _ = Nodes.Add(node);
            node.SetStalled(!Running.IsRunning);
            if (!_hasBegun)
            {
                _hasBegun = true;
                var seed = Seeds.Next(nameof(Stalls));
                new Thread(() => Run(seed)) { IsBackground = true, Name = "stalls" }.Start();
            }
        }
    }

    internal static void Remove(ChildProcess node)
    {
        lock (Gate)
        {
            _ = Nodes.Remove(node);
        }
    }

    private static void Run(int seed)
    {
        // The runner gives all that goes to Console.Out to some test.
        using var report = TextWriter.Synchronized(new StreamWriter(Console.OpenStandardError()) { AutoFlush = true });
        var (random, count) = (new Random(seed), 0);
        AppDomain.CurrentDomain.ProcessExit += (_, _) => report.WriteLine($"stalls: {count} of {Length.TotalSeconds} s each, {Seeds.Variable}={seed}");
        while (true)
        {
            Thread.Sleep(random.Next(10_000, 20_000) / Rate);
            var nodes = SetStalled(isStalled: true);
            report.WriteLine($"stall {++count} at {DateTime.UtcNow:HH:mm:ss.fff}: {nodes} nodes");
            Thread.Sleep(Length);
            _ = SetStalled(isStalled: false);
        }
    }

    /// <returns>The number of nodes that are alive.</returns>
    private static int SetStalled(bool isStalled)
    {
        lock (Gate)
        {
            Running.Stop();
            foreach (var node in Nodes)
            {
                node.SetStalled(isStalled);
            }

            if (!isStalled)
            {
                Running.Start();
            }

            return Nodes.Count(static node => !node.HasExited);
        }
    }
}
