using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.ShardedCluster;

namespace KvNode.Cluster.Tests;

/// <summary>Clusters become shards by CLUSTER MEET, know each other through failovers, and part by CLUSTER FORGET.</summary>
public sealed class ShardMeetingTests
{
    private const int JoinRefused = 76;
    private const string Library = "#!lua name=shared\nredis.register_function('seven', function() return 7 end)";

    [Fact]
    public void AnEmptyClusterGetsUsersFunctionsScriptsAndSettingsAndForgetUndoesTheMeeting()
    {
        using var sharded = new ShardedCluster();
        var (a, b) = (sharded.Add(1).Nodes[0], sharded.Add(1).Nodes[0]);
        var idBefore = IdOf(a);
        Assert.Equal("+OK", Text(a, "MSET", "foo", "1", "bar", "2"));
        Assert.Equal("+OK", Text(a, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all"));
        Assert.Equal("+OK", Text(b, "ACL", "SETUSER", "old", "on"));
        Assert.Equal("shared", Ask(a, "FUNCTION", "LOAD", Library).Text);
        var script = Ask(a, "SCRIPT", "LOAD", "return 8").Text;
        Assert.Equal("+OK", Text(a, "CONFIG", "SET", "slowlog-max-len", "7", "sync-pairs", $"127.0.0.1:{Ports.Free()} 127.0.0.1:{Ports.Free()}"));

        Assert.Equal("+OK", Meet(b, a).ToString());
        Assert.Equal("+OK", Meet(b, a).ToString());
        Assert.Equal("+OK", Meet(a, b).ToString());
        Assert.Equal(["app", "default"], Ask(b, "ACL", "USERS").Texts());
        Assert.Equal(("+OK", ":7", ":8"), (Text(b, "AUTH", "app", "secret"), Text(b, "FCALL", "seven", "0"), Text(b, "EVALSHA", script, "0")));
        Assert.Equal(("7", ""), (Ask(b, "CONFIG", "GET", "slowlog-max-len")[1].Text, Ask(b, "CONFIG", "GET", "sync-pairs")[1].Text));
        Assert.Equal($"-MOVED 12182 {a.Advertised}", Text(b, "GET", "foo"));
        Assert.StartsWith("-CROSSSLOT", Text(a, "MGET", "foo", "bar"), StringComparison.Ordinal);
        Assert.Equal(idBefore[24..] + idBefore[..24], IdOf(a));
        Assert.Equal(Text(a, "CLUSTER", "SLOTS"), Text(b, "CLUSTER", "SLOTS"));
        Assert.Equal(2, Ask(b, "CLUSTER", "SHARDS").Count);
        Assert.StartsWith(Field(b, "shard_id"), Ask(b, "CLUSTER", "MYSHARDID").Text, StringComparison.Ordinal);
        Assert.Contains("cluster_known_nodes:2\r\ncluster_size:1\r\n", Ask(b, "CLUSTER", "INFO").Text, StringComparison.Ordinal);
        Assert.All(["SHARD.LEAVE", "LEAVE", "EXCHANGE", "ADMIT", "SHARD.PUBLISH"], name =>
            Assert.StartsWith("-ERR unknown command", Text(a, name, "1", "2"), StringComparison.Ordinal));
        Assert.Equal("+OK", Text(a, "ACL", "SETUSER", "only-here"));
        sharded.WaitUntil(() => Field(b, "shards_with_other_users_or_functions") == "1", "INFO does not show other users");

        Refused(Ask(b, "CLUSTER", "FORGET", IdOf(a)), "it has 16384 slots");
        Refused(Ask(b, "CLUSTER", "FORGET", IdOf(b)), "is the master of its shard");
        Refused(Ask(b, "CLUSTER", "FORGET", "nobody"), "Unknown node nobody");
        Refused(Ask(b, "CLUSTER", "ADDSLOTS", "5"), "Slot 5 is already busy");
        Assert.Equal("+OK", Text(a, "CLUSTER", "FORGET", IdOf(b)));
        Assert.Equal(["1", "2"], Ask(a, "MGET", "foo", "bar").Texts());
        Assert.Equal(idBefore, IdOf(a));
        Assert.StartsWith("-CLUSTERDOWN", Text(b, "SET", "foo", "second owner"), StringComparison.Ordinal);

        Assert.Equal("+OK", Meet(b, a).ToString());
        Assert.Equal($"-MOVED 12182 {a.Advertised}", Text(b, "GET", "foo"));
        Refused(Ask(a, "REPLICAOF", "127.0.0.1", $"{Ports.Free()}"), "shard");
        Refused(Ask(a, "RAFT", "MIRROR", "ADD", $"http://127.0.0.1:{Ports.Free()}", "p:", "REPLACE"), "shard");
        var joiner = sharded[0].Add();
        joiner.Arguments = ClusterOptions.Small;
        joiner.Spawn(a.Advertised);
        Assert.Equal(JoinRefused, joiner.WaitForExit());
        Assert.Contains("the cluster is a shard, and this node runs without --cluster-mode", joiner.AllLog(), StringComparison.Ordinal);
        Assert.Equal(1, a.TryInfo()!.Members);
        Assert.Equal(0, b.Terminate());
        b.Arguments = [.. b.Arguments, "--durability", "medium"];
        b.Spawn();
        Assert.Equal(JoinRefused, b.WaitForExit());
        Assert.Contains("is a member of a shard, and runs with --durability medium", b.AllLog(), StringComparison.Ordinal);
    }

    [Fact]
    public void AMeetingThatCannotBeSaysWhyAndChangesNothing()
    {
        using var sharded = new ShardedCluster();
        var (a, b) = (sharded.Add(1).Nodes[0], sharded.Add(1).Nodes[0]);
        Refused(Meet(b, b), "is a member of this cluster");
        Refused(Ask(b, "CLUSTER", "MEET", "127.0.0.1", $"{Ports.Free()}"), "cannot meet the cluster at");
        Refused(Ask(b, "CLUSTER", "MEET", "127.0.0.1", "70000"), "Invalid node address");
        Refused(Ask(b, "CLUSTER", "ADDSLOTSRANGE", "0", "9", "9", "12"), "Slot 9 specified multiple times");
        Refused(Ask(b, "CLUSTER", "ADDSLOTSRANGE", "9", "0"), "greater than end slot");
        Refused(Ask(b, "CLUSTER", "ADDSLOTS", "16384"), "out of range slot");
        Assert.All([a, b], static node => Assert.Equal("+OK", Text(node, "SET", "foo", "1")));
        Refused(Meet(b, a), "it has keys");
        Refused(Ask(b, "CLUSTER", "ADDSLOTS", "5"), "Slot 5 is already busy");
        Assert.All([a, b], static node => Assert.Equal(":1", Text(node, "DEL", "foo")));

        Assert.Equal("+OK", Text(a, "REPLICAOF", "127.0.0.1", $"{Ports.Free()}"));
        Refused(Meet(b, a), "it follows");
        Refused(Meet(a, b), "it follows");
        Assert.Equal("+OK", Text(a, "REPLICAOF", "NO", "ONE"));
        Assert.Equal("+OK", Text(a, "RAFT", "MIRROR", "ADD", $"http://127.0.0.1:{Ports.Free()}", "p:", "REPLACE"));
        Refused(Meet(b, a), "it has a mirror");
        Assert.False(Ask(a, "RAFT", "MIRROR", "REMOVE", "p:").IsError);

        Restart(a, [.. ClusterOptions.Small]);
        Assert.Equal("+OK", Text(a, "EVAL", "redis.call('select', 3) return redis.call('set', 'k', 'v')", "0"));
        Refused(Meet(b, a), "runs without --cluster-mode");
        Refused(Meet(a, b), "cluster support disabled");
        Restart(a, [.. Options.Arguments, "--durability", "low"]);
        Refused(Meet(b, a), "--durability low");
        Restart(a, [.. Options.Arguments, ClusterOptions.SecretFlag, "a secret that only one has"]);
        Refused(Meet(b, a), "secret");
        Restart(a, Options.Arguments);
        Refused(Meet(b, a), "keys in database 3");
        Assert.Equal("+OK", Text(a, "FLUSHALL"));
        Assert.False(Ask(a, "SLOTSINFO").IsError);
        Refused(Meet(b, a), "index of Codis");
        Assert.All([a, b], static node => Assert.Equal("+OK", Text(node, "MSET", "foo", "1", "bar", "2")));
    }

    [Fact]
    public async Task OfTwoClustersThatMeetEachOtherAtOnceOneKeepsTheSlots()
    {
        using var sharded = new ShardedCluster();
        var (a, b) = (sharded.Add(1).Nodes[0], sharded.Add(1).Nodes[0]);

        // Both have logged their intent before either hears the other's.
        sharded.Links[a.Index, b.Index].DelayMilliseconds = sharded.Links[b.Index, a.Index].DelayMilliseconds = 100;
        var replies = await Task.WhenAll(Task.Run(() => Meet(a, b)), Task.Run(() => Meet(b, a)));
        sharded.Links.HealAll();
        Assert.All(replies.Where(static reply => reply.IsError), static reply => Assert.StartsWith("ERR ", reply.Text, StringComparison.Ordinal));
        Assert.Equal("+OK", Meet(b, a).ToString());
        sharded.WaitUntilAgreed();
        Assert.Single([a, b], static node => !Ask(node, "GET", "foo").IsError);

        var (c, d) = (sharded.Add(1).Nodes[0], sharded.Add(1).Nodes[0]);
        Assert.Equal("+OK", Meet(d, c).ToString());
        Refused(Meet(d, a), "have both met others");
    }

    [Fact]
    public async Task AMeetingWhoseLeaderDiesAfterItWasAdmittedIsUndone()
    {
        using var sharded = new ShardedCluster();
        var (a, b) = (sharded.Add(1).Nodes[0], sharded.Add(1).Nodes[0]);

        // The answer with this script takes a minute.
        Assert.False(Ask(a, "SCRIPT", "LOAD", $"return '{new string('x', 600_000)}'").IsError);
        sharded.Links[a.Index, b.Index].BytesPerSecond = 10_000;
        var meeting = Task.Run(() => Meet(b, a));
        sharded.WaitUntil(() => LayoutAt(a).Length == 2, "the first shard does not admit the second");
        Refused(Meet(b, a), "another CLUSTER MEET");
        b.Kill9();
        _ = await Assert.ThrowsAnyAsync<IOException>(() => meeting);
        sharded.Links.HealAll();
        b.Start();
        sharded.WaitUntil(() => LayoutAt(a).Length == 1, "the first shard does not forget the second");
        Assert.All([a, b], static node => Assert.Equal(2, Ask(node, "MGET", "foo", "bar").Count));
        Assert.Equal("+OK", Meet(b, a).ToString());
    }

    [Fact]
    public void AllNodesFollowAFailoverAndMessagesReachEveryShardOnce()
    {
        using var sharded = Start([3, 1], Options with { Arguments = [.. Options.Arguments, ClusterOptions.FollowerFlag, "moved"] });
        var (b, third) = (sharded[1].Nodes[0], sharded.Add(2));
        var c = third.SomeFollower(third.WaitForLeader());
        sharded.WaitUntil(() => !Meet(c, sharded[0].SomeFollower(sharded[0].WaitForLeader())).IsError, "followers do not pass on CLUSTER MEET");
        sharded.WaitUntilAgreed();
        Assert.Equal(6, LayoutAt(b).Length);

        var old = sharded[0].WaitForLeader();
        using var listener = Connect(c);
        Assert.Equal("subscribe", listener.Call("SUBSCRIBE", "news")[0].Text);
        Assert.Equal(":0", Text(old, "PUBLISH", "news", "first"));
        Assert.Equal("first", listener.Read()[2].Text);
        Assert.Equal("+OK", Text(old, "CONFIG", "SET", "script-steps", "100000"));
        Assert.True(Ask(old, "EVAL", "redis.call('publish', 'news', 'undone') while true do end", "0").IsError);
        Assert.False(Ask(old, "EVAL", "redis.call('publish', 'news', 'of a script')", "0").IsError);
        Assert.Equal("of a script", listener.Read()[2].Text);

        old.Kill9();
        sharded.WaitUntil(() => sharded.MovedTo(Ask(b, "GET", "foo")) == sharded[0].WaitForLeader(old), "MOVED does not name the new leader");
        old.Start();
        sharded.WaitUntilAgreed();
        Assert.False(Ask(sharded[0].WaitForLeader(), "PUBLISH", "news", "of the new leader").IsError);
        Assert.Equal("of the new leader", listener.Read()[2].Text);
        Assert.False(Ask(b, "PUBLISH", "news", "last").IsError);
        Assert.Equal("last", listener.Read()[2].Text);
    }

    [Fact]
    public void AShardWithoutAQuorumIsFailedAtItsSurvivorAndAtOtherShards()
    {
        using var sharded = Start([2, 1]);
        var (survivor, other) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        sharded[0].Nodes[1].Kill9();
        foreach (var (node, line, reachable) in ((ClusterNode, string, int)[])[(survivor, "shard0", 1), (other, "shard1", 0)])
        {
            sharded.WaitUntil(() => Field(node, line).Split(',') is [_, "state=fail", _, _, var count, ..] && count == $"reachable={reachable}", $"{line} has not failed");
            Assert.Contains("cluster_slots_assigned:16384\r\ncluster_slots_ok:0\r\n", Ask(node, "CLUSTER", "INFO").Text, StringComparison.Ordinal);
        }

        Assert.Equal("fail", Field(survivor, "shard_state"));
        sharded[0].Nodes[1].Start();
        sharded.WaitUntil(() => Field(survivor, "shards_failed") == "0" && Field(other, "shards_failed") == "0", "the shard stays failed");
    }

    [Fact]
    public async Task TheSlotsOfALostShardGetOneNewOwnerAndTheLostOneGivesThemUpIfItReturns()
    {
        using var sharded = Start([1, 1, 1]);
        var (a, b, c) = (sharded[0].Nodes[0], sharded[1].Nodes[0], sharded[2].Nodes[0]);
        var lost = IdOf(a);
        using (var client = Connect(a))
        {
            Enumerable.Range(0, 1000).ToList().ForEach(_ => client.Send("SET", "foo", "old"));
            client.Flush();
            Enumerable.Range(0, 1000).ToList().ForEach(_ => client.Read());
        }

        var token = Ask(a, "GETREV", "foo")[1].Integer;
        a.Kill9();
        Refused(Ask(b, "CLUSTER", "ADDSLOTSRANGE", "0", "16383"), "CLUSTER FORGET removes a lost one");
        sharded.WaitUntil(() => LayoutAt(c).Any(words => words[0] == lost && words[2] == "master,fail"), "a silent shard is not marked");
        Assert.Contains("cluster_state:ok\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:0", Ask(c, "CLUSTER", "INFO").Text, StringComparison.Ordinal);
        Assert.Equal("1", Field(c, "shards_failed"));

        Assert.Equal("+OK", Text(b, "CLUSTER", "FORGET", lost));
        sharded.WaitUntilAgreed();
        Assert.StartsWith("-CLUSTERDOWN", Text(c, "GET", "foo"), StringComparison.Ordinal);
        sharded.Links[b.Index, c.Index].DelayMilliseconds = sharded.Links[c.Index, b.Index].DelayMilliseconds = 30;
        var replies = await Task.WhenAll(((ClusterNode[])[b, c]).Select(static node => Task.Run(() => Ask(node, "CLUSTER", "ADDSLOTS", "7"))));
        sharded.Links.HealAll();
        Assert.Contains(replies, static reply => reply.Text == "ERR Slot 7 is already busy");
        Assert.Equal("+OK", Text(b, "CLUSTER", "ADDSLOTSRANGE", "100", "8000"));
        Assert.Equal("+OK", Text(c, "CLUSTER", "ADDSLOTSRANGE", "8001", "16383"));
        sharded.WaitUntilAgreed();
        Assert.Equal("+OK", sharded.AskFollowing(b, "SET", "foo", "new").ToString());
        Assert.True(Ask(c, "GETREV", "foo")[1].Integer > token);

        a.Start();
        sharded.WaitUntil(() => LayoutAt(a).Length == 1, "the forgotten shard does not leave");
        Assert.StartsWith("-CLUSTERDOWN", Text(a, "GET", "foo"), StringComparison.Ordinal);
        var layout = Array.ConvertAll(LayoutAt(b), static words => string.Join(' ', words));
        sharded.Require(layout.Length == 2, $"the other shards do not show two nodes:\n{string.Join('\n', layout)}");
        Assert.Equal("+OK", Text(a, "CLUSTER", "ADDSLOTSRANGE", "0", "16383"));
        Assert.Equal("old", Ask(a, "MGET", "foo", "bar")[0].Text);
    }

    private static string Text(ClusterNode node, params ReadOnlySpan<RespArgument> words) => Ask(node, words).ToString();

    private static string Field(ClusterNode node, string name) => RaftInfo.Parse(Ask(node, "INFO", "shards").Text).Fields[name];

    private static void Refused(RespValue reply, string reason) => Assert.True(reply.IsError && reply.Text.Contains(reason, StringComparison.Ordinal), $"{reply}");

    private static void Restart(ClusterNode node, string[] arguments)
    {
        node.Arguments = arguments;
        node.RestartWith();
    }
}
