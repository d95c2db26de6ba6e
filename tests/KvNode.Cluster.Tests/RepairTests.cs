using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.StoreFaults;

namespace KvNode.Cluster.Tests;

/// <summary>One member of three has a damaged store, or one that differs, and nobody helps it.</summary>
public sealed class RepairTests
{
    private const string Value = "a value that is easy to find";

    [Fact]
    public void TheFirstPassFindsARottenValueThatNobodyReads()
    {
        using var cluster = StartFilled(new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--scrub-interval", "86400"] });
        var node = cluster.SomeFollower(cluster.WaitForLeader());
        var id = node.TryInfo()!.NodeId;
        Rot(node);
        var pid = node.Pid;

        cluster.WaitUntil(() => Field(node, "scrub_last_pass_status") == "ok", "no clean pass");
        Assert.Contains("\"victim\" does not match its checksum", node.Process.ErrorText, StringComparison.Ordinal);
        RequireRepaired(cluster, node);
        Assert.Equal((id, pid, "3"), (node.TryInfo()!.NodeId, node.Pid, Field(node, "scrub_last_pass_members")));
        Assert.NotEqual("0", Field(node, "store_last_repair_time"));
        Assert.Empty(Directory.GetDirectories(Path.Combine(node.Data, "lmdb")));
        cluster.RequireEqualAndSound();
    }

    [Theory]
    [InlineData("zeros")]
    [InlineData("cut")]
    [InlineData("deleted")]
    public void AStoreThatDoesNotOpenIsRepairedUnderLoad(string damage) => Seeds.Run($"{nameof(AStoreThatDoesNotOpenIsRepairedUnderLoad)}({damage})", random =>
    {
        using var cluster = StartFilled();
        var node = cluster.WaitForLeader();
        GiveUpLog(cluster, node);
        var load = new HistoryLoad(cluster, random, new LoadOptions { Clients = 4 }).Start();
        load.WaitForProgress(100);
        node.Kill9();
        var bytes = File.ReadAllBytes(FileOf(node));
        File.WriteAllBytes(FileOf(node), damage == "zeros" ? new byte[bytes.Length] : bytes[..(bytes.Length / 2)]);
        if (damage == "deleted")
        {
            Directory.Delete(Path.Combine(node.Data, "lmdb"), recursive: true);
        }

        node.Start();
        RequireRepaired(cluster, node);
        load.StopAndCheck();
        cluster.RequireEqualAndSound();
    });

    [Fact]
    public void AMemberThatStopsRightAfterItsJoinCanBeRepaired()
    {
        using var cluster = Harness.Cluster.Start(2);
        Assert.Equal("+OK", Harness.Cluster.Ask(cluster.WaitForLeader(), "SET", "victim", Value).ToString());
        var node = cluster.Join();
        Assert.Equal(ExitCodes.Success, node.Terminate());
        File.WriteAllBytes(FileOf(node), new byte[8192]);
        node.Start();
        RequireRepaired(cluster, node);
    }

    [Fact]
    public void AWriteThatNeedsTheRottenValueIsAppliedAfterTheRepair()
    {
        using var cluster = StartFilled();
        var leader = cluster.WaitForLeader();
        var node = cluster.SomeFollower(leader);
        Rot(node);
        Assert.Equal(Value.Length + 1, Harness.Cluster.Ask(leader, "APPEND", "victim", "!").Integer);
        RequireRepaired(cluster, node, Value + "!");
        cluster.RequireEqualAndSound();
    }

    [Fact]
    public void AMemberThatHasMissedAWriteIsReplacedAndItsStoreIsKept()
    {
        using var cluster = StartFilled();
        var node = MakeOneDiffer(cluster);
        cluster.WaitUntil(() => ScrubUntil(node, "The store is repaired"), "no repair");
        RequireRepaired(cluster, node);
        Assert.Equal("3", Harness.Cluster.Ask(node, "GET", "counter").Text);

        var kept = Assert.Single(Directory.GetDirectories(Path.Combine(node.Data, "lmdb"), "differing-*"));
        Assert.Contains("key \"counter\" of database 0 has another value or revision", File.ReadAllLines(Path.Combine(kept, "differences.txt")));
        Assert.True(new FileInfo(Path.Combine(kept, "lmdb", "data.mdb")).Length > 0);
        Assert.All(cluster.Nodes.Where(other => other != node), static other => Assert.Equal("0", Field(other, "store_last_repair_time")));
        cluster.RequireEqualAndSound();
    }

    [Fact]
    public void WithoutAMajorityNothingIsReplaced()
    {
        using var cluster = StartFilled();
        var node = MakeOneDiffer(cluster);
        var leader = cluster.WaitForLeader();
        var third = cluster.Nodes.First(other => other != node && (leader == node || other != leader));
        var second = cluster.Nodes.Single(other => other != node && other != third);
        _ = third.Terminate();
        cluster.WaitUntil(() => ScrubUntil(node, "No majority agrees") && Field(second, "store_health") == "disputed", "no alert");
        Assert.Equal("disputed", Field(node, "store_health"));
        Assert.Contains("\"counter\"", Field(second, "store_finding"), StringComparison.Ordinal);
        Assert.All([node, second], static both => Assert.False(File.Exists(Path.Combine(both.Data, "repair"))));

        // Clients see only the leader's value.
        leader = cluster.WaitForLeader();
        var follower = leader == node ? second : node;
        Assert.Equal(ReadLocally(leader, "counter"), Harness.Cluster.Ask(leader, "GET", "counter").Text);
        Assert.All<RespArgument[]>(
            [["GET", "counter"], ["INCR", "counter"], ["SCAN", "0"], ["EVAL_RO", "return redis.call('GET', 'counter')", "0"]],
            command => Assert.StartsWith("CORRUPT this member differs", Harness.Cluster.Ask(follower, command).Text, StringComparison.Ordinal));
        Assert.Equal(["103", "3"], new[] { node, second }.Select(static both => ReadLocally(both, "counter")));
        Assert.Equal("OK", Harness.Cluster.Ask(follower, "SET", "other", "1").Text);

        third.Start();
        cluster.WaitUntil(() => ScrubUntil(node, "The store is repaired"), "the third member does not decide");
        WaitForCleanPass(cluster, second);
        WaitForCleanPass(cluster, node);
        Assert.Equal("3", Harness.Cluster.Ask(node, "GET", "counter").Text);
    }

    [Fact]
    public void ARepairingMemberVotesAndStoresEntries()
    {
        using var cluster = StartFilled();
        var leader = cluster.WaitForLeader();
        var node = cluster.SomeFollower(leader);
        var third = cluster.Nodes.Single(other => other != leader && other != node);

        // One member is down and the other knows of damage, so nobody can send a snapshot.
        _ = third.Terminate();
        _ = node.Terminate();
        Rot(leader);
        Assert.StartsWith("-CORRUPT ", ReadLocally(leader, "victim"), StringComparison.Ordinal);
        File.WriteAllBytes(FileOf(node), new byte[8192]);
        node.Start();
        cluster.WaitUntil(() => node.Process.ErrorText.Contains("no other member can send", StringComparison.Ordinal), "it does not wait");
        Assert.Equal(("repairing", "damaged"), (Field(node, "store_health"), Field(leader, "store_health")));
        Assert.StartsWith("-LOADING ", Harness.Cluster.Ask(node, "GET", "victim").ToString(), StringComparison.Ordinal);
        Assert.Contains("# Keyspace", Harness.Cluster.Ask(node, "INFO", "everything").Text, StringComparison.Ordinal);
        cluster.WaitUntil(() => Harness.Cluster.Ask(leader, "SET", "during", "the repair").ToString() == "+OK", "the two have no quorum");

        third.Start();
        RequireRepaired(cluster, node);
        RequireRepaired(cluster, leader);
        Assert.Equal("the repair", Harness.Cluster.Ask(node, "GET", "during").Text);
        cluster.RequireEqualAndSound();
    }

    [Fact]
    public async Task ARepairingMemberAnswersOnlyItsUsers()
    {
        using var cluster = Harness.Cluster.Start(2);
        var (first, node) = (cluster.Nodes[0], cluster.Nodes[1]);
        Assert.Equal("+OK", Harness.Cluster.Ask(first, "ACL", "SETUSER", "monitor", "on", ">secret", "+info", "+shutdown").ToString());
        Assert.Equal("+OK", Harness.Cluster.Ask(first, "ACL", "SETUSER", "default", "off").ToString());
        var users = Path.Combine(node.Data, "users");
        cluster.WaitUntil(() => File.Exists(users) && File.ReadAllText(users).Contains(Convert.ToHexString("off"u8), StringComparison.Ordinal), "the users are not noted");
        first.Kill9();
        node.Kill9();
        File.WriteAllBytes(FileOf(node), new byte[8192]);
        var port = Ports.Free();
        node.Arguments = [.. node.Arguments, "--http", $"127.0.0.1:{port}"];
        node.Spawn();
        _ = node.Process.LogWith("no other member can send");
        _ = node.Process.LogWith("Listening for HTTP");

        using var client = Harness.Cluster.Connect(node);
        Assert.StartsWith("-NOAUTH", client.Text("INFO"), StringComparison.Ordinal);
        Assert.Equal("+OK", client.Text("AUTH", "monitor", "secret"));
        Assert.Matches("(?s)\nloading:1.*store_health:repairing", client.Call("INFO", "persistence").Text);
        Assert.StartsWith("-LOADING ", client.Text("GET", "key"), StringComparison.Ordinal);

        var metrics = new Uri($"http://127.0.0.1:{port}/metrics");
        using var http = new HttpClient();
        using var refused = await http.GetAsync(metrics, TestContext.Current.CancellationToken);
        Assert.Equal(System.Net.HttpStatusCode.Unauthorized, refused.StatusCode);
        http.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String("monitor:secret"u8));
        Assert.Contains("\nkvnode_store_health 3\n", await http.GetStringAsync(metrics, TestContext.Current.CancellationToken), StringComparison.Ordinal);

        using var operatorClient = Harness.Cluster.Connect(node);
        Assert.StartsWith("-NOAUTH", operatorClient.Text("SHUTDOWN"), StringComparison.Ordinal);
        Assert.Equal("+OK", operatorClient.Text("AUTH", "monitor", "secret"));
        _ = Assert.Throws<EndOfStreamException>(() => operatorClient.Text("SHUTDOWN"));
        Assert.Equal(ExitCodes.Success, node.WaitForExit());
    }

