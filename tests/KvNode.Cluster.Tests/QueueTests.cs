using System.Collections.Concurrent;
using System.Globalization;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A queue of jobs: a list, with producers and waiting workers at all nodes.</summary>
public sealed class QueueTests
{
    private const int WorkersPerNode = 3;
    private const string End = "end";

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task EachJobIsTakenOnceAndInOrderThroughTheLeadersDeath()
    {
        using var cluster = Harness.Cluster.Start(3);
        using var stop = new CancellationTokenSource();
        var leader = cluster.WaitForLeader();
        var workers = cluster.Nodes.SelectMany(static node => Enumerable.Range(0, WorkersPerNode).Select(_ => new Worker(node))).ToArray();
        var acknowledged = new ConcurrentBag<string>();
        var producers = cluster.Nodes.Select(node => Task.Run(() => Produce(node, acknowledged, stop.Token))).ToArray();

        WaitForMore(workers, 20);
        leader.Kill9();
        var survivors = workers.Where(worker => worker.Node != leader).ToArray();
        WaitForMore(survivors, 20);
        leader.Start();
        WaitForMore(workers, 20);
        await stop.CancelAsync();
        await Task.WhenAll(producers).WaitAsync(Patience);
        _ = Harness.Cluster.Ask(cluster.WaitForLeader(), ["RPUSH", "jobs", .. Enumerable.Repeat<RespArgument>(End, workers.Length)]);
        foreach (var worker in workers)
        {
            await worker.Working.WaitAsync(Patience);
        }

        var taken = workers.SelectMany(static worker => worker.Jobs).ToArray();
        Assert.Equal(taken.Length, taken.Distinct(StringComparer.Ordinal).Count());
        foreach (var worker in workers)
        {
            foreach (var ofOne in worker.Jobs.Select(static job => job.Split('.'))
                .GroupBy(static parts => parts[0], static parts => int.Parse(parts[1], CultureInfo.InvariantCulture)))
            {
                Assert.Equal(ofOne.Order(), ofOne);
            }
        }

        // A worker that lost its connection, or was told that nobody knows, may have lost one job each time.
        var lost = acknowledged.Except(taken, StringComparer.Ordinal).ToArray();
        var doubts = workers.Sum(static worker => worker.Doubts);
        Console.WriteLine($"{taken.Length} jobs taken, {lost.Length} lost, {doubts} replies in doubt");
        Assert.True(lost.Length <= doubts, $"{lost.Length} jobs are lost, and only {doubts} replies: {string.Join(' ', lost.Take(20))}");
        Assert.All(workers.Where(worker => worker.Node != leader), static worker => Assert.False(worker.WasDisconnected));
    }

    /// <summary>Adds jobs until the end, through its node if that runs.</summary>
    private static void Produce(ClusterNode node, ConcurrentBag<string> acknowledged, CancellationToken stop)
    {
        for (var i = 0; !stop.IsCancellationRequested; i++)
        {
            try
            {
                using var client = Harness.Cluster.Connect(node);
                for (; !stop.IsCancellationRequested; i++)
                {
                    var job = $"{node.Index}.{i}";
                    if (!client.Call("RPUSH", "jobs", job).IsError)
                    {
                        acknowledged.Add(job);
                    }

                    // The workers wait most of the time.
                    Thread.Sleep(1);
                }
            }
            catch (Exception e) when (e is IOException or System.Net.Sockets.SocketException or TimeoutException)
            {
                Thread.Sleep(20);
            }
        }
    }

    private static void WaitForMore(Worker[] workers, int jobs)
    {
        var wanted = workers.Select(worker => worker.Count + jobs).ToArray();
        for (var i = 0; i < workers.Length; i++)
        {
            Assert.True(
                SpinWait.SpinUntil(() => workers[i].Count >= wanted[i], Patience),
                $"a worker of node {workers[i].Node.Index} has taken {workers[i].Count} jobs, not {wanted[i]}");
        }
    }

    /// <summary>Takes jobs at one node, and waits for them as long as it takes.</summary>
    private sealed class Worker
    {
        private int _count;

        public Worker(ClusterNode node)
        {
            Node = node;
            Working = Task.Run(Work);
        }

        public ClusterNode Node { get; }

        public Task Working { get; }

        public List<string> Jobs { get; } = [];

        public int Count => Volatile.Read(ref _count);

        public int Doubts { get; private set; }

        public bool WasDisconnected { get; private set; }

        private void Work()
        {
            while (true)
            {
                try
                {
                    using var client = Harness.Cluster.Connect(Node, Patience);
                    while (true)
                    {
                        var reply = client.Call("BLPOP", "jobs", "0");
                        if (reply.IsError)
                        {
                            Doubts++;
                            continue;
                        }

                        if (reply[1].Text == End)
                        {
                            return;
                        }

                        Jobs.Add(reply[1].Text);
                        Volatile.Write(ref _count, Jobs.Count);
                    }
                }
                catch (Exception e) when (e is IOException or System.Net.Sockets.SocketException or TimeoutException)
                {
                    WasDisconnected = true;
                    Doubts++;
                    Thread.Sleep(20);
                }
            }
        }
    }
}
