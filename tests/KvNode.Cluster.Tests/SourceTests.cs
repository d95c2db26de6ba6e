using System.Net;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A cluster follows a real Redis while its leaders die.</summary>
public sealed class SourceTests
{
    private const int Counters = 1000;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    [Fact]
    public void NothingIsLostOrStoredTwiceWhenLeadersDie()
    {
        // The source remembers more than it writes while the cluster elects a leader.
        using var redis = RedisProcess.TryStart("--repl-backlog-size", "256mb");
        if (redis is null)
        {
            TestSkip.Because("redis-server missing: nothing to follow");
        }

        using var cluster = Harness.Cluster.Start(3);
        using var source = redis.Connect(Patience);
        _ = source.Text("EVAL", "for i = 1, 300000 do redis.call('SET', 'key' .. i, i) end", "0");
        using var writer = new Writer(redis);
        var leader = cluster.WaitForLeader();
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "REPLICAOF", "127.0.0.1", $"{redis.Port}").ToString());

        // One leader dies in the middle of the copy: the next one begins anew.
        Until(() => Info(leader).Contains("master_sync_in_progress:1", StringComparison.Ordinal));
        leader = Replace(cluster, leader);
        Until(() => Info(cluster.WaitForLeader()).Contains("master_link_status:up", StringComparison.Ordinal));
        var copies = Copies(source);

        // The next one dies while it follows: the one after goes on at its place.
        Replace(cluster, cluster.WaitForLeader());
        Until(() => Info(cluster.WaitForLeader()).Contains("master_link_status:up", StringComparison.Ordinal));
        writer.Stop();
        var reached = WaitForAll(source);
        Assert.True(reached == ":1", $"{reached} {source.Text("INFO", "replication")}\n{Info(cluster.WaitForLeader())}\n{string.Join("\n\n", cluster.Nodes.Select(static node => node.AllLog()))}");
        Assert.Equal(copies, Copies(source));

        cluster.RequireEqualStates();
        leader = cluster.WaitForLeader();
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "REPLICAOF", "NO", "ONE").ToString());
        using var client = Harness.Cluster.Connect(leader);
        Assert.Equal(source.Text("DBSIZE"), client.Text("DBSIZE"));
        RespArgument[] counters = ["MGET", .. Enumerable.Range(0, Counters).Select(static i => (RespArgument)$"counter{i}")];
        Assert.Equal(source.Text(counters), client.Text(counters));
        Assert.Equal("+OK", client.Text("SET", "mine", "1"));
    }

    /// <summary>The leader brings one server's writes to another one. The next leader goes on where it was.</summary>
    [Fact]
    public void ACopyBetweenOtherServersGoesOnWhenLeadersDie()
    {
        using var redis = RedisProcess.TryStart("--repl-backlog-size", "256mb");
        using var target = RedisProcess.TryStart();
        if (redis is null || target is null)
        {
            TestSkip.Because("redis-server missing: nothing to copy");
        }

        using var cluster = Harness.Cluster.Start(3);
        using var source = redis.Connect(Patience);
        using var client = target.Connect(Patience);
        using var writer = new Writer(redis);
        var leader = cluster.WaitForLeader();
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "CONFIG", "SET", "sync-pairs", $"127.0.0.1:{redis.Port} 127.0.0.1:{target.Port}").ToString());

        // The copy changes it once, and everything later what follows.
        Advance();
        Advance();
        _ = Replace(cluster, leader);
        Advance();

        writer.Stop();
        Assert.Equal(":1", WaitForAll(source));
        Assert.EndsWith(":1\r", Copies(source), StringComparison.Ordinal);
        RespArgument[] values = ["MGET", .. Enumerable.Range(0, Counters).Select(static i => (RespArgument)$"counter{i}"), .. Enumerable.Range(0, 100).Select(static i => (RespArgument)$"text{i}")];
        Assert.Equal(source.Text(values), client.Text(values));

        void Advance()
        {
            var count = client.Text("GET", "counter0");
            Until(() => client.Text("GET", "counter0") != count);
        }
    }

    [Fact]
    public async Task APauseAtAFollowerWaitsForTheLeaderAndNotForADeadMember()
    {
        _ = Tool.Require("redis-server");
        using var redis = RedisProcess.TryStart()!;
        using var target = RedisProcess.TryStart()!;
        int[] ports = [Ports.Free(), Ports.Free(), Ports.Free()];
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { ArgumentsOf = index => ["--sync-http", $"127.0.0.1:{ports[index]}"] });
        using var source = redis.Connect(Patience);
        using var copy = target.Connect(Patience);
        using var http = new HttpClient();
        var leader = cluster.WaitForLeader();
        var follower = cluster.SomeFollower(leader);
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "CONFIG", "SET", "sync-pairs", $"127.0.0.1:{redis.Port} 127.0.0.1:{target.Port}").ToString());
        _ = source.Call("INCR", "round");
        for (var round = 1; round <= 3; round++)
        {
            if (round == 3)
            {
                cluster.Nodes.Single(node => node != leader && node != follower).Kill9();
            }

            await OrderAsync("resume");
            Until(() => copy.Text("GET", "round") == $"\"{round}\"");
            await OrderAsync("pause");
            _ = source.Call("INCR", "round");
            Until(() => source.Call("INFO", "replication").Text.Contains("connected_slaves:0", StringComparison.Ordinal));
            Assert.Equal($"{round}", copy.Call("GET", "round").Text);
        }

        async Task OrderAsync(string order)
        {
            // The status is 500 while the cluster elects a leader.
            var (status, deadline) = (HttpStatusCode.InternalServerError, DateTime.UtcNow + Patience);
            while (status == HttpStatusCode.InternalServerError && DateTime.UtcNow < deadline)
            {
                var address = new Uri($"http://127.0.0.1:{ports[follower.Index]}/syncer/{order}?inputs=all");
                using var answer = await http.PostAsync(address, content: null, TestContext.Current.CancellationToken);
                status = answer.StatusCode;
            }

            Assert.Equal(HttpStatusCode.OK, status);
        }
    }

    private static ClusterNode Replace(Harness.Cluster cluster, ClusterNode leader)
    {
        leader.Kill9();
        var next = cluster.WaitForLeader(leader);
        leader.Start();
        return next;
    }

    private static string Info(ClusterNode node) => Harness.Cluster.Ask(node, "INFO", "replication").Text;

    /// <summary>Waits until the follower has everything. WAIT counts only writes of its own connection, and those before them.</summary>
    private static string WaitForAll(RespClient source)
    {
        _ = source.Text("INCR", "counter0");
        return source.Text("WAIT", "1", $"{Patience.TotalMilliseconds}");
    }

    /// <summary>Copies that the source has sent since it began.</summary>
    private static string Copies(RespClient source) =>
        source.Call("INFO", "stats").Text.Split('\n').Single(static line => line.StartsWith("sync_full:", StringComparison.Ordinal));

    private static void Until(Func<bool> isSo) => Assert.True(SpinWait.SpinUntil(isSo, Patience));

    /// <summary>Counts at the source, so that a write which is stored twice shows.</summary>
    private sealed class Writer : IDisposable
    {
        private readonly Thread _thread;
        private volatile bool _isOver;

        public Writer(RedisProcess redis)
        {
            _thread = new Thread(() =>
            {
                using var client = redis.Connect(Patience);
                for (var i = 0; !_isOver; i++)
                {
                    _ = client.Text("INCR", $"counter{i % Counters}");
                    _ = client.Text("APPEND", $"text{i % 100}", "x");
                }
            });
            _thread.Start();
        }

        public void Stop()
        {
            _isOver = true;
            _thread.Join();
        }

        public void Dispose() => Stop();
    }
}
