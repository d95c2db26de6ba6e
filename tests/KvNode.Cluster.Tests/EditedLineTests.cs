using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Members whose lines for users, <c>--requirepass</c> or <c>rename-command</c> are edited one after another.</summary>
public sealed class EditedLineTests : IDisposable
{
    private const string Waits = "These lines of this node apply once most voters have them";

    // The harness needs no login.
    private const string Open = "user default on nopass ~* &* +@all\n";

    private readonly TempDirectory _files = new("lines");

    public void Dispose() => _files.Dispose();

    [Theory]
    [InlineData("forward")]
    [InlineData("moved")]
    public void AFirstPasswordAndARenameApplyWithTheSecondOfThreeMembers(string follower)
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, ClusterOptions.FollowerFlag, follower] });
        var leader = cluster.WaitForLeader();
        var others = cluster.Nodes.Where(node => node != leader).ToArray();
        string[] flags = [.. leader.Arguments, "--requirepass", "pw", "--rename-command", "ECHO", ""];
        Restart(others[0], flags);
        _ = others[0].Process.LogWith(Waits + ": rename-command, default.");
        Assert.Equal("x", Harness.Cluster.Ask(leader, "ECHO", "x").Text);

        Restart(others[1], flags);
        foreach (var node in cluster.Nodes)
        {
            cluster.WaitUntil(() => Harness.Cluster.Ask(node, "PING").ToString().StartsWith("-NOAUTH", StringComparison.Ordinal), "the password does not apply");
            using var client = Harness.Cluster.Connect(node);
            Assert.Equal("+OK", client.Text("AUTH", "pw"));
            Assert.StartsWith("-ERR unknown command", client.Text("ECHO", "x"), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void ARollingEditAppliesOnceAndOldFilesBringNobodyBack()
    {
        // So many users need several answers to the leader.
        var old = Open + string.Concat(Enumerable.Range(0, 500).Select(static i => $"user u{i} on >p{i}\n")) + "user ann on >a\nuser ben on >b\n";
        var edited = old.Replace("user ann on >a\nuser ben on >b\n", "user ben on >b2\n", StringComparison.Ordinal);
        using var cluster = Start(old);
        var (first, second, third) = (cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]);
        Edit(first, edited);
        _ = first.Process.LogWith(Waits + ": ann, ben.");
        Assert.Equal((true, true), (Accepts(first, "ann", "a"), Accepts(first, "ben", "b")));

        Edit(second, edited);
        Assert.Equal((false, false, true), (Accepts(second, "ann", "a"), Accepts(second, "ben", "b"), Accepts(second, "ben", "b2")));
        Assert.Equal("+OK", Harness.Cluster.Ask(second, "ACL", "SETUSER", "ben", "resetpass", ">b3").ToString());
        Edit(third, edited);
        _ = third.Process.LogWith("--acl-file say: ben.");

        foreach (var node in (ClusterNode[])[first, second])
        {
            File.WriteAllText(FileOf(node.Index), old);
            cluster.ReplaceInPlace(node);
        }

        _ = second.Process.LogWith("--acl-file say: ann, ben.");
        Assert.Equal((false, false, true), (Accepts(second, "ann", "a"), Accepts(second, "ben", "b"), Accepts(second, "ben", "b3")));
        cluster.RequireEqualStates();
    }

    private static bool Accepts(ClusterNode node, string user, string password)
    {
        var reply = "";
        Assert.True(SpinWait.SpinUntil(IsAnswered, TimeSpan.FromMinutes(1)), reply);
        return reply == "+OK";

        bool IsAnswered()
        {
            reply = Harness.Cluster.Ask(node, "AUTH", user, password).ToString();
            return !reply.StartsWith("-LOADING", StringComparison.Ordinal);
        }
    }

    private static void Restart(ClusterNode node, string[] flags)
    {
        Assert.Equal(ExitCodes.Success, node.Terminate());
        node.Arguments = flags;
        node.Spawn();
        _ = node.Process.LogWith("Listening on");
    }

    private string FileOf(int node) => _files.Sub($"{node}.acl");

    private Harness.Cluster Start(string text, params string[] flags)
    {
        Assert.All(Enumerable.Range(0, 3), node => File.WriteAllText(FileOf(node), text));
        return Harness.Cluster.Start(3, new ClusterOptions { ArgumentsOf = node => ["--acl-file", FileOf(node), .. flags] });
    }

    private void Edit(ClusterNode node, string text)
    {
        File.WriteAllText(FileOf(node.Index), text);
        Restart(node, node.Arguments);
    }
}
