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

    /// <summary>The leader does not ask who sent what a follower forwards. So the follower must.</summary>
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

    private static bool IsForbidden(RespValue row) => !row[2].Texts().Contains("no_auth")
        && !row[6].Texts().Any(static category => category is "@scripting" or "@transaction");
}
