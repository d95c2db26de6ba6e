using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.LogDamage;

namespace KvNode.Cluster.Tests;

/// <summary>One bit flips in log entries that the node has applied.</summary>
public sealed class OldLogDamageTests
{
    private const string Value = "a value that is easy to find";

    // The store does not flush by itself, and the log stays.
    private static readonly string[] Flags = ["--wal-segment-size", "1mb", "--write-buffer", "64mb", "--log-keep", "64mb", "--scrub-interval", "0"];

    /// <summary>In the active segment, entries follow the damage that only the lagging follower can commit.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public void ALeaderSendsASnapshotToTheOnlyFollowerThatIsLeft(int laterMebibytes)
    {
        using var cluster = Start(3, new ClusterOptions { Arguments = Flags });
        var leader = cluster.WaitForLeader();
        var late = cluster.SomeFollower(leader);
        var third = cluster.Nodes.Single(node => node != leader && node != late);
        late.Kill9();
        Write(cluster.WaitForLeader(late), laterMebibytes);

        // The restart takes the entries out of memory.
        third.Kill9();
        Assert.Equal(ExitCodes.Success, leader.Terminate());
        leader.Start();
        cluster.WaitUntil(() => leader.TryInfo() is not null, "the node does not start");
        var segment = FlipIn(leader, Value);
        late.Start();

        cluster.WaitUntil(() => !Ask(late, "SET", "after", "1").IsError, "the two members do not serve");
        _ = leader.Process.LogWith(Dropped);
        Assert.Equal(Value, Ask(late, "GET", "victim").Text);

        // The command spares the wait for the next flush.
        cluster.WaitUntil(() => !Ask(leader, "RAFTSHRINKLOG").IsError && !File.Exists(segment), "the damaged segment stays");
        third.Start();
        cluster.RequireEqualAndSound();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public void TheScrubFindsItAndACrashThenLosesNothing(int laterMebibytes)
    {
        using var cluster = Start(1, new ClusterOptions { Arguments = Flags });
        var node = cluster.WaitForLeader();
        Write(node, laterMebibytes);
        var segment = FlipIn(node, Value);
        Assert.False(Ask(node, "RAFT", "SCRUB", 100).IsError);
        _ = node.Process.LogWith(Dropped);
        cluster.WaitUntil(() => !File.Exists(segment), "the damaged segment stays");

        Assert.False(Ask(node, "SET", "after", "1").IsError);
        var digest = DigestOf(node);
        node.Kill9();
        node.Start();
        Assert.Equal(digest, DigestOf(cluster.WaitForLeader()));
        cluster.RequireEqualAndSound();
    }

    /// <summary>A start reads the first segment, because it has an election.</summary>
    [Theory]
    [InlineData(50, false)]
    [InlineData(600, false)]
    [InlineData(600, true)]
    public void AStartOrARecoveryDropsIt(int offset, bool recovers)
    {
        using var cluster = Start(2, new ClusterOptions { Arguments = Flags });
        var leader = cluster.WaitForLeader();
        var node = cluster.SomeFollower(leader);
        Write(leader, laterMebibytes: 2);

        // A digest is a local read, and a follower applies a write after its acknowledgment.
        var digest = DigestOf(leader);
        _ = cluster.WaitUntilLevel();
        Assert.Equal(ExitCodes.Success, node.Terminate());
        Flip(Segments(node)[0], offset);
        Assert.Contains("the node drops them", Tool.Run(Repository.NodeBinary, ["check", node.Data]).Text, StringComparison.Ordinal);

        if (recovers)
        {
            leader.Kill9();
            var report = Tool.RunOk(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", node.Data, "--advertise", node.Advertised]);
            Assert.Contains(Dropped, report.Text, StringComparison.Ordinal);
            _ = Tool.RunOk(Repository.NodeBinary, ["check", node.Data]);
            return;
        }

        // One of two voters: the cluster serves only if it votes.
        node.Start();
        _ = node.Process.LogWith(Dropped);
        _ = cluster.WaitForLeader();
        Assert.Equal(digest, DigestOf(node));
        cluster.RequireEqualAndSound();
    }

    [Fact]
    public void AnArchiveThatLacksTheEntriesGetsAFullBackup()
    {
        using var folder = new TempDirectory("archive");
        var (link, target) = (folder.Sub("link"), Directory.CreateDirectory(folder.Sub("target")).FullName);
        Point(target);
        using var cluster = Start(1, new ClusterOptions { Arguments = [.. Flags, "--backup-to", link] });
        var node = cluster.WaitForLeader();
        _ = node.Process.LogWith("Archived a full backup");
        File.WriteAllText(folder.Sub("file"), "");
        Point(folder.Sub("file"));
        Write(node, laterMebibytes: 0);
        _ = FlipIn(node, Value);
        Point(target);

        _ = node.Process.LogWith(Dropped);
        _ = node.Process.LogWith("has a gap");
        cluster.WaitUntil(() => node.Process.ErrorText.Split("Archived a full backup").Length > 2, "no full backup closes the gap");
        var digest = DigestOf(node);
        Assert.Equal(ExitCodes.Success, node.Terminate());
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", target, "--data", folder.Sub("restored")]);
        using var restored = NodeProcess.Start(folder.Sub("restored"));
        Assert.Equal(digest, DigestOf(restored));

        // One step, as a mount is.
        void Point(string to)
        {
            _ = File.CreateSymbolicLink(link + ".new", to);
            _ = Tool.RunOk("mv", ["-T", link + ".new", link]);
        }
    }

    private static void Write(ClusterNode node, int laterMebibytes)
    {
        using var client = Connect(node, TimeSpan.FromSeconds(60));
        Assert.Equal("+OK", client.Text("SET", "victim", Value));
        for (var i = 0; i <= laterMebibytes * 16; i++)
        {
            Assert.Equal("+OK", client.Text("SET", $"key:{i}", new string('x', 60_000)));
        }

        Assert.Equal("+OK", client.Text("SET", "last", "1"));
    }
}