    [Fact]
    public void ASoundMemberSendsTheSnapshotThatARottenLeaderCannot()
    {
        using var cluster = StartFilled(new ClusterOptions { ArgumentsOf = static index => ["--replica-priority", index == 0 ? "1" : "100"] });
        var (leader, lost) = (cluster.Nodes[0], cluster.Nodes[2]);
        GiveUpLog(cluster, leader);
        Rot(leader);
        cluster.WaitUntil(() => cluster.WaitForLeader() == leader, "the preferred member does not lead");
        lost.Kill9();
        cluster.ReplaceInPlace(lost);
        RequireRepaired(cluster, leader);
        cluster.RequireEqualAndSound();
    }

    [Fact]
    public void DamageRightAfterARepairEndsTheMember()
    {
        using var cluster = StartFilled();
        var node = cluster.SomeFollower(cluster.WaitForLeader());
        _ = node.Terminate();
        FlipIn(node, Value);

        // As a repair leaves it. Its clean pass would come at any moment.
        File.WriteAllText(Path.Combine(node.Data, "repair"), "Done Damage first 1\nan earlier finding\n");
        node.Start();
        Scrub(node);
        Assert.Equal(ExitCodes.BadData, node.WaitForExit());
        Assert.Contains("this disk or machine is faulty", node.Process.ErrorText, StringComparison.Ordinal);
    }

