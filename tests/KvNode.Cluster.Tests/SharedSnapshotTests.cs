using System.Globalization;
using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;

namespace KvNode.Cluster.Tests;

/// <summary>Two nodes join by one copy of the state, on slow links, and one of the three is killed meanwhile.</summary>
public sealed partial class SharedSnapshotTests
{
    private const int Keys = 160;
    private const int ValueBytes = 100_000;
    private const int SlowBytesPerSecond = 2_000_000;

    [Theory]
    [InlineData("the first joiner")]
    [InlineData("the leader")]
    [InlineData("the leader, between the two")]
    public void TwoJoinersGetTheWholeStateWhoeverIsKilled(string victim)
    {
        using var cluster = Harness.Cluster.Start(1);
        var (leader, first, _) = BeginTwoJoins(cluster, keysBetween: 0);
        if (victim == "the leader, between the two")
        {
            cluster.Links[leader.Index, first.Index].Heal();
            cluster.WaitForVoters(2);
        }

        var killed = victim == "the first joiner" ? first : leader;
        killed.Kill9();
        killed.Start(killed == leader ? null : leader.Advertised);
        Finish(cluster);
    }

    [Fact]
    public void TheLaterJoinerSharesTheCopyAndSurvivesAKillBeforeItsLogNamesIt()
    {
        using var cluster = Harness.Cluster.Start(1);
        var (leader, first, second) = BeginTwoJoins(cluster, keysBetween: 60);

        // The link is still busy with the log between the snapshot and the entry that adds the node.
        cluster.Links[leader.Index, second.Index].BytesPerSecond = 8 * SlowBytesPerSecond;
        cluster.WaitUntil(() => Installed().IsMatch(second.AllLog()), "the second joiner gets no snapshot");
        second.Kill9();
        second.Start(leader.Advertised);
        Finish(cluster);

        Assert.Equal(2, leader.AllLog().Split("it is sent a snapshot").Length - 1);
        Assert.Equal(Installed().Match(first.Process.LogWith("took over a snapshot")).Value, Assert.Single(Installed().Matches(second.AllLog())).Value);
    }

    /// <summary>The second joiner is added after the snapshot was taken.</summary>
    private static (ClusterNode Leader, ClusterNode First, ClusterNode Second) BeginTwoJoins(Harness.Cluster cluster, int keysBetween)
    {
        var leader = cluster.WaitForLeader();
        Write(leader, Keys);
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "RAFTSHRINKLOG").ToString());
        var first = BeginJoin(cluster, leader);
        Write(leader, keysBetween);
        var second = BeginJoin(cluster, leader);
        var info = leader.TryInfo()!.Fields;
        Assert.Equal("2", info["raft_transfers"]);
        Assert.Matches(Transfer(), info["raft_transfer1"]);
        _ = Assert.Single(Copies(leader));
        return (leader, first, second);
    }

    private static void Finish(Harness.Cluster cluster)
    {
        cluster.Links.HealAll();
        cluster.WaitForVoters(3);
        cluster.RequireEqualStates();
        Assert.Equal(Keys, Harness.Cluster.Ask(cluster.WaitForLeader(), "DBSIZE").Integer);
        cluster.WaitUntil(() => cluster.Nodes.All(static node => Copies(node).Length == 0), "a copy stays");
    }

    private static string[] Copies(ClusterNode node) => Directory.GetFiles(node.Data, "outgoing-*");

    /// <summary>Starts a node on a slow link, and waits until it shows the first bytes of its snapshot.</summary>
    private static ClusterNode BeginJoin(Harness.Cluster cluster, ClusterNode leader)
    {
        var node = cluster.Add();
        var link = cluster.Links[leader.Index, node.Index];
        link.BytesPerSecond = SlowBytesPerSecond;
        node.Start(leader.Advertised);
        cluster.WaitUntil(() => ReceivedBytes(node) > 0, $"{node} shows no progress");
        link.BytesPerSecond = SlowBytesPerSecond / 20;
        return node;
    }

    private static long ReceivedBytes(ClusterNode node) =>
        Transfer().Match(node.TryInfo()?.Fields.GetValueOrDefault("raft_transfer0") ?? "") is { Success: true } match
            ? long.Parse(match.Groups["bytes"].Value, CultureInfo.InvariantCulture)
            : 0;

    private static void Write(ClusterNode leader, int keys)
    {
        using var client = Harness.Cluster.Connect(leader, TimeSpan.FromSeconds(60));
        var random = new Random(keys);
        var value = new byte[ValueBytes];
        for (var i = 0; i < keys; i++)
        {
            random.NextBytes(value);
            Assert.Equal("+OK", client.Text("SET", $"k{i:d4}", value));
        }
    }

    [GeneratedRegex(@"^stage=(?:send|receive),peer=\w+,index=\d+,bytes=(?<bytes>\d+),total_bytes=\d{8},percent=\d+,seconds_left=-?\d+$", RegexOptions.None, 60_000)]
    private static partial Regex Transfer();

    [GeneratedRegex(@"took over a snapshot of entry \d+", RegexOptions.None, 60_000)]
    private static partial Regex Installed();
}
