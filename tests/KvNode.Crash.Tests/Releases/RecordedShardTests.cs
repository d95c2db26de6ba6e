using KvNode.Testing;
using static KvNode.Crash.Tests.RecordedRelease;

namespace KvNode.Crash.Tests;

/// <summary>Today's program on the shards of a release. The first two were killed within a move of slots.</summary>
public sealed class RecordedShardTests
{
    [Theory]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void ShardsKeepTheirSlotsAndFinishTheirMove(string version)
    {
        using var release = new RecordedRelease(version);
        release.AssertSound("shard1");
        release.AssertSound("shard2");
        using var target = release.StartShard(2);
        using var source = release.StartShard(1);
        using var client = target.Connect(TimeSpan.FromSeconds(60));
        Waiting.Until(() => client.Call("CLUSTER", "INFO").Text.Contains("cluster_state:ok", StringComparison.Ordinal), "the shards do not find each other");
        Assert.Contains(" connected 0-4095\n", client.Call("CLUSTER", "NODES").Text, StringComparison.Ordinal);
        release.AssertShardsHaveAll(source);

        FinishMove(source);
        Assert.Contains(" connected 0-12287\n", client.Call("CLUSTER", "NODES").Text, StringComparison.Ordinal);
        release.AssertShardsHaveAll(target);
        AssertScriptsKeepTheirRule(target, client, isLoose: version == Third);
    }

    [Theory]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void TheAnchorShardKeepsItsKeysAndEachWriteOfABalancerPort(string version)
    {
        using var release = new RecordedRelease(version);
        release.AssertSound("shard3");
        release.AssertSound("shard4");
        int[] ports = [Ports.Free(), Ports.Free()];
        using var anchor = release.StartShard(3, program: null, "--balancer-addr", $"127.0.0.1:{ports[0]}");
        using var other = release.StartShard(4, program: null, "--balancer-addr", $"127.0.0.1:{ports[1]}");
        NodeProcess[] shards = [anchor, other];
        Waiting.Until(
            () => shards.All(static shard => UpgradeSteps.Ask(shard, "CLUSTER", "INFO").Text.Contains("cluster_state:ok", StringComparison.Ordinal)),
            "the shards do not find each other");
        Assert.All(ports, port => Assert.Equal(
            File.ReadAllText(release["anchor-expected"]), Tool.RunOk("redis-cli", ["-p", $"{port}", "--csv"], File.ReadAllBytes(release["anchor-reads"])).Text));
        Assert.StartsWith("-ANCHORED", UpgradeSteps.Ask(other, "GET", "counter").ToString(), StringComparison.Ordinal);

        // The recorded fences do not stop a new link.
        using var client = new RespClient(ports[1], TimeSpan.FromSeconds(60));
        Assert.Equal(":5", client.Text("INCR", "counter"));
    }

    /// <summary>Lifts the rate that holds up the second move, and waits for its success.</summary>
    internal static void FinishMove(NodeProcess source)
    {
        using var client = source.Connect(TimeSpan.FromSeconds(60));
        Waiting.Until(() => client.Text("CONFIG", "SET", "slot-move-rate", "0") == "+OK", "the source takes no write");
        Waiting.Until(() => client.Call("INFO", "moves").Text.Contains("move_jobs:0\r", StringComparison.Ordinal), "the move does not end");
        var jobs = client.Text("CLUSTER", "GETSLOTMIGRATIONS");
        Assert.True(jobs.Split("success").Length == 3, jobs);
    }

    /// <summary>The shard serves the slots of <c>b</c> and <c>c</c>.</summary>
    private static void AssertScriptsKeepTheirRule(NodeProcess shard, RespClient client, bool isLoose)
    {
        const string TwoSlots = "#!lua\nredis.call('DEL', '{b}none') return redis.call('DEL', '{c}none')";
        if (isLoose)
        {
            _ = shard.LogWith("CONFIG SET script-slots strict gives it Redis's rule");
            Assert.Equal(":0", client.Text("EVAL", TwoSlots, "0"));
            _ = shard.LogWith($"The script {client.Call("SCRIPT", "LOAD", TwoSlots).Text} has used a second slot");
            Assert.Equal("+OK", client.Text("CONFIG", "SET", "script-slots", "strict"));
        }

        Assert.StartsWith("-ERR Script attempted to access keys that do not hash", client.Text("EVAL", TwoSlots, "0"), StringComparison.Ordinal);
    }
}
