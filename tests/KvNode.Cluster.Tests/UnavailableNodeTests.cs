using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A node that cannot serve its clients sends them away, while the other nodes go on.</summary>
public sealed class UnavailableNodeTests
{
    private static readonly string[] ShortWait = [ClusterOptions.LeaderWaitFlag, "1500"];

    [Fact]
    public void ANodeThatCatchesUpAnswersLoadingAndExecutesNothing()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [] });
        var leader = cluster.WaitForLeader();
        var late = cluster.SomeFollower(leader);
        late.Kill9();
        for (var i = 0; i < 300; i++)
        {
            Assert.Equal("+OK", Harness.Cluster.Ask(leader, "SET", "filler", new byte[100_000]).ToString());
        }

        // Entries come all the time, and the last one after half a minute.
        foreach (var other in cluster.Others(late.Index))
        {
            cluster.Links[other, late.Index].BytesPerSecond = 1_000_000;
        }

        late.Arguments = ShortWait;
        late.Start();
        cluster.WaitUntil(() => Harness.Cluster.Ask(late, "GET", "key").ToString().StartsWith("-LOADING ", StringComparison.Ordinal), "it does not refuse");
        Assert.Matches("^-(LOADING|CLUSTERDOWN) ", Harness.Cluster.Ask(late, "SET", "key", "never").ToString());
        Assert.Contains("\nloading:1", Harness.Cluster.Ask(late, "INFO", "persistence").Text, StringComparison.Ordinal);

        cluster.Heal();
        cluster.WaitUntil(() => Harness.Cluster.Ask(late, "EXISTS", "filler", "key").ToString() == ":1", "it does not catch up");
        Assert.Contains("\nloading:0", Harness.Cluster.Ask(late, "INFO", "persistence").Text, StringComparison.Ordinal);
    }

    [Fact]
    public void ANodeThatIsCutOffEndsClientsThatCacheAndRepeatsNoMessageAfterACrash()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, .. ShortWait] });
        var leader = cluster.WaitForLeader();
        var node = cluster.SomeFollower(leader);
        Assert.Equal("+OK", Harness.Cluster.Ask(node, "RAFTSHRINKLOG").ToString());
        _ = Harness.Cluster.Ask(node, "PUBLISH", "news", "old");
        using var caching = Harness.Cluster.Connect(node);
        _ = caching.Call("HELLO", "3");
        Assert.Equal("+OK", caching.Text("CLIENT", "TRACKING", "ON"));
        cluster.Links.Partition([node.Index], cluster.Others(node.Index));
        _ = Assert.ThrowsAny<IOException>(caching.Read);

        node.Kill9();
        node.Arguments = [.. ClusterOptions.Small, ClusterOptions.LeaderWaitFlag, "60000"];
        node.Start();
        using var subscriber = Harness.Cluster.Connect(node);
        Assert.Equal("+OK", subscriber.Text("READONLY"));
        _ = subscriber.Call("SUBSCRIBE", "news");
        cluster.Heal();
        Assert.Equal(":1", Harness.Cluster.Ask(node, "PUBLISH", "news", "new").ToString());
        Assert.Equal("new", subscriber.Read()[2].Text);
    }

    /// <summary>The others may have work and messages for them.</summary>
    [Fact]
    public void WorkersAndSubscribersLeaveANodeThatIsCutOffAndAreNotToldThatNothingCame()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, .. ShortWait] });
        var leader = cluster.WaitForLeader();
        using var subscriber = Send(leader, "SUBSCRIBE news");
        _ = subscriber.Read();
        using var before = Send(leader, "BLPOP jobs 0");
        cluster.WaitUntil(
            () => Harness.Cluster.Ask(leader, "INFO", "clients").Text.Contains("blocked_clients:1", StringComparison.Ordinal), "the worker does not wait");
        Assert.Equal(":0", Harness.Cluster.Ask(leader, "EXISTS", "jobs").ToString());
        cluster.Links.Partition([leader.Index], cluster.Others(leader.Index));
        Assert.Equal(":1", Harness.Cluster.Ask(cluster.WaitForLeader(leader), "RPUSH", "jobs", "one").ToString());

        using var after = Send(leader, "BLPOP jobs 0.01", "PING");
        Assert.Empty(after.ReadToEnd());
        Assert.Empty(before.ReadToEnd());
        Assert.Empty(subscriber.ReadToEnd());
    }

    [Fact]
    public void WithHangUpAConnectionEndsInThePlaceOfTheError()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, .. ShortWait, "--hang-up"] });
        var leader = cluster.WaitForLeader();
        Assert.Equal(":1", Harness.Cluster.Ask(leader, "RPUSH", "jobs", "one").ToString());
        cluster.Links.Partition([leader.Index], cluster.Others(leader.Index));

        // The node takes the first writes, and never learns their fate. A reply to the PING would pass for that of the command before it.
        string[] commands = ["INCR n", "BLPOP none 0", "LPOP jobs", "GET n", "KEYS *", "WATCH n"];
        var clients = commands.Select(command => Send(leader, command, "PING")).ToList();
        foreach (var client in clients)
        {
            using (client)
            {
                Assert.Empty(client.ReadToEnd());
            }
        }

        using var publisher = Send(leader, "PUBLISH news one", "PING");
        Assert.Equal([":0", "+PONG"], [publisher.Read().ToString(), publisher.Read().ToString()]);
        Assert.Empty(publisher.ReadToEnd());
    }

    private static RespClient Send(ClusterNode node, params string[] commands)
    {
        var client = Harness.Cluster.Connect(node);
        foreach (var command in commands)
        {
            client.Send([.. command.Split(' ').Select(static word => (RespArgument)word)]);
        }

        client.Flush();
        return client;
    }
}
