using KvNode.Testing;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>Libraries at their defaults connect to a balancer port while the other shard is dead. That shard has all channels and the tag <c>{b}</c>.</summary>
public sealed class DeadShardTests : IDisposable
{
    private const int Pipelines = 100;

    private readonly TempDirectory _directory = new("dead-shard");
    private readonly int _port = Ports.Free();
    private readonly NodeProcess _healthy;

    public DeadShardTests()
    {
        using var dead = Nodes.Start(_directory.Sub("dead"), "--cluster-mode");
        _healthy = Nodes.Start(_directory.Sub("healthy"), "--cluster-mode", "--balancer-addr", $"127.0.0.1:{_port}");
        using var first = dead.Connect();
        using var second = _healthy.Connect();
        using var front = new RespClient(_port, Nodes.Patience);
        ClusterOfThree.Until(() => !first.Call("CLUSTER", "ADDSLOTSRANGE", 0, 8191).IsError, "the first shard takes no slots");
        ClusterOfThree.Until(() => !second.Call("CLUSTER", "ADDSLOTSRANGE", 8192, 16383).IsError, "the second shard takes no slots");
        ClusterOfThree.Until(() => !second.Call("CLUSTER", "MEET", "127.0.0.1", dead.Port).IsError, "the shards do not meet");
        ClusterOfThree.Until(() => !second.Call("GET", "{a}").IsError && !front.Call("GET", "{b}").IsError, "the shards do not serve");
        dead.Kill9();
        Assert.True(front.Call("GET", "{b}").IsError);
        ClusterOfThree.Until(() => second.Call("INFO", "shards").Text.Contains("shards_failed:1", StringComparison.Ordinal), "the shard is not marked");
    }

    public void Dispose()
    {
        _healthy.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task EachPipelineFailsAtTheDeadShardAndCountsOnceAtTheHealthyOne()
    {
        Libraries.RequireInstalled();
        foreach (var protocol in (string[])["resp2", "resp3"])
        {
            await using var redis = await ConnectionMultiplexer.ConnectAsync(StackExchangeUser.Configuration([_port], protocol));
            var database = redis.GetDatabase();
            for (var i = 1; i <= Pipelines; i++)
            {
                var (read, count) = (database.StringGetAsync("{b}"), database.StringIncrementAsync($"{{a}}{protocol}"));
                Assert.StartsWith("SHARDDOWN ", (await Assert.ThrowsAsync<RedisServerException>(() => read)).Message, StringComparison.Ordinal);
                Assert.Equal(i, await count);
            }
        }

        foreach (var (interpreter, script) in ((string, string)[])[("node", "dead-shard.js"), ("/usr/bin/python3", "dead_shard.py")])
        {
            using var program = Libraries.Run(0, interpreter, script, $"{_port}", $"{Pipelines}");
            Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
        }
    }
}
