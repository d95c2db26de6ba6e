using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>CLIENT PAUSE with WRITE at the leader stops the writes through all members, as a cutover needs it.</summary>
public sealed class ClusterPauseTests : IDisposable
{
    private const int Hour = 3_600_000;

    private readonly List<RespClient> _clients = [];

    public void Dispose() => _clients.ForEach(static client => client.Dispose());

    [Fact]
    public void ThePauseOutlastsAnElectionARestartAndAJoinAndEndsAtAnyMember()
    {
        using var cluster = Start(3);
        var first = cluster.WaitForLeader();
        Assert.Equal("+OK", Ask(first, "SET", "count", 0).ToString());
        Assert.Equal("+OK", Ask(first, "CLIENT", "PAUSE", Hour, "WRITE").ToString());
        var writers = cluster.Nodes.Where(node => node != first).Select(node => Held(cluster, node)).ToList();

        first.Kill9();
        var second = cluster.WaitForLeader(first);
        first.Start();
        writers.Add(Held(cluster, first));
        var joined = cluster.Join();
        writers.Add(Held(cluster, joined));
        Assert.Equal("\"0\"", Ask(second, "GET", "count").ToString());

        cluster.WaitUntil(() => !Ask(joined, "CLIENT", "UNPAUSE").IsError, "the pause does not end");
        Assert.Equal([1, 2, 3, 4], writers.Select(static writer => writer.Read().Integer).Order());
    }

    [Fact]
    public async Task NoWriteTakesEffectAfterTheAnswerAndThePauseEndsByItsTime()
    {
        using var cluster = Start(3);
        var leader = cluster.WaitForLeader();
        using var stop = new CancellationTokenSource();
        var load = cluster.Nodes.Select(node => Task.Factory.StartNew(() => Count(node, stop.Token), TaskCreationOptions.LongRunning)).ToArray();
        using var admin = Connect(leader);
        for (var round = 0; round < 5; round++)
        {
            var before = admin.Text("GET", "count");
            cluster.WaitUntil(() => admin.Text("GET", "count") != before, "nobody writes");
            Assert.Equal("+OK", admin.Text("CLIENT", "PAUSE", Hour, "WRITE"));
            var paused = admin.Text("GET", "count");
            cluster.WaitUntil(() => cluster.Nodes.All(static node => BlockedAt(node) == 1), "a writer is not held");
            Assert.Equal(paused, admin.Text("GET", "count"));
            Assert.Equal("+OK", admin.Text("CLIENT", "UNPAUSE"));
        }

        await stop.CancelAsync();
        var counted = (await Task.WhenAll(load)).Sum();
        Assert.Equal("+OK", admin.Text("CLIENT", "PAUSE", 300, "WRITE"));
        Assert.Equal(counted + 1, Ask(cluster.SomeFollower(leader), "INCR", "count").Integer);
    }

    [Fact]
    public void ASilentMemberGivesUnknownAndCatchesUpWithBothCommands()
    {
        using var cluster = Start(3, new ClusterOptions().WithElectionTimeout(ClusterOptions.LongElectionMs));
        var leader = cluster.WaitForLeader();
        var silent = cluster.SomeFollower(leader);

        // At a follower the command concerns that node, as at a replica of Redis.
        Assert.Equal("+OK", Ask(silent, "CLIENT", "PAUSE", Hour, "WRITE").ToString());
        Assert.Equal(":1", Ask(leader, "INCR", "count").ToString());
        Assert.Equal("+OK", Ask(silent, "CLIENT", "UNPAUSE").ToString());

        silent.Pause();
        var unknown = $"-UNKNOWN member {silent.Advertised} does not answer";
        Assert.Equal("+OK", Ask(leader, "CLIENT", "UNPAUSE").ToString());
        Assert.StartsWith(unknown, Ask(leader, "CLIENT", "PAUSE", Hour, "WRITE").ToString(), StringComparison.Ordinal);
        silent.Resume();
        cluster.WaitUntil(() => !Ask(leader, "CLIENT", "PAUSE", Hour, "WRITE").IsError, "the pause does not succeed");
        var writer = Held(cluster, silent);

        silent.Pause();
        Assert.StartsWith(unknown, Ask(leader, "CLIENT", "UNPAUSE").ToString(), StringComparison.Ordinal);
        silent.Resume();
        Assert.Equal(":2", writer.Read().ToString());
    }

    [Fact]
    public void ABalancerPortPausesAllShards()
    {
        using var shard = new FarShard(FarShard.LongWait);
        using var admin = shard.Connect();
        Assert.Equal("+OK", admin.Text("CLIENT", "PAUSE", Hour, "WRITE"));
        var leader = shard.Owner.WaitForLeader();
        var writer = Held(shard.Owner, leader);
        Assert.True(admin.Call("GET", "count").IsNull);
        Assert.Equal("+OK", admin.Text("CLIENT", "UNPAUSE"));
        Assert.Equal(":1", writer.Read().ToString());
    }

    [Fact]
    public void NoKeyIsEvictedDuringAPauseAndKeysStillExpire()
    {
        using var cluster = Start(1);
        using var admin = Connect(cluster.WaitForLeader());
        Assert.Equal("+OK", admin.Text("SET", "kept", new string('v', 100_000)));
        Assert.Equal("+OK", admin.Text("SET", "short", "v", "PX", 1500));
        Assert.Equal("+OK", admin.Text("CLIENT", "PAUSE", Hour, "WRITE"));
        Assert.Equal("+OK", admin.Text("CONFIG", "SET", "maxmemory", "1000", "maxmemory-policy", "allkeys-random"));
        cluster.WaitUntil(() => admin.Call("GET", "short").IsNull, "the key does not expire");
        Assert.Equal(":1", admin.Text("EXISTS", "kept"));
        Assert.Equal("+OK", admin.Text("CLIENT", "UNPAUSE"));
        cluster.WaitUntil(() => admin.Text("EXISTS", "kept") == ":0", "the key is not evicted");
    }

    private static int BlockedAt(ClusterNode node) => int.Parse(RaftInfo.Parse(Ask(node, "INFO", "clients").Text).Fields["blocked_clients"]);

    /// <returns>The number of increments.</returns>
    private static long Count(ClusterNode node, CancellationToken stop)
    {
        const int Pipeline = 8;
        using var client = Connect(node, TimeSpan.FromMinutes(2));
        var count = 0L;
        for (; !stop.IsCancellationRequested; count += Pipeline)
        {
            for (var i = 0; i < Pipeline; i++)
            {
                client.Send(i % 2 == 0 ? ["INCR", "count"] : ["EVAL", "return redis.call('INCR', KEYS[1])", 1, "count"]);
            }

            client.Flush();
            for (var i = 0; i < Pipeline; i++)
            {
                Assert.Equal(':', client.Read().Type);
            }
        }

        return count;
    }

    /// <summary>Sends a write, and waits until the node holds it.</summary>
    private RespClient Held(Harness.Cluster cluster, ClusterNode node)
    {
        var writer = Connect(node, TimeSpan.FromMinutes(2));
        _clients.Add(writer);
        writer.Send("INCR", "count");
        writer.Flush();
        cluster.WaitUntil(() => writer.Socket.Available > 0 || BlockedAt(node) == 1, "the write is neither held nor answered");
        Assert.Equal(0, writer.Socket.Available);
        return writer;
    }
}
