using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.StoreFaults;
using static KvNode.Cluster.Tests.RepairTests;

namespace KvNode.Cluster.Tests;

/// <summary>A repair replaces no right copy, costs no quorum, locks out no user, and ends also when several members need one.</summary>
public sealed class HarmlessRepairTests
{
    private const string Repairing = "serves no client until it has repaired its store";

    private static readonly string[] Keys = ["key0", "key1", "key2"];

    [Theory]
    [InlineData("join")]
    [InlineData("catch-up")]
    [InlineData("repair")]
    public void ACopyOfAWrongStoreDoesNotOutvoteTheRightOne(string way)
    {
        using var cluster = StartFilled();
        var wrong = MakeOneDiffer(cluster);
        var (right, copy) = (cluster.Nodes.First(node => node != wrong), cluster.Nodes.Last(node => node != wrong));
        GiveUpLog(cluster, wrong);
        Lead(cluster, wrong);
        CopyLeader(cluster, copy, right, way);
        Assert.Equal("103", ReadLocally(copy, "counter"));
        RequireDisputed(cluster, right);

        // The source lasts through a restart. The wrong member then gets its own store back under a new id, by way of the copy.
        copy.RestartWith();
        Lead(cluster, copy);
        CopyLeader(cluster, wrong, right, "join");
        right.RestartWith();
        RequireDisputed(cluster, right);
        if (way != "join")
        {
            return;
        }

        Assert.Contains("RAFT TRANSFER, and replace those that differ from it by empty nodes", right.Process.ErrorText, StringComparison.Ordinal);
        Lead(cluster, right);
        CopyLeader(cluster, wrong, right, "join");
        CopyLeader(cluster, copy, right, "join");
        Assert.All(cluster.Nodes, node => WaitForCleanPass(cluster, node));
        Assert.All(cluster.Nodes, static node => Assert.Equal("3", ReadLocally(node, "counter")));

        // That pass has given the two copies their votes.
        var differing = MakeOneDiffer(cluster);
        cluster.WaitUntil(() => ScrubUntil(differing, "The store is repaired"), "the copies have no votes");
    }

