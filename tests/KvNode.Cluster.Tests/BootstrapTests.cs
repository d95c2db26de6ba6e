using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>Nodes with the same <c>--join</c> form one cluster, and keep it whole.</summary>
public sealed class BootstrapTests
{
    private const string Password = "the-password";

    // In the file of the identity.
    private const int FlagsAt = 12;
    private const int BootstrapFlag = 8;

    private static readonly ClusterOptions Quick = new() { Arguments = [.. ClusterOptions.Small, ClusterOptions.LeaderWaitFlag, "300"] };

    [Fact]
    public void NodesThatStartOneAfterAnotherDoNotWarnOfEachOther()
    {
        using var cluster = Plan(3, new ClusterOptions());
        var clock = System.Diagnostics.Stopwatch.StartNew();
        cluster.Nodes[0].Spawn(cluster.List);
        _ = cluster.Nodes[0].Process.LogWith("it waits for");
        cluster.Nodes[1].Spawn(cluster.List);
        cluster.Nodes[2].Spawn(cluster.List);
        var log = string.Concat(cluster.Nodes.Select(static node => node.Process.LogWith("is a voter of cluster")));

        // A wait of a minute deserves its warning.
        Assert.DoesNotMatch(clock.Elapsed < TimeSpan.FromMinutes(1) ? "warning (2501|4000)" : "warning 4000", log);
    }

    [Fact]
    public void EmptyNodesWaitForAllAndBeginWithTheUsersAndSettingsOfTheirFlags()
    {
        using var cluster = Plan(3, new ClusterOptions { Arguments = ["--requirepass", Password, "--maxmemory", "64mb", ClusterOptions.SecretFlag, "0123456789abcdef"] });
        var (a, b, c) = (cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]);
        b.Spawn(cluster.List);
        a.Spawn(cluster.List);
        _ = a.Process.LogWith($"it waits for {c.Advertised}: ");
        c.Spawn($"{a.Advertised},{c.Advertised},{b.Advertised}");
        _ = a.Process.LogWith($"warning 2501 this node is no voter of a working cluster yet: it waits for {c.Advertised}, which has another list");
        c.Kill9();
        c.Spawn(cluster.List);
        cluster.WaitUntil(() => cluster.Nodes.All(static node => AskLoggedIn(node, "CONFIG", "GET", "maxmemory").Contains("67108864", StringComparison.Ordinal)), "no settings");
        Assert.Equal([":1", ":2", ":3"], cluster.Nodes.Select(static node => AskLoggedIn(node, "INCR", "n")));
        Assert.All(cluster.Nodes, static node => Assert.StartsWith("-NOAUTH", Ask(node, "GET", "n").ToString(), StringComparison.Ordinal));