    internal static Harness.Cluster StartFilled(ClusterOptions? options = null)
    {
        var cluster = Harness.Cluster.Start(3, options);
        using var client = new RetryingClient(() => cluster.Nodes);
        _ = client.Pipeline([["SET", "victim", Value], .. Enumerable.Range(0, 2_000).Select(static i => (RespArgument[])["SET", $"filler:{i}", new string('x', 100)])]);
        _ = cluster.WaitUntilLevel();
        return cluster;
    }

    internal static void Rot(ClusterNode node)
    {
        Assert.Equal(ExitCodes.Success, node.Terminate());
        FlipIn(node, Value);
        node.Start();
    }

    /// <summary>Afterwards no member can catch up from the node's log.</summary>
    internal static void GiveUpLog(Harness.Cluster cluster, ClusterNode node)
    {
        using var client = new RetryingClient(() => cluster.Nodes);
        cluster.WaitUntil(
            () =>
            {
                _ = client.Pipeline([["SET", "bulk", Convert.ToHexString(System.Security.Cryptography.RandomNumberGenerator.GetBytes(300_000))]]);
                _ = cluster.WaitUntilLevel();
                return cluster.Nodes.Count(static member => !Harness.Cluster.Ask(member, "RAFTSHRINKLOG").IsError && member.TryInfo()!.FirstLog > 1) == 3;
            },
            $"{node} keeps its log");
    }

