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
    [InlineData("nobody")]
    [InlineData("the first joiner")]
    [InlineData("the second joiner")]
    [InlineData("the leader")]
    [InlineData("the leader, between the two")]
    public void TwoJoinersShareOneCopyAndGetTheWholeStateWhoeverIsKilled(string victim)
    {
        using var cluster = Harness.Cluster.Start(1);
        var leader = cluster.WaitForLeader();
        Fill(leader);

        // The second one is added after the snapshot was taken.
        var first = BeginJoin(cluster, leader);
        var second = BeginJoin(cluster, leader);
        Assert.Equal("2", leader.TryInfo()!.Fields["raft_transfers"]);
        Assert.Matches(Transfer(), leader.TryInfo()!.Fields["raft_transfer1"]);
        _ = Assert.Single(Copies(leader));
        if (victim == "the leader, between the two")
        {
            cluster.Links[leader.Index, first.Index].Heal();
            cluster.WaitForVoters(2);
        }

        if (victim != "nobody")
        {
            var killed = victim switch { "the first joiner" => first, "the second joiner" => second, _ => leader };
            killed.Kill9();
            killed.Start(killed == leader ? null : leader.Advertised);
        }

        cluster.Links.HealAll();
        cluster.WaitForVoters(3);
        cluster.RequireEqualStates();
        Assert.Equal(Keys, Harness.Cluster.Ask(second, "DBSIZE").Integer);
        cluster.WaitUntil(() => cluster.Nodes.All(static node => Copies(node).Length == 0), "a copy stays");
        if (victim == "nobody")
        {
            Assert.Equal(2, Regex.Count(leader.AllLog(), "it is sent a snapshot", RegexOptions.None, TimeSpan.FromMinutes(1)));
            Assert.Equal(Installed().Match(first.AllLog()).Value, Installed().Match(second.AllLog()).Value);
            Assert.Matches(Installed(), second.AllLog());
        }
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

    private static void Fill(ClusterNode leader)
    {
        using var client = Harness.Cluster.Connect(leader, TimeSpan.FromSeconds(60));
        var random = new Random(1);
        var value = new byte[ValueBytes];
        for (var i = 0; i < Keys; i++)
        {
            random.NextBytes(value);
            Assert.Equal("+OK", client.Text("SET", $"k{i:d4}", value));
        }

        Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
    }

    [GeneratedRegex(@"^stage=(?:send|receive),peer=\w+,index=\d+,bytes=(?<bytes>\d+),total_bytes=\d{8},percent=\d+,seconds_left=-?\d+$", RegexOptions.None, 60_000)]
    private static partial Regex Transfer();

    [GeneratedRegex(@"took over a snapshot of entry \d+", RegexOptions.None, 60_000)]
    private static partial Regex Installed();
}
