using System.Diagnostics;
using System.Text;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>Balancer ports while a shard has lost its quorum, and one of its members lives.</summary>
public sealed class FrontQuorumTests
{
    private const int LeaderWaitMilliseconds = 2000;

    // Of the first and of the second shard.
    private const string Dead = "{b}";
    private const string Healthy = "{a}";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void APipelineGetsAllItsRepliesAndOnlyTheFirstRequestsWait(bool isAtThatMember)
    {
        using var sharded = Start(LeaderWaitMilliseconds);
        using var client = EndQuorum(sharded, isAtThatMember, out var node);
        var shard = sharded[0];

        // A library would send the INCR again after a close, or after one of Redis's words.
        client.SendRaw(Encoding.ASCII.GetBytes($"INCR {Healthy}\r\nSET {Dead} kept\r\nPING\r\nGET {Dead}\r\nMGET {Dead} {Healthy}\r\nGET {Healthy}\r\n"));
        client.Flush();
        var replies = string.Join('\n', Enumerable.Range(0, 6).Select(_ => client.Read()));
        Assert.Matches("^:1\n-(UNKNOWN|SHARDDOWN) .*\n(\\+PONG|-SHARDDOWN .*)\n-(RETRY|SHARDDOWN) .*\n-SHARDDOWN .*\n(\"1\"|-SHARDDOWN .*)$", replies);

        // A client of the survivor is sent away once, and can stay when it comes back.
        if (isAtThatMember)
        {
            Assert.Empty(client.ReadToEnd());
        }

        BusyMachine.RequireInTime(() =>
        {
            using var first = FrontLoad.Connect(node);
            Assert.StartsWith("SHARDDOWN ", first.Call("GET", Dead).Text, StringComparison.Ordinal);
            using var next = FrontLoad.Connect(node);
            var clock = Stopwatch.StartNew();
            RespArgument[][] commands = [["GET", Dead], ["INCR", Dead], ["DBSIZE"], ["KEYS", "*"]];
            Assert.All(commands, command => Assert.StartsWith("SHARDDOWN ", next.Call(command).Text, StringComparison.Ordinal));
            Assert.All([next.Call("INFO"), next.Call("CONFIG", "GET", "timeout"), next.Call("GET", Healthy)], static reply => Assert.False(reply.IsError, reply.Text));
            return [new MeasuredTime("requests beside a shard without a quorum", clock.Elapsed, TimeSpan.FromMilliseconds(LeaderWaitMilliseconds))];
        });

        shard.Heal();
        sharded.WaitUntil(
            () =>
            {
                using var late = FrontLoad.Connect(node);
                return late.Call("GET", Dead).Text == "kept";
            },
            "the shard does not serve again");
    }

    /// <summary>The member itself would answer only after <c>--leader-wait</c>, and with another text.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void GoRedisGetsAllItsRepliesBeforeItsTimeout(bool isAtThatMember) => BusyMachine.RequireInTime(() =>
    {
        using var sharded = Start(leaderWaitMilliseconds: 10_000);
        using var client = EndQuorum(sharded, isAtThatMember, out _);
        var clock = Stopwatch.StartNew();
        client.SendRaw(Encoding.ASCII.GetBytes($"CLIENT SETINFO LIB-NAME go-redis\r\nINCR {Healthy}\r\nINCR {Dead}\r\nINCR {Healthy}\r\n"));
        client.Flush();
        var replies = string.Join('\n', Enumerable.Range(0, 4).Select(_ => client.Read()));
        var time = clock.Elapsed;
        Assert.Matches("^\\+OK\n:1\n-UNKNOWN shard .* has not answered in time.*\n-SHARDDOWN .*$", replies);
        Assert.Empty(client.ReadToEnd());
        Assert.Equal("1", Ask(sharded[1].Nodes[0], "GET", Healthy).Text);
        return [new MeasuredTime("the replies, which are due after half of --leader-wait", time, TimeSpan.FromSeconds(9))];
    });

    private static ShardedCluster Start(int leaderWaitMilliseconds)
    {
        string[] flags = [.. ShardedCluster.Options.Arguments, "--balancer-addr", "127.0.0.1:0", ClusterOptions.LeaderWaitFlag, $"{leaderWaitMilliseconds}"];
        return ShardedCluster.Start([3, 1], ShardedCluster.Options with { Arguments = flags });
    }

    /// <summary>Kills the followers of the first shard.</summary>
    /// <returns>A client that has used both shards before, at the balancer port of that node.</returns>
    private static RespClient EndQuorum(ShardedCluster sharded, bool isAtThatMember, out ClusterNode node)
    {
        var (shard, other) = (sharded[0], sharded[1].Nodes[0]);
        sharded.WaitUntil(() => !Ask(shard.WaitForLeader(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 8192, 16383, "NODE", ShardedCluster.IdOf(other)).IsError, "no job");
        sharded.WaitUntil(() => !Ask(other, "SET", Healthy, 0).IsError, "the slots do not move");
        var survivor = shard.WaitForLeader();
        node = isAtThatMember ? survivor : other;
        var client = FrontLoad.Connect(node);
        sharded.WaitUntil(() => !client.Call("SET", Dead, "kept").IsError && !client.Call("GET", Healthy).IsError, "the front does not serve");
        shard.Nodes.Where(member => member != survivor).ToList().ForEach(static member => member.Kill9());
        return client;
    }
}
