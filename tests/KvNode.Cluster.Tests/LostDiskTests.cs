using System.Diagnostics;
using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>The first node of a cluster has no <c>--join</c>, and starts again with an empty disk.</summary>
public sealed class LostDiskTests
{
    private const string Secret = "0123456789abcdef0123456789abcdef";

    [Theory]
    [InlineData("--cluster-mode")]
    [InlineData($"--cluster-secret {Secret} --maxmemory 64mb")]
    public void ItRunsNoCommandOfAWaitingClientAndRejoins(string flags)
    {
        using var cluster = Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, .. flags.Split(' ')] });
        var first = cluster.Nodes[0];
        Assert.Equal("+OK", Ask(first, "ACL", "SETUSER", "default", "-echo").ToString());
        first.Kill9();
        first.Wipe();
        _ = cluster.WaitForLeader();

        // On a slow machine the node's wait may end before the first call.
        var clock = Stopwatch.StartNew();
        first.Spawn();
        _ = first.Process.LogWith("Listening on");
        Assert.True(Echo(first) != "\"ran\"" || clock.ElapsedMilliseconds >= 1500, first.AllLog());
        cluster.WaitUntil(() => Echo(first).StartsWith("-NOPERM", StringComparison.Ordinal), "it does not get the users of its cluster");
        cluster.WaitForVoters(3);
    }

    [Theory]
    [InlineData(true, "--maxmemory 64mb")]
    [InlineData(false, $"--cluster-secret {Secret}")]
    public void OnOneMachineItWaitsAsLongAsAMemberLives(bool membersReturn, string flags)
    {
        using var archive = new TempDirectory();
        using var cluster = Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, .. flags.Split(' '), "--backup-to", archive.Sub("archive")] });
        var first = cluster.Nodes[0];
        var others = cluster.Nodes.Skip(1).ToList();
        Assert.Equal("+OK", Ask(first, "ACL", "SETUSER", "default", "-echo").ToString());
        others.ForEach(static node => node.Pause());
        first.Kill9();
        first.Wipe();
        first.Spawn();
        _ = first.Process.LogWith("Listening on");
        first.Kill9();
        first.Spawn();
        _ = first.Process.LogWith("Listening on");
        Assert.Equal("+PONG", Ask(first, "PING").ToString());
        if (!membersReturn)
        {
            _ = first.Process.LogWith("has not called yet");
            others.ForEach(static node => node.Kill9());
            cluster.WaitUntil(() => Echo(first) == "\"ran\"", "it does not begin a new cluster");
            return;
        }

        Assert.NotEqual("\"ran\"", Echo(first));
        others.ForEach(static node => node.Resume());
        cluster.WaitUntil(
            () =>
            {
                var reply = Echo(first);
                Assert.NotEqual("\"ran\"", reply);
                return reply.StartsWith("-NOPERM", StringComparison.Ordinal);
            },
            "it does not get the users of its cluster");
        _ = Assert.Single(Directory.GetDirectories(archive.Sub("archive")));
        cluster.WaitForVoters(3);
    }

    [Theory]
    [InlineData("recover", false)]
    [InlineData("set-aside", true)]
    public void AfterAWriteItEndsHoweverLateItsClusterReturns(string remedy, bool isLate)
    {
        using var cluster = Start(3);
        var first = ServeAsSecondCluster(cluster, isLate);
        Assert.Equal(ExitCodes.JoinRefused, first.WaitForExit());

        // A supervisor starts it again.
        first.Spawn();
        Assert.Equal(ExitCodes.JoinRefused, first.WaitForExit());
        var command = Regex.Match(first.Process.ErrorText, $"'kvnode ({remedy} [^']*)'", RegexOptions.None, Regex.InfiniteMatchTimeout);
        _ = Tool.RunOk(Repository.NodeBinary, command.Groups[1].Value.Split(' '));
        first.Start();
        if (remedy == "recover")
        {
            _ = first.Process.LogWith("a node of another cluster");
            Assert.Equal("stray", Ask(first, "GET", "key").Text);
            return;
        }

        cluster.WaitUntil(() => first.TryInfo() is { Voters: 3 } && Ask(first, "GET", "key").ToString() == "\"own\"", "it does not return to its cluster");
        _ = Assert.Single(Directory.GetDirectories(first.Data, "aside-*"));
    }

    [Fact]
    public void InClusterModeItGivesUpItsSlotsAfterAWrite()
    {
        using var cluster = Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--cluster-mode"] });
        var first = ServeAsSecondCluster(cluster, isLate: true);
        _ = first.Process.LogWith("send CLUSTER ADDSLOTSRANGE 0 16383");
        Assert.StartsWith("CLUSTERDOWN", Ask(first, "GET", "key").Text, StringComparison.Ordinal);
        Assert.Equal("+OK", Ask(first, "CLUSTER", "ADDSLOTSRANGE", "0", "16383").ToString());
        Assert.Equal("stray", Ask(first, "GET", "key").Text);
    }

    /// <summary>The first node loses its disk while all are down, and takes a write. Then the others return.</summary>
    /// <param name="isLate">The node has restarted before that, so its cluster is no longer a new one.</param>
    private static ClusterNode ServeAsSecondCluster(Harness.Cluster cluster, bool isLate)
    {
        var first = cluster.Nodes[0];
        Assert.Equal("+OK", Ask(cluster.WaitForLeader(), "SET", "key", "own").ToString());
        cluster.Nodes.ToList().ForEach(static node => node.Kill9());
        first.Wipe();
        first.Start();
        Assert.Equal("+OK", Ask(first, "SET", "key", "stray").ToString());
        if (isLate)
        {
            Assert.Equal(ExitCodes.Success, first.Terminate());
            first.Start();
            Assert.Equal("stray", Ask(first, "GET", "key").Text);
        }

        cluster.Nodes.Skip(1).ToList().ForEach(static node => node.Spawn());
        return first;
    }

    private static string Echo(ClusterNode node)
    {
        try
        {
            return Ask(node, "ECHO", "ran").ToString();
        }
        catch (Exception e) when (e is IOException or System.Net.Sockets.SocketException)
        {
            return "the node restarts";
        }
    }
}
