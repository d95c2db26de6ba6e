using System.Collections.Concurrent;
using System.Net.Sockets;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A queue of jobs: a stream whose consumers are at all nodes.</summary>
public sealed class StreamTests
{
    private const int Jobs = 600;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(120);

    /// <summary>What a worker has acknowledged is never delivered again. What it could not acknowledge another one gets.</summary>
    [Fact]
    public async Task EachJobIsDoneThroughTheLeadersDeath()
    {
        using var cluster = Harness.Cluster.Start(3);
        using var client = new RetryingClient(cluster);
        var leader = cluster.WaitForLeader();
        Assert.Equal("+OK", client.Require("XGROUP", "CREATE", "jobs", "workers", "0", "MKSTREAM").ToString());
        var queue = new Queue();
        var workers = cluster.Nodes.Select(node => Task.Run(() => Work(node, queue))).ToArray();
        for (var job = 0; job < Jobs; job++)
        {
            if (job == Jobs / 2)
            {
                leader.Kill9();
            }

            // A job is added again when the fate of the first XADD is open.
            queue.Added.Add(client.Require("XADD", "jobs", "*", "job", $"{job}").Text);
        }

        leader.Start();
        Assert.True(SpinWait.SpinUntil(() => queue.Added.All(queue.Acknowledged.ContainsKey), Patience), $"{queue.Acknowledged.Count} jobs are done");
        Assert.True(SpinWait.SpinUntil(() => client.Require("XPENDING", "jobs", "workers")[0].Integer == 0, Patience));
        queue.IsClosed = true;
        await Task.WhenAll(workers).WaitAsync(Patience);
        Assert.Empty(queue.DeliveredAgain);
        cluster.RequireEqualStates();
    }

    private static void Work(ClusterNode node, Queue queue)
    {
        // Jobs that are done, and whose XACK has no answer yet.
        var done = new List<string>();
        while (!queue.IsClosed)
        {
            try
            {
                using var client = Harness.Cluster.Connect(node);
                while (!queue.IsClosed)
                {
                    Acknowledge(client, queue, done);
                    var sent = queue.Tick();
                    var read = client.Call("XREADGROUP", "GROUP", "workers", $"{node.Index}", "COUNT", "5", "STREAMS", "jobs", ">");
                    Take(queue, done, sent, read is { IsError: false, Items: [var stream] } ? stream[1] : null);

                    // Jobs that were delivered to somebody whose connection broke.
                    sent = queue.Tick();
                    var claimed = client.Call("XAUTOCLAIM", "jobs", "workers", $"{node.Index}", "1000", "0");
                    Take(queue, done, sent, claimed.IsError ? null : claimed[1]);
                }
            }
            catch (Exception e) when (e is IOException or SocketException or TimeoutException)
            {
                // The node was killed, and comes back.
                Thread.Yield();
            }
        }
    }

    private static void Take(Queue queue, List<string> done, long sent, RespValue? entries)
    {
        foreach (var id in entries?.Items?.Select(static entry => entry[0].Text) ?? [])
        {
            if (queue.Acknowledged.TryGetValue(id, out var acknowledged) && acknowledged < sent)
            {
                queue.DeliveredAgain.Add(id);
            }

            done.Add(id);
        }
    }

    private static void Acknowledge(RespClient client, Queue queue, List<string> done)
    {
        while (done.Count > 0)
        {
            if (!client.Call("XACK", "jobs", "workers", done[^1]).IsError)
            {
                _ = queue.Acknowledged.TryAdd(done[^1], queue.Tick());
                done.RemoveAt(done.Count - 1);
            }
        }
    }

    private sealed class Queue
    {
        private long _clock;

        public ConcurrentBag<string> Added { get; } = [];

        /// <summary>When each XACK was answered.</summary>
        public ConcurrentDictionary<string, long> Acknowledged { get; } = new();

        public ConcurrentBag<string> DeliveredAgain { get; } = [];

        public bool IsClosed { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

        /// <summary>Orders what happens at the clients.</summary>
        public long Tick() => Interlocked.Increment(ref _clock);
    }
}
