using System.Collections.Concurrent;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A queue has grown until the disk reserve began, and its workers return.</summary>
public sealed class FullQueueTests : IDisposable
{
    private readonly SmallDisks _disks = new();
    private int _jobBytes = 60_000;
    private int _pushed;

    public void Dispose() => _disks.Dispose();

    /// <summary>Each worker notes its job on a second connection, as Celery does. The producer never pauses, so the reserve begins again and again.</summary>
    [Theory]
    [InlineData(1, 60_000)]
    [InlineData(3, 60_000)]
    [InlineData(3, 270_000)]
    [InlineData(3, 60_000, "--cluster-mode")]
    public async Task TheQueueDrainsBesideItsProducerAndNoJobIsLost(int members, int jobBytes, params string[] flags)
    {
        _jobBytes = jobBytes;
        _disks.Start(members, flags);
        using var producer = _disks.Nodes[^1].Connect();
        FillToTheReserve(producer);
        var all = 2 * _pushed;
        var done = new ConcurrentDictionary<string, bool>(StringComparer.Ordinal);
        Task[] workers = [.. _disks.Nodes.Select(node => Task.Factory.StartNew(() => Work(node), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default))];
        while (_pushed < all && !workers.Any(static worker => worker.IsFaulted))
        {
            Waiting.Until(() => TryPush(producer) || workers.Any(static worker => worker.IsFaulted), "the producer is not admitted again", seconds: 180);
        }

        await foreach (var worker in Task.WhenEach(workers))
        {
            await worker;
        }

        Assert.Equal(":0", producer.Text("DBSIZE"));
        Assert.All(_disks.Nodes, static node => Assert.DoesNotContain("a broken entry", node.ErrorText, StringComparison.Ordinal));

        void Work(NodeProcess node)
        {
            using var popping = node.Connect();
            using var noting = node.Connect();
            while (done.Count < all)
            {
                var popped = popping.Call("BRPOP", "queue", "1");
                Assert.False(popped.IsError, popped.IsError ? popped.Text : "");
                if (popped.Items is [_, var job])
                {
                    var id = job.Text[..32];
                    Assert.Equal(":1", noting.Text("HSET", "unacked", id, job.Text));
                    Assert.Equal(":1", noting.Text("HDEL", "unacked", id));
                    Assert.True(done.TryAdd(id, true));
                }
            }
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void WorkersThatStoreMoreThanTheyTakeLoseNoJobAndLeaveRoomToDelete(bool isShard)
    {
        _disks.Start(members: 1, isShard ? ["--cluster-mode"] : []);
        using var client = _disks.Nodes[0].Connect();
        FillToTheReserve(client);
        var taken = 0;
        while (client.Call("BRPOP", "queue", "1").Items is [_, var job])
        {
            Assert.Equal(":2", client.Text("HSET", "failed", $"job {taken}", job.Text, $"error {taken}", job.Text));
            taken++;
        }

        Assert.InRange(taken, 10, _pushed - 1);
        Assert.Equal($":{_pushed - taken}", client.Text("LLEN", "queue"));
        Assert.Equal(":1", client.Text("DEL", "failed"));
        Waiting.Until(() => !client.Call("BRPOP", "queue", "1").IsError, "the workers get no jobs again");
    }

    /// <summary>Only its run shows that a script produces, so it enters the log. Together these are three times the disk.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void RefusedScriptsDoNotFillTheLog(bool isShard)
    {
        _disks.Start(members: 1, isShard ? ["--cluster-mode"] : []);
        using var client = _disks.Nodes[0].Connect();
        FillToTheReserve(client);
        var refusals = 0;
        for (var i = 0; i < 3200; i++)
        {
            var reply = client.Text("EVAL", "return redis.call('LPUSH', 'queue', ARGV[1])", "0", NextJob());
            Assert.Matches(@"^:|kept for commands that delete", reply);
            refusals += reply[0] == ':' ? 0 : 1;
            Assert.Equal(":0", client.Text("DEL", "none"));
        }

        Assert.InRange(refusals, 1600, 3200);
    }

    /// <summary>A refusal may end once more, when the log gives up a segment.</summary>
    private void FillToTheReserve(RespClient producer)
    {
        for (var refusals = 0; refusals < 100;)
        {
            refusals = TryPush(producer) ? 0 : refusals + 1;
            Thread.Sleep(refusals > 0 ? 15 : 0);
        }
    }

    private bool TryPush(RespClient producer)
    {
        var reply = producer.Text("LPUSH", "queue", NextJob());
        Assert.Matches("^(:|-MISCONF )", reply);
        _pushed += reply[0] == ':' ? 1 : 0;
        return reply[0] == ':';
    }

    private string NextJob()
    {
        var ballast = new byte[_jobBytes * 3 / 4];
        new Random(_pushed).NextBytes(ballast);
        return $"{_pushed:x32} {Convert.ToBase64String(ballast)}";
    }
}
