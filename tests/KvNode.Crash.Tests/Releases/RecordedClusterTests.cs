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
    public void MembersEndWithOneStateAndWithoutTheUncommittedWrite(string version)
    {
        using var release = new RecordedRelease(version);
        release.AssertSound("node1");
        release.AssertSound("node2");
        release.AssertSound("node3");
        using (var alone = release.StartMember(1, flags: ["--consistency", "low"]))
        {
            using var client = alone.Connect();
            Assert.Equal("value-3", client.Call("GET", "user:3").Text);
            Assert.True(client.Call("GET", "uncommitted").IsNull);
            alone.Kill9();
        }

        using var second = release.StartMember(2);
        using var third = release.StartMember(3);
        release.AssertHasAll(third);
        using var first = release.StartMember(1);
        release.AssertHasAll(first);
        release.AssertHasAll(second);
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

    [Fact]
    public void AFeedIsRefusedUntilTheLastMemberIsUpgraded()
    {
        using var release = new RecordedRelease(Third);
        using var second = release.StartMember(2);
        using var third = release.StartMember(3);
        release.AssertHasAll(third);
        Assert.Contains("needs cluster level 3", Create(), StringComparison.Ordinal);
        using var first = release.StartMember(1);
        Waiting.Until(() => Create() == "+OK", "the upgraded cluster refuses the feed");
        AssertOneState(first, second, third);

        string Create()
        {
            using var client = third.Connect(TimeSpan.FromSeconds(60));
            return client.Text("FEED", "CREATE", "feed of all keys", "");
        }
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
