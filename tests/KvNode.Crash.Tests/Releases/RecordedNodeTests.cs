using KvNode.Testing;
using static KvNode.Crash.Tests.RecordedRelease;

namespace KvNode.Crash.Tests;

/// <summary>Today's program on the directories and backups of single nodes of each release.</summary>
public sealed class RecordedNodeTests
{
    [Theory]
    [InlineData(First, "stopped")]
    [InlineData(First, "killed")]
    [InlineData(First, "unflushed")]
    [InlineData(First, "apart")]
    [InlineData(Second, "stopped")]
    [InlineData(Second, "killed")]
    [InlineData(Second, "unflushed")]
    [InlineData(Second, "apart")]
    [InlineData(Third, "stopped")]
    [InlineData(Third, "killed")]
    [InlineData(Third, "unflushed")]
    [InlineData(Third, "apart")]
    [InlineData(Fourth, "stopped")]
    [InlineData(Fourth, "killed")]
    [InlineData(Fourth, "unflushed")]
    [InlineData(Fourth, "apart")]
    [InlineData(Fifth, "stopped")]
    [InlineData(Fifth, "killed")]
    [InlineData(Fifth, "unflushed")]
    [InlineData(Fifth, "apart")]
    [InlineData(Sixth, "stopped")]
    [InlineData(Sixth, "killed")]
    [InlineData(Sixth, "unflushed")]
    [InlineData(Sixth, "apart")]
    [InlineData(Seventh, "stopped")]
    [InlineData(Seventh, "killed")]
    [InlineData(Seventh, "unflushed")]
    [InlineData(Seventh, "apart")]
    [InlineData(Eighth, "stopped")]
    [InlineData(Eighth, "killed")]
    [InlineData(Eighth, "unflushed")]
    [InlineData(Eighth, "apart")]
    public void DirectoryIsSoundAndOpensWhole(string version, string name)
    {
        using var release = new RecordedRelease(version);
        var before = release.Listing(name);
        release.AssertSound(name);
        Assert.Equal(before, release.Listing(name));

        using var node = release.Start(name);
        release.AssertHasAll(node);
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("SET", "new", "1"));
        Assert.True(client.Call("GETREV", "new")[1].Integer > client.Call("GETREV", "user:1")[1].Integer);
        Assert.Equal(":1", client.Text("DEL", "new"));
        node.Kill9();

        release.AssertSound(name);
        using var again = node.Restart();
        release.AssertHasAll(again);
    }

    [Theory]
    [InlineData(First)]
    [InlineData(Second)]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void NodeThatWaitedToBeAddedCanBeAdded(string version)
    {
        using var release = new RecordedRelease(version);
        release.AssertSound("waiting");
        using var leader = release.Start("stopped");
        using var waiting = release.Start("waiting", "--join", "wait");
        using var client = leader.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal("+OK", client.Text("RAFTADDPEER", $"127.0.0.1:{waiting.Port}"));
        release.AssertHasAll(waiting);
    }

    [Theory]
    [InlineData(First)]
    [InlineData(Second)]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void BackupLoadsWhole(string version)
    {
        using var release = new RecordedRelease(version);
        var backup = Assert.Single(Directory.GetDirectories(release["stopped/snapshots"]));
        var commands = Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", backup]).Output;
        using var node = release.Start("new", version is First or Second or Third or Fourth ? [] : ["--databases", "400", "--collection-order", "redis"]);
        Assert.Contains("errors: 0,", Tool.RunOk("redis-cli", ["-p", node.Port.ToString(), "--pipe"], commands).Text, StringComparison.Ordinal);
        release.AssertHasAll(node, isExport: true);
    }

    [Theory]
    [InlineData(First)]
    [InlineData(Second)]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void BackupIsRestoredWhole(string version)
    {
        using var release = new RecordedRelease(version);
        var backup = Assert.Single(Directory.GetDirectories(release["stopped/snapshots"]));
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", "-", "--data", release["new"]], File.ReadAllBytes(Path.Combine(backup, "state.bin")));
        release.AssertSound("new");
        using var node = release.Start("new");
        release.AssertHasAll(node);
        using var joined = release.Start("joined", "--join", $"127.0.0.1:{node.Port}");
        release.AssertHasAll(joined);
    }

    [Theory]
    [InlineData(First)]
    [InlineData(Second)]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void BothDirectoriesLeadToEarlierAndNewBackups(string version)
    {
        using var release = new RecordedRelease(version);
        Assert.Contains("\nsnapshot ", release.Check("apart").Text, StringComparison.Ordinal);
        using var node = release.Start("apart");
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
        string[] NamesIn(string place) => [.. Directory.GetDirectories(release[$"{place}/snapshots"]).Select(Path.GetFileName).Order()!];
        Assert.Equal(2, NamesIn("apart").Length);
        Assert.Equal(NamesIn("apart"), NamesIn("apart-log"));
    }

    [Theory]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void NodeKnowsTheRedisFileThatItHasLoaded(string version)
    {
        using var release = new RecordedRelease(version);
        using (var node = release.Start("swapped"))
        {
            using var client = node.Connect(TimeSpan.FromSeconds(60));
            Assert.Equal("42", client.Call("GET", "counter").Text);
        }

        File.AppendAllText(release["swapped/dump.rdb"], "changed");
        var refusal = Assert.Throws<NodeStartException>(() => release.Start("swapped").Dispose());
        Assert.Contains("dump.rdb' has changed", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void NodeKeepsTheOffsetOfItsClock(string version)
    {
        using var release = new RecordedRelease(version);
        using var node = release.Start("stepped");
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal(File.ReadAllText(release["stepped-expected"]).Trim(), $"{client.Call("PEXPIRETIME", "timed").Integer}");
    }

    [Fact]
    public void RecoverTakesAMemberOfTheFirstRelease()
    {
        using var release = new RecordedRelease(First);
        _ = Tool.RunOk(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", release["node2"]]);
        using var node = release.Start("node2");
        release.AssertHasAll(node);
    }

    [Fact]
    public void JoinFlagDoesNotTakeConvertedDataForAnUnusedCluster()
    {
        using var release = new RecordedRelease(First);
        using var other = release.Start("unflushed", "--join", "wait");
        using var node = release.Start("stopped", "--join", $"127.0.0.1:{other.Port}");
        release.AssertHasAll(other);
        release.AssertHasAll(node);
    }
}
