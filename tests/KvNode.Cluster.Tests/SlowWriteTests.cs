using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>An operator finds a slow write and the load of its user, whichever node they ask.</summary>
public sealed class SlowWriteTests
{
    private const string Loop = "for i = 1, 3e6 do end return 1";

    [Fact]
    public void EveryMemberLogsASlowWriteWithItsNodeAndUser()
    {
        using var cluster = Start(3, new ClusterOptions().WithElectionTimeout(ClusterOptions.MediumElectionMs));
        var leader = cluster.WaitForLeader();
        var origin = cluster.SomeFollower(leader);
        Assert.Equal("+OK", Ask(leader, "CONFIG", "SET", "slowlog-log-slower-than", "1000", "slowlog-max-len", "10000").ToString());
        Assert.Equal("+OK", Ask(leader, "ACL", "SETUSER", "web", "on", ">pw", "~*", "+@all").ToString());
        using var web = Connect(origin, TimeSpan.FromMinutes(1));
        Assert.Equal("+OK", web.Text("AUTH", "web", "pw"));
        var source = $"of user web at node {origin.Advertised}";

        ForgetSlowestWrites(cluster);
        Assert.Equal(":1", web.Text("EVAL", Loop, "0"));
        RequireEverywhere("EVAL", Loop, "0", $"(write {source})");
        Assert.All(cluster.Nodes, node => Assert.Matches(
            $"^At .*, a write of user \"web\" at node {origin.Advertised} ran for \\d+ ms: \"EVAL\" \"for i = 1, 3e6", Ask(node, "LATENCY", "DOCTOR").Text));

        Assert.False(web.Call("FUNCTION", "LOAD", $"#!lua name=lib\nredis.register_function('spin', function() {Loop} end)").IsError);
        Assert.Equal(":1", web.Text("FCALL", "spin", "0"));
        RequireEverywhere("FCALL", "spin", "0", $"(write {source})");

        Execute(web, [["SET", "a", "1"], ["EVAL", Loop, "1", "inner"]]);
        RequireEverywhere("EVAL", Loop, "1", "inner", $"(write {source})");
        Execute(web, [.. Enumerable.Range(0, 50_000).Select(static i => (RespArgument[])["SET", $"key:{i}", i])]);
        RequireEverywhere("EXEC", $"(transaction with set and 49999 more commands {source})");

        // The first script runs out of steps, and the second out of work.
        Assert.Equal("+OK", web.Text("ACL", "SETUSER", "web", "work-budget=50"));
        RequireRolledBack("while true do end", "budget of steps");
        RequireRolledBack("for i = 1, 1e5 do redis.call('KEYS', '*x') end", "needs more work");
        Assert.Matches("user_web:.*,refused=2\r", Ask(origin, "INFO", "users").Text);

        void RequireRolledBack(string script, string error)
        {
            Assert.Contains(error, web.Text("EVAL", script, "0"), StringComparison.Ordinal);
            RequireEverywhere("EVAL", script, "0", $"(write {source}, rolled back)");
        }

        void RequireEverywhere(params string[] words) => Assert.All(cluster.Nodes, node =>
        {
            cluster.WaitUntil(() => EntriesAt(node).Any(entry => entry[3].Texts().SequenceEqual(words)), $"{node} has not logged {string.Join(' ', words)}");
            var entry = Assert.Single(EntriesAt(node), entry => entry[3].Texts().SequenceEqual(words));
            Assert.Equal((origin.Advertised, "web"), (entry[6].Text, entry[7].Text));
            Assert.Equal(node != origin, entry[4].Text == origin.Advertised);
        });
    }

    [Fact]
    public void NoMemberLogsAPasswordOrAReplayedWrite()
    {
        using var cluster = Start(3);
        var leader = cluster.WaitForLeader();
        var other = cluster.SomeFollower(leader);
        Assert.Equal("+OK", Ask(leader, "CONFIG", "SET", "slowlog-log-slower-than", "0", "slowlog-max-len", "10000").ToString());
        using var admin = Connect(leader);
        Assert.Equal("+OK", admin.Text("ACL", "SETUSER", "web", "on", ">secret-1"));
        Assert.Equal("+OK", admin.Text("CONFIG", "SET", "masterauth", "secret-2"));
        Execute(admin, [["CONFIG", "SET", "masterauth", "secret-3"], ["SET", "before", "1"]]);
        cluster.WaitUntil(() => TextAt(other).Contains("before", StringComparison.Ordinal), "the write is not logged");
        Assert.Contains("\"masterauth\", \"(redacted)\"", TextAt(other), StringComparison.Ordinal);
        Assert.All(cluster.Nodes, static node => Assert.DoesNotContain("secret-", TextAt(node), StringComparison.Ordinal));

        other.Kill9();
        Assert.Equal("+OK", admin.Text("SET", "missed", "1"));
        other.Start();
        cluster.WaitUntil(() => TextAt(other).Contains("missed", StringComparison.Ordinal), "the missed write is not logged");
        Assert.DoesNotContain("before", TextAt(other), StringComparison.Ordinal);

        static string TextAt(ClusterNode node) => Ask(node, "SLOWLOG", "GET", "-1").ToString();
    }

