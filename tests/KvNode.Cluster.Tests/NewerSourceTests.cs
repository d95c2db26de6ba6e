using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A cluster follows Redis 8 or Valkey 9, and another such server follows the cluster.</summary>
public sealed class NewerSourceTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public async Task AllTypesArriveUnderLoadWhileTheLeaderDies(Oracle oracle)
    {
        using var redis = RedisProcess.Start(oracle, "--repl-backlog-size", "256mb");
        using var cluster = Harness.Cluster.Start(3);
        using var source = redis.Connect(Patience);
        var rounds = 0;
        using var end = new CancellationTokenSource();
        var writer = Task.Factory.StartNew(Write, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        var leader = cluster.WaitForLeader();
        var survivor = cluster.Nodes.First(node => node != leader);
        using var client = Harness.Cluster.Connect(survivor);
        Advance();
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "REPLICAOF", "127.0.0.1", $"{redis.Port}").ToString());
        WaitForAll();
        using var replica = RedisProcess.Start(oracle, "--replicaof", "127.0.0.1", $"{survivor.Port}");
        Advance();
        leader.Kill9();
        Advance();
        _ = cluster.WaitForLeader(leader);
        leader.Start();
        WaitForAll();
        Advance();
        await end.CancelAsync();
        await writer;
        WaitForAll();
        Assert.Contains("sync_full:1\r\n", source.Call("INFO", "stats").Text, StringComparison.Ordinal);
        cluster.RequireEqualStates();
        Compare(redis, exitCode: 0, "keys compared");

        using var reader = replica.Connect(Patience);
        Until(() => reader.Text("GET", "mark") == source.Text("GET", "mark"), () => reader.Call("INFO").Text);
        Assert.DoesNotContain("errorstat_ERR", reader.Call("INFO", "errorstats").Text, StringComparison.Ordinal);
        Compare(replica, exitCode: 0, "keys compared");

        Assert.Equal("+OK", client.Text("REPLICAOF", "NO", "ONE"));
        Assert.Equal("[:1]", client.Text("HPERSIST", "small1", "FIELDS", "1", "a"));
        Compare(redis, exitCode: 1, "small1");

        void Write()
        {
            using var connection = redis.Connect(Patience);
            while (!end.Token.WaitHandle.WaitOne(10))
            {
                NewerWrites.Round(connection, oracle, Interlocked.Increment(ref rounds));
            }
        }

        void Advance()
        {
            var goal = Volatile.Read(ref rounds) + 10;
            Until(() => Volatile.Read(ref rounds) >= goal, () => $"{writer.Exception}");
        }

        void WaitForAll()
        {
            var mark = source.Text("INCR", "mark")[1..];
            Until(() => client.Text("GET", "mark") == $"\"{mark}\"", () => Harness.Cluster.Ask(cluster.WaitForLeader(), "INFO", "replication").Text);
        }

        void Compare(RedisProcess server, int exitCode, string text)
        {
            var result = Tool.Run(Repository.NodeBinary, ["compare", $"127.0.0.1:{server.Port}", $"127.0.0.1:{survivor.Port}"]);
            Assert.True(result.ExitCode == exitCode && result.Text.Contains(text, StringComparison.Ordinal), result.Text + result.Errors);
        }
    }

    private static void Until(Func<bool> isSo, Func<string> explain)
    {
        if (!SpinWait.SpinUntil(isSo, Patience))
        {
            Assert.Fail(explain());
        }
    }
}