        // A node that comes back empty is no first voter.
        cluster.WaitUntil(() => cluster.Nodes.All(static node => (File.ReadAllBytes(Path.Combine(node.Data, "identity"))[FlagsAt] & BootstrapFlag) == 0), "the bootstrap does not end");
        Assert.Equal("+OK", AskLoggedIn(a, "CONFIG", "SET", "maxmemory", "0"));
        a.Kill9();
        a.Wipe();
        a.Spawn(cluster.List);
        _ = a.Process.LogWith("is a voter of cluster");
        _ = a.Process.LogWith("maxmemory");
        Assert.Equal(("\"3\"", "[\"maxmemory\", \"0\"]"), (AskLoggedIn(a, "GET", "n"), AskLoggedIn(a, "CONFIG", "GET", "maxmemory")));
    }

    [Fact]
    public void AllDisksAreReplacedOneAfterTheOther()
    {
        using var cluster = Form(3);
        var before = cluster.Nodes.Select(static node => node.TryInfo()!).ToList();
        foreach (var node in cluster.Nodes)
        {
            Write(cluster, node, $"key{node.Index}");
            node.Kill9();
            node.Wipe();
            node.Start(cluster.List);
            _ = node.Process.LogWith("is a voter of cluster");
        }

        cluster.WaitForVoters(3);
        cluster.RequireEqualStates();
        cluster.WaitUntil(() => Ask(cluster.Nodes[0], "DBSIZE").ToString() == ":3", "keys are lost");
        Assert.All(cluster.Nodes.Select(static node => node.TryInfo()!), info =>
            Assert.Equal((before[0].ClusterId, 3, false), (info.ClusterId, info.Members, before.Exists(old => old.NodeId == info.NodeId))));
    }

    [Fact]
    public void WithoutAMajorityAnEmptyNodeWaitsAndServesNothing()
    {
        using var cluster = Form(3);
        var (a, c) = (cluster.Nodes[0], cluster.Nodes[2]);
        Write(cluster, a, "key");
        a.Kill9();
        c.Kill9();
        a.Wipe();
        a.Start(cluster.List);
        _ = a.Process.LogWith("has no leader. It needs a majority");
        Assert.All((RespArgument[][])[["READONLY"], ["GET", "key"], ["DBSIZE"], ["KEYS", "*"], ["SCAN", "0"], ["SET", "key", "new"]], words =>
        {
            using var client = Connect(a);
            Assert.StartsWith("-LOADING", client.Text(words), StringComparison.Ordinal);
        });

        c.Start(cluster.List);
        cluster.WaitUntil(() => Ask(a, "GET", "key").ToString() == "\"x\"", "the key does not come");
        cluster.WaitForVoters(3);
    }

    [Fact]
    public void AnEmptyNodeJoinsNeitherOfTwoClusters()
    {
        using var cluster = Plan(3, Quick);
        var (late, empty) = (cluster.Nodes[1], cluster.Nodes[2]);
        cluster.Nodes[0].Start();
        late.Start();
        late.Pause();
        empty.Start(cluster.List);
        ExpectToWait("may have another cluster");
        cluster.Links[late.Index, empty.Index].DelayMilliseconds = 400;
        late.Resume();
        ExpectToWait("are in different clusters");
        late.Kill9();
        _ = empty.Process.LogWith("enters cluster");

        bool Says(string text) => empty.AllLog().Contains(text, StringComparison.Ordinal);

        void ExpectToWait(string reason)
        {
            cluster.WaitUntil(() => Says(reason) || Says("enters cluster"), "it neither waits nor joins");
            Assert.False(Says("enters cluster"));
        }
    }

    [Fact]
    public void ADiskThatIsLostBeforeTheFirstLeaderMakesTheListBeginAgain()
    {
        using var cluster = Plan(2, Quick);
        var (a, b) = (cluster.Nodes[0], cluster.Nodes[1]);

        // The second node cannot copy the first entry.
        a.Proxy.Refuse();
        cluster.Nodes.ToList().ForEach(node => node.Start(cluster.List));
        _ = a.Process.LogWith("it waits for the others to store");
        b.Kill9();
        b.Wipe();
        b.Start(cluster.List);
        _ = a.Process.LogWith("begins again as an empty one");
        a.Proxy.Heal();
        cluster.WaitForVoters(2);
        Write(cluster, a, "key");
    }

    [Fact]
    public void BesideAHistoryEmptyNodesWaitUntilOneIsRestored()
    {
        using var archive = new TempDirectory("archive");
        using var cluster = Form(2, Quick with { Arguments = [.. Quick.Arguments, "--backup-to", archive.Path] });
        var (a, b) = (cluster.Nodes[0], cluster.Nodes[1]);
        Write(cluster, a, "key");
        var (leader, written) = (cluster.WaitForLeader(), cluster.WaitUntilLevel());
        cluster.WaitUntil(() => ArchivedBy(leader) >= written, "nothing is archived");
        cluster.Nodes.ToList().ForEach(static node => node.Kill9());
        cluster.Nodes.ToList().ForEach(static node => node.Wipe());
        cluster.Nodes.ToList().ForEach(node => node.Start(cluster.List));
        Assert.All(cluster.Nodes, static node => node.Process.LogWith("has the history"));
        a.Kill9();
        a.Wipe();
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", archive.Path, "--data", a.Data, "--advertise", a.Advertised]);
        a.Start(cluster.List);
        cluster.WaitUntil(() => Ask(b, "GET", "key").ToString() == "\"x\"", "the key does not come");
    }

    [Fact]
    public void AListOfOneBeginsAClusterAndAnEmptyNodeJoinsUnlistedMembersThatCallIt()
    {
        using var cluster = Form(1);
        var first = cluster.Nodes[0];
        Write(cluster, first, "key");
        ClusterNode[] members = [cluster.Join(), cluster.Join()];
        first.Kill9();
        first.Wipe();

        // The second seed never starts, so the node waits for as long as the members are frozen.
        var absent = cluster.Add();
        Array.ForEach(members, static node => node.Pause());
        first.Start($"{first.Advertised},{absent.Advertised}");
        _ = first.Process.LogWith($"it waits for {absent.Advertised}");
        Array.ForEach(members, static node => node.Resume());
        cluster.WaitUntil(() => Ask(first, "GET", "key").ToString() == "\"x\"", "the key does not come");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ARemovedNodeReturnsAsANewOneOnlyAtAStartWithTheFlag(bool knowsOfIt)
    {
        using var cluster = Form(3, Quick with { Arguments = [.. Quick.Arguments, "--rejoin"] });
        var (a, c) = (cluster.Nodes[0], cluster.Nodes[2]);
        Write(cluster, c, "key");
        var old = c.TryInfo()!.NodeId;
        _ = c.Process.LogWith("is a voter of cluster");
        if (!knowsOfIt)
        {
            c.Kill9();
        }

        cluster.Remove(c);
        if (knowsOfIt)
        {
            _ = c.Process.LogWith("accepts no writes any more");
            Assert.Equal(ExitCodes.Success, c.Terminate());
            c.Arguments = Quick.Arguments;
            c.Spawn(cluster.List);
            Assert.Equal(ExitCodes.Removed, c.WaitForExit());
            c.Arguments = a.Arguments;
        }

        c.Spawn(cluster.List);
        _ = c.Process.LogWith("This removed member joins as a new one");
        cluster.WaitForVoters(3);
        cluster.WaitUntil(() => c.TryInfo() is { Voters: 3 } info && info.NodeId != old && Ask(c, "GET", "key").ToString() == "\"x\"", "it does not return");
        _ = c.Process.LogWith("has deleted its former files");
        Assert.Empty(Directory.GetDirectories(c.Data, "aside-*"));
    }

    /// <summary>The other members lose their disks, so the three empty nodes begin a new cluster.</summary>
    [Fact]
    public void ARemovedNodeKeepsTheLastCopyOfItsFormerCluster()
    {
        using var cluster = Form(3, Quick with { Arguments = [.. Quick.Arguments, "--rejoin"] });
        var removed = cluster.Nodes[2];
        Write(cluster, removed, "key");
        cluster.Remove(removed);
        _ = removed.Process.LogWith("accepts no writes any more");
        cluster.Nodes.ToList().ForEach(static node => node.Kill9());
        cluster.Nodes[0].Wipe();
        cluster.Nodes[1].Wipe();

        cluster.Nodes.ToList().ForEach(node => node.Spawn(cluster.List));
        _ = removed.Process.LogWith("They may be the last copy");
        var aside = Assert.Single(Directory.GetDirectories(removed.Data, "aside-*"));
        _ = Tool.RunOk(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", aside]);
        using var rescued = NodeProcess.Start(aside);
        using var client = rescued.Connect();
        Assert.Equal("x", client.Call("GET", "key").Text);
    }

    private static Harness.Cluster Form(int nodes, ClusterOptions? options = null)
    {
        var cluster = Plan(nodes, options ?? Quick);
        try
        {
            cluster.Nodes.ToList().ForEach(node => node.Start(cluster.List));
            cluster.WaitUntil(() => cluster.Nodes.All(node => node.TryInfo() is { Leader.Length: > 0 } info && info.Voters == nodes), "no cluster forms");
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    private static void Write(Harness.Cluster cluster, ClusterNode node, string key) =>
        cluster.WaitUntil(() => Ask(node, "SET", key, "x").ToString() == "+OK", $"{node} takes no write");

    private static ulong ArchivedBy(ClusterNode node) =>
        RaftInfo.Parse(Ask(node, "INFO", "all").Text).Fields is var fields && fields["archive_last_backup_time"] != "0" ? ulong.Parse(fields["archive_index"]) : 0;

    private static string AskLoggedIn(ClusterNode node, params ReadOnlySpan<RespArgument> words)
    {
        try
        {
            using var client = Connect(node);
            return client.Text("AUTH", Password) is not "+OK" and var refusal ? refusal : client.Text(words);
        }
        catch (Exception e) when (e is IOException or System.Net.Sockets.SocketException)
        {
            return e.Message;
        }
    }
}
