using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Users belong to the cluster: each node has them, and a failover keeps them.</summary>
public sealed class UserTests
{
    [Fact]
    public void UsersAndScriptsWithTheirRightsSurviveTheLeader()
    {
        using var cluster = Harness.Cluster.Start(3);
        var leader = cluster.WaitForLeader();
        var others = cluster.Nodes.Where(node => node != leader).ToArray();
        Assert.Equal("+OK", Harness.Cluster.Ask(others[0], "ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+@all").ToString());
        foreach (var node in cluster.Nodes)
        {
            using var client = Harness.Cluster.Connect(node);
            Assert.Equal("+OK", client.Text("AUTH", "app", "pw"));
            Assert.Equal(":1", client.Text("EVAL", "return redis.call('HSET', 'app:h', ARGV[1], '1')", "0", $"{node.Index}"));
            Assert.StartsWith("-ERR ACL failure in script", client.Text("EVAL", "return redis.call('SET', 'x', '1')", "0"), StringComparison.Ordinal);
        }

        leader.Kill9();
        _ = cluster.WaitForLeader(leader);
        Assert.Equal("+OK", Harness.Cluster.Ask(others[1], "ACL", "SETUSER", "app", "-get").ToString());
        leader.Start();
        foreach (var node in cluster.Nodes)
        {
            using var client = Harness.Cluster.Connect(node);
            Assert.Equal("+OK", client.Text("AUTH", "app", "pw"));
            Assert.Equal(":3", client.Text("HLEN", "app:h"));
            Assert.StartsWith("-NOPERM", client.Text("GET", "app:h"), StringComparison.Ordinal);
            Assert.Equal(":0", Harness.Cluster.Ask(node, "EXISTS", "x").ToString());
        }

        cluster.RequireEqualStates();
    }

    [Fact]
    public void AUserWithoutRightsGetsNothingThroughAFollower()
    {
        using var cluster = Harness.Cluster.Start(2);
        var leader = cluster.WaitForLeader();
        using var admin = Harness.Cluster.Connect(leader);
        using var client = Harness.Cluster.Connect(cluster.Nodes.Single(node => node != leader));
        Assert.Equal("+OK", admin.Text("SET", "secret", "treasure"));
        Assert.Equal("+OK", admin.Text("ACL", "SETUSER", "nobody", "on", "nopass", "+@scripting", "+@transaction"));
        Assert.Equal("+OK", client.Text("AUTH", "nobody", "x"));
        foreach (var row in admin.Call("COMMAND").Items!.SelectMany(static row => row[9].Count > 0 ? row[9].Items! : [row]).Where(IsForbidden))
        {
            var name = row[0].Text.Split('|');
            RespArgument[] words = [.. name.Concat(Enumerable.Repeat("secret", (int)Math.Abs(row[1].Integer) - name.Length)).Select(static word => (RespArgument)word)];
            Assert.StartsWith("-NOPERM", client.Text(words), StringComparison.Ordinal);
            Assert.StartsWith("-ERR", client.Text(["EVAL", "return redis.call(unpack(ARGV))", "0", .. words]), StringComparison.Ordinal);
            Assert.Equal("+OK", client.Text("MULTI"));
            Assert.StartsWith("-NOPERM", client.Text(words), StringComparison.Ordinal);
            Assert.StartsWith("-EXECABORT", client.Text("EXEC"), StringComparison.Ordinal);
        }

        Assert.Equal("treasure", admin.Call("GET", "secret").Text);
        Assert.Equal(1, admin.Call("DBSIZE").Integer);
    }