    [Fact]
    public void AServingMemberRepairsOnlyWhenTheQuorumCanDoWithoutIt()
    {
        using var cluster = StartFilled();
        var leader = cluster.WaitForLeader();
        var node = cluster.SomeFollower(leader);
        var third = cluster.Nodes.Single(other => other != leader && other != node);
        _ = third.Terminate();
        RepairTests.Rot(node);
        cluster.WaitUntil(() => ReadLocally(node, "victim").StartsWith("-CORRUPT ", StringComparison.Ordinal), "no damage");
        _ = node.Process.LogWith($"the voter {third.Advertised} is down, so the quorum needs this node");
        cluster.WaitUntil(() => Ask(node, "SET", "still", "served").ToString() == "+OK", "the member does not serve");
        Assert.False(File.Exists(Path.Combine(node.Data, "repair")));

        third.Start();
        RequireRepaired(cluster, node);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ADeletionOfEachMembersRottenKeyEndsByItself(bool isOneBit)
    {
        using var cluster = StartWithRottenKeys(isOneBit);
        SendToStuck(cluster, ["DEL", .. Keys.Select(static key => (RespArgument)key)]);
        WaitForLines(cluster, Repairing, members: 3);
        WaitForLines(cluster, "This node tries its old store", members: 1);
        WaitForLines(cluster, "The old store has taken all writes", members: 1);
        WaitForLines(cluster, "The store is repaired", members: 2);
        Assert.All(cluster.Nodes, node => WaitForCleanPass(cluster, node));
        Assert.All(cluster.Nodes, static node => Assert.Equal((1, "kept"), (Ask(node, "DBSIZE").Integer, Ask(node, "GET", "intact").Text)));
        _ = Assert.Single(cluster.Nodes, static node => node.AllLog().Contains("This node tries its old store", StringComparison.Ordinal));
        Assert.DoesNotContain(cluster.Nodes, static node => File.Exists(Path.Combine(node.Data, "fallback")));
        cluster.RequireEqualAndSound();
    }

    [Fact]
    public void AWriteThatNeedsEachMembersRottenValueIsNotSkippedAndTheLogNamesSalvage()
    {
        using var cluster = StartWithRottenKeys(isOneBit: true);
        SendToStuck(cluster, ["BITOP", "OR", "all", .. Keys.Select(static key => (RespArgument)key)]);
        WaitForLines(cluster, Repairing, members: 3);
        WaitForLines(cluster, "This node tries its old store", members: 3);
        WaitForLines(cluster, "All have damage", members: 3);
        var node = cluster.Nodes[0];
        var paths = Regex.Match(node.AllLog(), "All have damage.*'kvnode salvage ([^ ]*) ([^ ]*)'").Groups;
        Assert.All(cluster.Nodes, static member => Assert.Equal(ExitCodes.Success, member.Terminate()));

        var salvage = Tool.Run(Repository.NodeBinary, ["salvage", paths[1].Value, paths[2].Value]);
        Assert.True(salvage.Text.Contains("kvnode restore", StringComparison.Ordinal), salvage.Text + salvage.Errors);
        using var directory = new TempDirectory("salvaged");
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", paths[2].Value, "--data", directory.Sub("data")]);
        using var restored = NodeProcess.Start(directory.Sub("data"));
        using var client = restored.Connect();
        Assert.Equal(("kept", 2), (client.Call("GET", "intact").Text, client.Call("EXISTS", "key0", "key1", "key2", "all").Integer));
    }

    [Fact]
    public void ADamagedMemberSendsItsSnapshotAfterTheAdvisedSteps()
    {
        using var cluster = StartWithRottenKeys(isOneBit: true);
        var serving = cluster.Nodes[2];
        Assert.StartsWith("-CORRUPT ", ReadLocally(serving, Keys[2]), StringComparison.Ordinal);
        SendToStuck(cluster, ["DEL", Keys[0], Keys[1]]);
        WaitForLines(cluster, Repairing, members: 2);
        WaitForLines(cluster, $"{serving.Advertised} is damaged too. Overwrite the keys that its log names with SET, and then restart it", members: 2);
        cluster.WaitUntil(() => Ask(serving, "SET", Keys[2], "new").ToString() == "+OK", "no write");
        serving.RestartWith();
        WaitForLines(cluster, "The store is repaired", members: 2);
    }

    [Fact]
    public void ARepairingMemberKnowsAUserOfTheMomentBefore()
    {
        using var cluster = Start(1);
        var node = cluster.Nodes[0];
        _ = Ask(node, "SET", Keys[0], ValueOf(0));
        var other = cluster.Join();
        Rot(cluster, isOneBit: true, node, other);
        Lead(cluster, node);

        // The other member stays in its repair too, so only this node's own file can tell.
        Assert.Equal("+OK", Ask(node, "ACL", "SETUSER", "monitor", "on", ">secret", "+info").ToString());
        SendToStuck(cluster, ["APPEND", Keys[0], "!"]);
        string? reply = null;
        cluster.WaitUntil(() => (reply = LogInWhileRepairing(node, "monitor")) is not null, "no repair");
        Assert.Equal("+OK", reply);
    }

    [Fact]
    public void ARepairingMemberFollowsTheLeadersUsers()
    {
        using var cluster = Start(1);
        var leader = cluster.Nodes[0];
        _ = Ask(leader, "SET", Keys[0], ValueOf(0));
        var node = cluster.Join();

        // The leader knows of damage, so it sends no snapshot.
        Rot(cluster, isOneBit: true, leader);
        _ = node.Terminate();
        Assert.StartsWith("-CORRUPT ", ReadLocally(leader, Keys[0]), StringComparison.Ordinal);
        File.WriteAllBytes(FileOf(node), new byte[8192]);
        node.Start();
        cluster.WaitUntil(() => !Ask(leader, "ACL", "SETUSER", "monitor", "on", ">secret", "+info", $"~{new string('k', 40_000)}").IsError, "no write");
        cluster.WaitUntil(() => TryLead(leader) && LogInWhileRepairing(node, "monitor") == "+OK", "the new user is unknown");
        Assert.Equal(1, Ask(leader, "ACL", "DELUSER", "monitor").Integer);
        cluster.WaitUntil(() => LogInWhileRepairing(node, "monitor")?.StartsWith("-WRONGPASS", StringComparison.Ordinal) == true, "the deleted user stays");
    }

    private static string ValueOf(int key) => $"the value of number {key}";

    private static void Lead(Harness.Cluster cluster, ClusterNode node) => cluster.WaitUntil(() => TryLead(node), $"{node} does not lead");

    private static bool TryLead(ClusterNode node) =>
        node.TryInfo()?.IsLeader == true || !Ask(node, "RAFT", "TRANSFER", node.Advertised).IsError;

    private static void CopyLeader(Harness.Cluster cluster, ClusterNode node, ClusterNode third, string way)
    {
        var leader = cluster.WaitForLeader();
        _ = node.Terminate();
        if (way == "join")
        {
            node.Arguments = ClusterOptions.Small;
            cluster.ReplaceInPlace(node);
        }
        else if (way == "catch-up")
        {
            var last = leader.TryInfo()!.LastLog;
            using var client = new RetryingClient(() => [leader]);
            cluster.WaitUntil(
                () =>
                {
                    _ = client.Pipeline([["SET", "bulk", Convert.ToHexString(System.Security.Cryptography.RandomNumberGenerator.GetBytes(300_000))]]);
                    return !Ask(leader, "RAFTSHRINKLOG").IsError && leader.TryInfo()!.FirstLog > last + 1;
                },
                "the leader keeps its log");
            node.Start();
        }
        else
        {
            // A repair prefers a follower's snapshot.
            Lead(cluster, third);
            File.WriteAllBytes(FileOf(node), new byte[8192]);
            node.Start();
            cluster.WaitUntil(() => node.Process.ErrorText.Contains("The store is repaired", StringComparison.Ordinal), $"{node} is not repaired");
        }

        _ = cluster.WaitUntilLevel();
        cluster.WaitUntil(() => File.Exists(Path.Combine(node.Data, "source")) && !Ask(node, "EXISTS", "key").IsError, $"{node} has got no snapshot");
    }

    /// <summary>A whole pass of all three members ends with the right store in its place.</summary>
    private static void RequireDisputed(Harness.Cluster cluster, ClusterNode right)
    {
        cluster.WaitUntil(() => ScrubUntil(right, "differs from a majority") || Field(right, "scrub_last_pass_members") == "3", "no pass");
        Assert.Equal(("disputed", "3"), (Field(right, "store_health"), ReadLocally(right, "counter")));
        Assert.False(File.Exists(Path.Combine(right.Data, "repair")));
    }

    /// <summary>The intact key comes first, because a node looks at its first key by itself, and would begin a repair.</summary>
    private static Harness.Cluster StartWithRottenKeys(bool isOneBit)
    {
        var cluster = Start(3);
        using var client = new RetryingClient(() => cluster.Nodes);
        _ = client.Pipeline([["SET", "intact", "kept"], .. Keys.Select(static (key, i) => (RespArgument[])["SET", key, ValueOf(i)])]);
        Rot(cluster, isOneBit, [.. cluster.Nodes]);
        return cluster;
    }

    /// <summary>Each node gets damage in the value of its own number, or else in the first one.</summary>
    private static void Rot(Harness.Cluster cluster, bool isOneBit, params ClusterNode[] nodes)
    {
        _ = cluster.WaitUntilLevel();
        foreach (var node in nodes)
        {
            Assert.Equal(ExitCodes.Success, node.Terminate());
            var value = ValueOf(nodes.Length == Keys.Length ? node.Index : 0);
            FlipIn(node, value);
            if (!isOneBit)
            {
                FlipIn(node, value[4..]);
            }

            node.Start();
        }

        cluster.WaitUntil(() => cluster.Nodes.All(static node => !Ask(node, "SET", "intact", "kept").IsError), "not all serve");
    }

    private static void SendToStuck(Harness.Cluster cluster, RespArgument[] command)
    {
        try
        {
            _ = Ask(cluster.WaitForLeader(), command);
        }
        catch (Exception e) when (e is IOException or TimeoutException)
        {
            // The member has stopped at the write.
        }
    }

    private static void WaitForLines(Harness.Cluster cluster, string line, int members)
    {
        for (var count = 1; count <= members; count++)
        {
            cluster.WaitUntil(() => cluster.Nodes.Count(node => node.Process.ErrorText.Contains(line, StringComparison.Ordinal)) >= count, $"fewer than {count} logs have '{line}'");
        }
    }

    /// <returns>Null: the node does not repair its store.</returns>
    private static string? LogInWhileRepairing(ClusterNode node, string user)
    {
        try
        {
            using var client = Connect(node);
            var reply = client.Text("AUTH", user, "secret");
            return client.Text("INFO", "persistence").Contains("store_health:repairing", StringComparison.Ordinal) ? reply : null;
        }
        catch (Exception e) when (e is IOException or TimeoutException or System.Net.Sockets.SocketException)
        {
            return null;
        }
    }
}
