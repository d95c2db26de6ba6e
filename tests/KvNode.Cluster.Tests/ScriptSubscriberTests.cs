using KvNode.Cluster.Tests.Harness;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>A script counts the subscribers of all nodes, and each node gives it the same number.</summary>
public sealed class ScriptSubscriberTests
{
    private const string Publish = "local n = redis.call('PUBLISH', ARGV[1], 'm') redis.call('APPEND', 'counts', n) return n";

    [Theory]
    [InlineData("forward")]
    [InlineData("moved")]
    public void AConfirmedSubscriberCountsAtOnceAndUntilItOrItsNodeIsGone(string follower)
    {
        using var cluster = Start(3, new ClusterOptions { Arguments = [ClusterOptions.FollowerFlag, follower] }.WithElectionTimeout(ClusterOptions.LongElectionMs));
        var leader = cluster.WaitForLeader();
        using var publisher = Connect(leader);
        foreach (var node in cluster.Nodes)
        {
            using var subscriber = Connect(node);
            for (var i = 0; i < 10; i++)
            {
                _ = subscriber.Call("SUBSCRIBE", $"{node.Index}:{i}");
                Assert.Equal(":1", publisher.Text("EVAL", Publish, 0, $"{node.Index}:{i}"));
                Assert.Equal("message", subscriber.Read()[0].Text);
            }
        }

        cluster.WaitUntil(() => publisher.Text("EVAL", "return #redis.call('PUBSUB', 'CHANNELS')", 0) == ":0", "closed connections still count");
        var dying = cluster.SomeFollower(leader);
        using var lost = Connect(dying);
        _ = lost.Call("PSUBSCRIBE", "n*");
        Assert.Equal(":1", publisher.Text("EVAL", Publish, 0, "news"));
        cluster.RequireEqualStates();
        dying.Kill9();
        WaitForCount(cluster, leader, 0);
    }

    [Fact]
    public void ANodeThatWasCutOffRegistersItsSubscribersAgain()
    {
        using var cluster = Start(3, new ClusterOptions { Arguments = [ClusterOptions.LeaderWaitFlag, "60000"] });
        var leader = cluster.WaitForLeader();
        var away = cluster.SomeFollower(leader);
        using var early = Connect(away);
        using var late = Connect(away);
        Assert.Equal("+OK", late.Text("READONLY"));
        _ = early.Call("SUBSCRIBE", "news");
        WaitForCount(cluster, leader, 1);

        cluster.Links.Partition([away.Index], cluster.Others(away.Index));
        WaitForCount(cluster, leader, 0);
        Assert.Equal("subscribe", late.Call("SUBSCRIBE", "news")[0].Text);
        cluster.Heal();
        WaitForCount(cluster, leader, 2);
        cluster.RequireEqualStates();
    }

    [Fact]
    public void PipelinedSubscriptionsShareEntriesAndEndWithTheProcess()
    {
        const int Channels = 2000;
        using var cluster = Start(1);
        var node = cluster.WaitForLeader();
        using var subscriber = Connect(node);
        _ = subscriber.Call("SUBSCRIBE", "news");
        var before = node.TryInfo()!.Applied;
        for (var i = 0; i < Channels; i++)
        {
            subscriber.Send("SUBSCRIBE", $"reply:{i}");
        }

        subscriber.Flush();
        Assert.All(Enumerable.Range(2, Channels), count => Assert.Equal(count, subscriber.Read()[2].Integer));
        var entries = node.TryInfo()!.Applied - before;
        Console.WriteLine($"{Channels} subscriptions took {entries} entries");
        Assert.InRange(entries, 1ul, Channels / 10ul);
        Assert.Equal(Channels, Ask(node, "EVAL_RO", "return #redis.call('PUBSUB', 'CHANNELS', 'reply:*')", 0).Integer);

        node.Kill9();
        node.Start();
        WaitForCount(cluster, node, 0);
    }

    private static void WaitForCount(Harness.Cluster cluster, ClusterNode node, int count) =>
        cluster.WaitUntil(() => Ask(node, "EVAL", Publish, 0, "news").ToString() == $":{count}", $"a script does not count {count} subscribers");
}