    /// <summary>A node that was stopped does not know yet what the others have decided. The log does.</summary>
    [Fact]
    public void ARevokedUserCannotGiveItselfRightsThroughANodeThatIsBehind()
    {
        using var cluster = Harness.Cluster.Start(3);
        var leader = cluster.WaitForLeader();
        var behind = cluster.SomeFollower(leader);
        Assert.Equal("+OK", Harness.Cluster.Ask(behind, "ACL", "SETUSER", "ann", "on", "nopass", "~*", "+@all").ToString());
        using var client = Harness.Cluster.Connect(behind);
        Assert.Equal("+OK", client.Text("AUTH", "ann", "x"));
        behind.Pause();
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "ACL", "SETUSER", "ann", "-@all", "+ping").ToString());
        client.Send("ACL", "SETUSER", "ann", "+@all");
        client.Flush();
        behind.Resume();
        Assert.StartsWith("-NOPERM", client.Read().ToString(), StringComparison.Ordinal);
        Assert.Contains("-@all +ping", Harness.Cluster.Ask(leader, "ACL", "LIST").ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void ARevokedUserNeitherWritesNorReadsThroughANodeThatIsBehind()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions().WithElectionTimeout(ClusterOptions.LongElectionMs));
        var leader = cluster.WaitForLeader();
        foreach (var behind in cluster.Nodes.Where(node => node != leader))
        {
            Assert.Equal("+OK", Harness.Cluster.Ask(behind, "ACL", "SETUSER", "ann", "on", "nopass", "~*", "+@all").ToString());
            using var writer = Harness.Cluster.Connect(behind);
            using var reader = Harness.Cluster.Connect(behind);
            Assert.Equal(("+OK", "+OK"), (writer.Text("AUTH", "ann", "x"), reader.Text("AUTH", "ann", "x")));
            cluster.Links[leader.Index, behind.Index].IsHeld = true;
            Assert.Equal("+OK", Harness.Cluster.Ask(leader, "ACL", "SETUSER", "ann", "resetkeys").ToString());
            writer.Send("SET", "k", "v");
            writer.Flush();
            reader.Send("GET", "k");
            reader.Flush();
            cluster.WaitUntil(
                () => Harness.Cluster.Ask(behind, "CLIENT", "LIST").Text.Split(' ').Count(static field => field is "cmd=set" or "cmd=get") == 2, "they are not admitted");
            cluster.Heal();
            Assert.All([writer, reader], static client => Assert.StartsWith("-NOPERM", client.Read().ToString(), StringComparison.Ordinal));
        }

        Assert.All(cluster.Nodes, static node => Assert.Equal(":0", Harness.Cluster.Ask(node, "EXISTS", "k").ToString()));
    }

    /// <summary>Only the last node has the flags. Each disk is then emptied in turn.</summary>
    [Fact]
    public void NoCommandRunsWithoutALoginAtANodeThatHasNoStateYet()
    {
        using var cluster = Harness.Cluster.Plan(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, ClusterOptions.LeaderWaitFlag, "60000"] });
        var (first, last) = (cluster.Nodes[0], cluster.Nodes[2]);
        first.Start(cluster.List);
        cluster.Nodes[1].Start(cluster.List);
        last.Arguments = [.. first.Arguments, "--requirepass", "pw", "--maxmemory", "64mb"];
        RequireJudgedByCluster(cluster, first, () => last.Spawn(cluster.List));
        last.Arguments = first.Arguments;
        foreach (var node in cluster.Nodes)
        {
            node.Kill9();
            node.Wipe();
            cluster.Links.Partition([node.Index], cluster.Others(node.Index));
            node.Start(cluster.List);
            RequireJudgedByCluster(cluster, node, cluster.Heal);
            _ = node.Process.LogWith("is a voter of cluster");
        }
    }

    private static void RequireJudgedByCluster(Harness.Cluster cluster, ClusterNode node, Action connect)
    {
        using var stranger = Harness.Cluster.Connect(node, TimeSpan.FromMinutes(2));
        using var user = Harness.Cluster.Connect(node, TimeSpan.FromMinutes(2));
        stranger.Send("SET", "stolen", "1");
        stranger.Send("ACL", "SETUSER", "eve");
        stranger.Send("SHUTDOWN");
        stranger.Flush();
        user.Send("AUTH", "pw");
        user.Send("CONFIG", "GET", "maxmemory");
        user.Send("JSON.SET", "document", "$", "1");
        user.Flush();
        Assert.Equal("+PONG", Harness.Cluster.Ask(node, "PING").ToString());
        connect();
        var logs = cluster.Nodes.Select(static each => each.AllLog());
        for (var i = 0; i < 3; i++)
        {
            var reply = stranger.Read().ToString();
            Assert.True(reply.StartsWith("-NOAUTH", StringComparison.Ordinal), $"{reply}\n{string.Concat(logs)}");
        }

        Assert.Equal("+OK [\"maxmemory\", \"67108864\"] +OK", $"{user.Read()} {user.Read()} {user.Read()}");
        Assert.Equal(":0", user.Text("EXISTS", "stolen"));
    }

    private static bool IsForbidden(RespValue row) => !row[2].Texts().Contains("no_auth")
        && !row[6].Texts().Any(static category => category is "@scripting" or "@transaction");
}
