using System.Text;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Testing.HotKeyResult;

namespace KvNode.Cluster.Tests;

/// <summary>A recording of HOTKEYS covers all members, whichever of them gets each subcommand.</summary>
public sealed class HotKeysTests
{
    private static readonly RespArgument[] StartRecording = ["HOTKEYS", "START", "METRICS", 2, "CPU", "NET", "COUNT", 64];

    [Fact]
    public void ACommandCountsOnceAlthoughEachMemberAppliesIt()
    {
        using var cluster = Start(3, new ClusterOptions().WithElectionTimeout(ClusterOptions.LongElectionMs));
        var follower = cluster.SomeFollower(cluster.WaitForLeader());
        Assert.Equal("+OK", Ask(follower, StartRecording).ToString());
        Assert.All(cluster.Nodes, static node => Assert.Contains("in progress", Ask(node, StartRecording).Text, StringComparison.Ordinal));
        var (counter, queue) = (0L, 0L);
        foreach (var node in cluster.Nodes)
        {
            using var client = Connect(node);
            counter += Measure(client, "INCR", "counter") + Measure(client, "GET", "counter") + Measure(client, "EVAL", "return redis.call('incr', KEYS[1])", 1, "counter");
            queue += Measure(client, "RPUSH", "queue", "job") + Measure(client, "BLPOP", "queue", 0);
        }

        Assert.Equal("+OK", Ask(cluster.Nodes[0], "HOTKEYS", "STOP").ToString());
        Assert.All(cluster.Nodes, node => Assert.Equal([("counter", counter), ("queue", queue)], ResultAt(node).ByBytes));
        Assert.Empty(ResultAt(follower).Missing);
        Assert.Equal("+OK", Ask(cluster.Nodes[1], "HOTKEYS", "RESET").ToString());
        Assert.All(cluster.Nodes, static node => Assert.True(Ask(node, "HOTKEYS", "GET").IsNull));
    }

    [Fact]
    public void LongAndBinaryKeysFillSeveralAnswersOfAMember()
    {
        using var cluster = Start(2, new ClusterOptions().WithElectionTimeout(ClusterOptions.LongElectionMs));
        _ = cluster.WaitForLeader();
        Assert.Equal("+OK", Ask(cluster.Nodes[0], StartRecording).ToString());
        using var client = Connect(cluster.Nodes[1]);
        var expected = new List<(string Key, long Amount)>();
        for (var length = 1; length <= 1060; length++)
        {
            // The keys beyond 1,024 bytes differ only in the part that is not shown.
            var key = Enumerable.Range(0, length).Select(static at => (byte)at).ToArray();
            var name = Encoding.Latin1.GetString(key.AsSpan(0, Math.Min(length, 1024))) + (length > 1024 ? $"... ({length - 1024} more bytes)" : "");
            expected.Insert(0, (name, Measure(client, "EXISTS", key)));
        }

        Assert.Equal(expected[..64], ResultAt(cluster.Nodes[0]).ByBytes);
    }

    [Fact]
    public void AMemberThatDiesIsNamedAndRecordsAgainAfterItsStart()
    {
        using var cluster = Start(3, new ClusterOptions().WithElectionTimeout(ClusterOptions.LongElectionMs));
        var leader = cluster.WaitForLeader();
        var member = cluster.SomeFollower(leader);
        Assert.Equal("+OK", Ask(member, StartRecording).ToString());
        member.Kill9();
        Assert.Equal([$"{member.Advertised} does not answer"], ResultAt(leader).Missing);
        cluster.WaitUntil(() => ResultAt(leader).Map.Field("collection-duration-ms")!.Integer > 1000, "the recording does not go on");

        member.Start();
        cluster.WaitUntil(() => IsRecording(member), "the member does not record again");
        using var client = Connect(member);
        var bytes = Measure(client, "SET", "later", 1);
        var result = At(client);

        // On a busy machine, the other follower may need more than the two seconds that a member has for its answer.
        cluster.WaitUntil(() => result.Missing.Length <= 1 || (result = At(client)).Missing.Length <= 1, "a running member does not answer");
        Assert.Equal([("later", bytes)], result.ByBytes);
        Assert.Equal([$"{member.Advertised} has missed the beginning of this recording"], result.Missing);
    }

    [Fact]
    public void AMemberThatHasMissedTheStopLearnsOfIt()
    {
        using var cluster = Start(3, new ClusterOptions().WithElectionTimeout(ClusterOptions.LongElectionMs));
        var leader = cluster.WaitForLeader();
        var silent = cluster.SomeFollower(leader);
        Assert.Equal("+OK", Ask(leader, StartRecording).ToString());
        silent.Pause();
        Assert.Equal("+OK", Ask(leader, "HOTKEYS", "STOP").ToString());
        silent.Resume();
        cluster.WaitUntil(() => !IsRecording(silent), "the member goes on recording");
        Assert.False(ResultAt(leader).IsActive);
    }

    private static bool IsRecording(ClusterNode node) => Ask(node, "INFO", "hotkeys").Text.Contains("active:1", StringComparison.Ordinal);

    private static HotKeyResult ResultAt(ClusterNode node) => new(Ask(node, "HOTKEYS", "GET")[0]);
}
