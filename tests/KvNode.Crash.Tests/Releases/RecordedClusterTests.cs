using KvNode.Commands;
using KvNode.Commands.Types;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using static KvNode.Crash.Tests.RecordedRelease;

namespace KvNode.Crash.Tests;

/// <summary>Today's program on the three members of a cluster of each release. Each had applied and flushed to another position.</summary>
public sealed class RecordedClusterTests
{
    [Theory]
    [InlineData(First)]
    [InlineData(Second)]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void MembersEndWithOneStateAndWithoutTheUncommittedWrite(string version)
    {
        using var release = new RecordedRelease(version);
        release.AssertSound("node1");
        release.AssertSound("node2");
        release.AssertSound("node3");
        using (var alone = release.StartMember(1, flags: ["--consistency", "low", "--leader-wait", "500"]))
        {
            if (UpgradeSteps.Info(alone, "raft_cluster_level") < ClusterLevel.Minimum)
            {
                Assert.StartsWith("-LOADING This node serves once a quorum", UpgradeSteps.Ask(alone, "GET", "user:3").ToString(), StringComparison.Ordinal);
            }
            else
            {
                Assert.Equal("value-3", UpgradeSteps.Ask(alone, "GET", "user:3").Text);
                Assert.True(UpgradeSteps.Ask(alone, "GET", "uncommitted").IsNull);
            }

            alone.Kill9();
        }

        using var second = release.StartMember(2);
        using var third = release.StartMember(3);
        release.AssertHasAll(third);

        // The absent member keeps the cluster at the minimum, because it may come back with a hold.
        Assert.Equal(ClusterLevel.Minimum, UpgradeSteps.Info(third, "raft_cluster_level"));
        using var first = release.StartMember(1);
        release.AssertHasAll(first);
        release.AssertHasAll(second);
        UpgradeSteps.WaitForTodaysLevel(first, second, third);
        AssertOneState(first, second, third);
    }

    [Fact]
    public void AMemberHealsALogThatHasLostTheJoinOfAnother()
    {
        using var release = new RecordedRelease(Seventh);
        release.DamageLogOfSecondMember();
        using var first = release.StartMember(1);
        using var third = release.StartMember(3);
        using var second = release.StartMember(2);
        _ = second.LogWith("has set the damaged files aside");
        UpgradeSteps.Lead(second);

        // The first member was in the quorum, so its last write is committed now.
        Waiting.Until(() => !UpgradeSteps.Ask(second, "DEL", "uncommitted").IsError, "the healed member takes no write");
        release.AssertHasAll(second);
        AssertOneState(first, second, third);
    }

    /// <summary>At level 5, the script gave the samples of a series to a user who may only write it.</summary>
    [Fact]
    public void AnAbsentMemberKeepsNoFaultOfItsLevelAlive()
    {
        using var release = new RecordedRelease(Sixth);
        using var second = release.StartMember(2);
        using var third = release.StartMember(3);
        release.AssertHasAll(third);
        _ = third.LogWith($"the cluster level has risen from 5 to {ClusterLevel.Minimum}");

        using var client = third.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal(["+OK", "+OK"], [client.Text("TS.CREATE", "pay:a"), client.Text("TS.CREATE", "own:a")]);
        Assert.Equal("+OK", client.Text("ACL", "SETUSER", "sensor", "on", ">secret", "%W~pay:*", "~own:*", "+@all"));
        Assert.Equal("+OK", client.Text("AUTH", "sensor", "secret"));
        const string Script = "return redis.call('TS.CREATERULE', 'pay:a', 'own:a', 'AGGREGATION', 'last', 1)";
        Assert.Contains("No permissions to access a key", client.Text("EVAL", Script, 0), StringComparison.Ordinal);
    }

    /// <summary>Compares the backups of all nodes at one position: keys, revisions, clock and the engine's own state.</summary>
    internal static void AssertOneState(params NodeProcess[] nodes)
    {
        (ulong Index, string Content)[] states = [];
        Waiting.Until(
            () =>
            {
                states = [.. nodes.Select(StateOf)];
                return states.All(state => state.Index == states[0].Index);
            },
            "the nodes do not reach one position");
        Assert.All(states, state => Assert.Equal(states[0].Content, state.Content));
    }

    private static (ulong Index, string Content) StateOf(NodeProcess node)
    {
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
        var newest = Directory.GetDirectories(Path.Combine(node.Options.DataDirectory, "snapshots"))
            .MaxBy(static path => long.Parse(path.Split('-')[^1]))!;
        var bytes = File.ReadAllBytes(Path.Combine(newest, "state.bin"));
        using var reader = new SnapshotReader(new MemoryStream(bytes), DataTypes.Layouts);
        return (reader.Header.Index, Convert.ToHexString(System.Security.Cryptography.SHA256.HashData(bytes)));
    }
}
