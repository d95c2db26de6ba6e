using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Flags of members that name settings of the cluster.</summary>
public sealed class SettingsTests
{
    [Theory]
    [InlineData("forward")]
    [InlineData("moved")]
    public void AnEditedFlagCountsOnceAndAJoinerChangesNothing(string follower)
    {
        string[] Flags(params string[] more) => [.. ClusterOptions.Small, "--follower", follower, .. more];
        using var cluster = Harness.Cluster.Start(2, new ClusterOptions { Arguments = Flags("--maxmemory", "1gb", "--rename-command", "KEYS", "") });
        var joiner = cluster.Add();
        joiner.Arguments = Flags("--maxmemory", "3gb");
        joiner.Start(cluster.WaitForLeader().Advertised);
        cluster.WaitForVoters(3);
        _ = joiner.Process.LogWith("other values than this node for: maxmemory");
        Assert.StartsWith("-ERR unknown command", Harness.Cluster.Ask(joiner, "KEYS", "*").ToString(), StringComparison.Ordinal);

        var edited = cluster.Nodes[1];
        edited.Kill9();
        edited.Arguments = Flags("--maxmemory", "2gb");
        edited.Start();
        if (follower == "moved")
        {
            cluster.WaitUntil(() => cluster.WaitForLeader() == edited || Harness.Cluster.Ask(edited, "RAFT", "TRANSFER", edited.Advertised).ToString() == "+OK", "no transfer");
        }

        _ = edited.Process.LogWith("has changed these settings of the cluster: maxmemory");
        joiner.Kill9();
        var portless = Tool.Run(Repository.NodeBinary, ["--port", "0", "--unixsocket", Path.Combine(joiner.Data, "s"), "--data", joiner.Data]);
        Assert.Equal(64, portless.ExitCode);
        joiner.Start();
        _ = joiner.Process.LogWith("other values than this node for: maxmemory");
        foreach (var node in cluster.Nodes)
        {
            cluster.WaitUntil(() => Harness.Cluster.Ask(node, "CONFIG", "GET", "maxmemory")[1].Text == $"{2L << 30}", "the edited flag does not count");
        }

        // A missing flag removes no rename.
        Assert.Contains("unknown command", Harness.Cluster.Ask(cluster.WaitForLeader(), "KEYS", "*").ToString(), StringComparison.Ordinal);
    }
}
