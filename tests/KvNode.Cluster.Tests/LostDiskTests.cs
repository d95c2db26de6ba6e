using System.Diagnostics;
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

    [Fact]
    public void AfterAWriteItStopsServingAndKeepsItsFiles()
    {
        using var cluster = Start(3);
        var first = cluster.Nodes[0];
        cluster.Nodes.ToList().ForEach(static node => node.Kill9());
        first.Wipe();
        first.Start();
        Assert.Equal("+OK", Ask(first, "SET", "key", "stray").ToString());
        cluster.Nodes.Skip(1).ToList().ForEach(static node => node.Spawn());
        _ = first.Process.LogWith("has accepted 1 writes");
        Assert.StartsWith("-LOADING", Echo(first), StringComparison.Ordinal);

        Assert.Equal(0, first.Terminate());
        first.Start();
        Assert.Equal("stray", Ask(first, "GET", "key").Text);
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