    /// <summary>One follower leaves out the entry that sets a counter from 100 to 0, and all add 3.</summary>
    internal static ClusterNode MakeOneDiffer(Harness.Cluster cluster)
    {
        var leader = cluster.WaitForLeader();
        var node = cluster.SomeFollower(leader);
        _ = Harness.Cluster.Ask(leader, "SET", "counter", 100);
        _ = cluster.WaitUntilLevel();
        _ = node.Terminate();
        cluster.WaitUntil(() => Harness.Cluster.Ask(cluster.WaitForLeader(), "SET", "counter", 0).ToString() == "+OK", "no write");
        var info = cluster.WaitForLeader().TryInfo()!;
        node.Arguments = [.. node.Arguments, "--skip-entry", $"{info.LastLog}@{info.Term}"];
        node.Start();
        Assert.Equal(3, Harness.Cluster.Ask(cluster.WaitForLeader(), "INCRBY", "counter", 3).Integer);
        _ = cluster.WaitUntilLevel();
        Assert.Equal("103", ReadLocally(node, "counter"));
        return node;
    }

    internal static string ReadLocally(ClusterNode node, string key)
    {
        using var client = Harness.Cluster.Connect(node);
        _ = client.Call("READONLY");
        var reply = client.Call("GET", key);
        return reply.IsError ? reply.ToString() : reply.Text;
    }

    internal static bool ScrubUntil(ClusterNode node, string line)
    {
        Scrub(node);
        return node.Process.ErrorText.Contains(line, StringComparison.Ordinal);
    }

    internal static void RequireRepaired(Harness.Cluster cluster, ClusterNode node, string value = Value)
    {
        cluster.WaitUntil(() => node.Process.ErrorText.Contains("The store is repaired", StringComparison.Ordinal), $"{node} is not repaired");
        WaitForCleanPass(cluster, node);
        Assert.Equal(value, ReadLocally(node, "victim"));
        cluster.WaitUntil(() => File.ReadAllText(Path.Combine(node.Data, "repair")).StartsWith("Verified ", StringComparison.Ordinal), $"{node} stays on probation");
        Assert.Equal(3, cluster.WaitForLeader().TryInfo()!.Voters);
    }
}