    [Fact]
    public void TheBalancerPortShowsTheSlowWritesAndTheLoadOfAllShards()
    {
        const int Users = 600;
        using var sharded = ShardedCluster.Start([1, 3], ShardedCluster.Options with { Arguments = [.. ShardedCluster.Options.Arguments, "--balancer-addr", "127.0.0.1:0"] });
        using var admin = FrontLoad.Connect(sharded[0].WaitForLeader());
        var far = sharded[1].Nodes;

        // The load of so many users takes two answers of a member.
        Assert.All(Enumerable.Range(0, Users), i => Assert.Equal("+OK", admin.Text("ACL", "SETUSER", $"u{i}", "on", "nopass", "~*", "+@all")));
        var clients = far.Select(static node => Connect(node, TimeSpan.FromMinutes(1))).ToList();
        foreach (var (client, i) in clients.SelectMany(static _ => Enumerable.Range(0, Users), static (client, i) => (client, i)))
        {
            Assert.Equal("+OK", client.Text("AUTH", $"u{Users - 1 - i}", "x"));
        }

        Assert.Equal("+OK", admin.Text("CONFIG", "SET", "slowlog-log-slower-than", "1000", "slowlog-max-len", "10000"));
        ForgetSlowestWrites(sharded[1]);
        Assert.Equal(":1", clients[0].Text("EVAL", Loop, "0"));
        sharded.WaitUntil(() => Info().Contains("uncounted_nodes:0", StringComparison.Ordinal), "some nodes are not counted");
        sharded.WaitUntil(() => Regex.Count(Info(), @"user_u\d+:connections=0,commands=3,", default, TimeSpan.FromMinutes(1)) == Users - 1, "some users lack commands");
        sharded.WaitUntil(() => Info().Contains("user_u0:connections=3,commands=1,", StringComparison.Ordinal), "the connections are not added up");

        sharded.WaitUntil(() => admin.Call("LATENCY", "DOCTOR").Text.Contains($"a write of user \"u0\" at node {far[0].Advertised} ", StringComparison.Ordinal), "no diagnosis");
        sharded.WaitUntil(HasScript, "the slow log lacks the other shard's script");
        Assert.All(admin.Call("SLOWLOG", "GET").Items!, static entry => Assert.Equal(6, entry.Count));
        Assert.Equal(1, admin.Call("SLOWLOG", "GET", "1").Count);
        Assert.Equal("+OK", admin.Text("CONFIG", "SET", "slowlog-log-slower-than", "-1"));
        sharded.WaitUntil(() => admin.Call("SLOWLOG", "LEN").Integer == admin.Call("SLOWLOG", "GET", "-1").Count, "the length is not that of the list");
        sharded.WaitUntil(() => admin.Text("SLOWLOG", "RESET") == "+OK" && !HasScript(), "the other shard's entry stays");
        sharded.WaitUntil(
            () => !admin.Call("LATENCY", "RESET").IsError && !admin.Call("LATENCY", "DOCTOR").Text.Contains("\"u0\"", StringComparison.Ordinal), "the other shard's finding stays");

        clients.ForEach(static client => client.Dispose());
        Assert.All(far, static node => node.Kill9());
        Assert.Contains("uncounted_nodes:3", Info(), StringComparison.Ordinal);
        Assert.EndsWith("does not answer, so its slow commands are missing)", admin.Call("SLOWLOG", "GET")[0][3][0].Text, StringComparison.Ordinal);
        Assert.Contains("Some slow writes may be missing", admin.Call("LATENCY", "DOCTOR").Text, StringComparison.Ordinal);
        Assert.StartsWith("-UNKNOWN", admin.Text("SLOWLOG", "RESET"), StringComparison.Ordinal);

        string Info() => admin.Call("INFO", "users").Text;
        bool HasScript() => admin.Text("SLOWLOG", "GET", "-1").Contains($"(write of user u0 at node {far[0].Advertised})", StringComparison.Ordinal);
    }

    /// <summary>On a busy machine any earlier write may have been slower than the script.</summary>
    private static void ForgetSlowestWrites(Harness.Cluster cluster)
    {
        _ = cluster.WaitUntilLevel();
        Assert.All(cluster.Nodes, static node => Assert.False(Ask(node, "LATENCY", "RESET").IsError));
    }

    private static IEnumerable<RespValue> EntriesAt(ClusterNode node) => Ask(node, "SLOWLOG", "GET", "-1", "WITHUSER").Items ?? [];

    private static void Execute(RespClient client, RespArgument[][] commands)
    {
        Assert.Equal("+OK", client.Text("MULTI"));
        foreach (var chunk in commands.Chunk(1000))
        {
            Array.ForEach(chunk, command => client.Send(command));
            client.Flush();
            Assert.All(chunk, _ => Assert.Equal("+QUEUED", client.Read().ToString()));
        }

        Assert.Equal(commands.Length, client.Call("EXEC").Count);
    }
}
