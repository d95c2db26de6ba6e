using System.Text;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>A client of a balancer port has writes in flight at another shard when that shard's leader fails. It gets their replies, and each runs once.</summary>
public sealed class LostReplyTests : IDisposable
{
    private readonly FarShard _far = new(FarShard.LongWait);

    private Harness.Cluster Owner => _far.Owner;

    public void Dispose() => _far.Dispose();

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void TheRepliesToExecutedWritesOutliveTheLeader(int protocol)
    {
        using var client = _far.Connect();
        using var direct = FrontLoad.Connect(Owner.Nodes[0]);
        Array.ForEach([client, direct], each => Assert.False(each.Call("HELLO", protocol).IsError));
        var expected = Receive(direct, Send(direct, "{direct}"));
        var leader = _far.HoldReplies();

        var count = Send(client, "{lost}");
        _far.WaitUntil(() => Ask(leader, "EXISTS", "{lost}last").Text != "0", "the writes do not run");
        leader.Kill9();
        Assert.Equal(expected, Receive(client, count));
        Assert.Equal("2", client.Call("GET", "{lost}count").Text);
    }

    [Fact]
    public void AScriptsOwnErrorOutlivesTheLeader()
    {
        using var client = _far.Connect();
        var leader = _far.HoldReplies();
        client.Send("EVAL", "redis.call('INCR', KEYS[1]) return {err = 'AGAIN'}", 1, "{lost}count");
        client.Flush();
        _far.WaitUntil(() => Ask(leader, "EXISTS", "{lost}count").Text != "0", "the script does not run");
        leader.Kill9();
        Assert.Equal("-AGAIN", client.Read().ToString());
        Assert.Equal("1", client.Call("GET", "{lost}count").Text);
    }

    [Fact]
    public void AJobOutlivesTheLeaderAndAnIdleWorkerWaitsOn()
    {
        using var busy = _far.Connect();
        using var idle = _far.Connect();
        foreach (var (worker, queue) in (ReadOnlySpan<(RespClient, string)>)[(busy, "jobs"), (idle, "later")])
        {
            worker.Send("BRPOP", queue, 0);
            worker.Flush();
        }

        _far.WaitUntilBlocked(2);
        var leader = _far.HoldReplies();
        Assert.False(Ask(leader, "LPUSH", "jobs", "first", "second").IsError);
        _far.WaitUntil(() => Ask(leader, "LLEN", "jobs").Text != "2", "the worker takes no job");
        leader.Kill9();
        Assert.Equal(["jobs", "first"], busy.Read().Texts());
        Assert.Equal(["second"], busy.Call("LRANGE", "jobs", 0, -1).Texts());
        Assert.False(busy.Call("LPUSH", "later", "third").IsError);
        Assert.Equal(["later", "third"], idle.Read().Texts());
    }

    /// <summary>The leader has the write in its own log only. When it returns, it gives the write to its successor, who has run the front's second copy.</summary>
    [Fact]
    public void AFrozenLeaderCannotRunAWriteThatTheFrontHasRepeated()
    {
        using var client = _far.Connect();
        var leader = Owner.WaitForLeader();
        var followers = Owner.Indices.Where(index => index != leader.Index).ToArray();
        var links = Array.ConvertAll(followers, follower => Owner.Links[leader.Index, follower]);
        Array.ForEach(links, static link => link.HeldAt = Encoding.ASCII.GetBytes("counted"));
        client.Send("INCR", "counted");
        client.Flush();
        _far.WaitUntil(() => Array.Exists(links, static link => link.IsHeld), "the leader proposes nothing");
        leader.Pause();

        Assert.Equal(":1", client.Read().ToString());
        Owner.Heal();

        // A node's writes keep their order, so the old one has had its turn before this one.
        _far.WaitUntil(() => !Ask(leader, "SET", "after", "1").IsError, "the old leader takes no write");
        Assert.Equal("1", client.Call("GET", "counted").Text);
    }

    /// <summary>The first leader dies with messages in flight, and the next one stops in order. A pattern matches too, so each message comes twice.</summary>
    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void ASubscriberMissesNoMessageAndGetsNoOldOne(int protocol)
    {
        using var publisher = _far.Connect();
        using var subscriber = _far.Connect();
        Assert.False(subscriber.Call("HELLO", protocol).IsError);
        _ = publisher.Call("PUBLISH", "news", "too early");
        _ = subscriber.Call("SUBSCRIBE", "news");
        _ = publisher.Call("PUBLISH", "nothing", "too early");
        _ = subscriber.Call("PSUBSCRIBE", "n*");
        var (published, heard) = (0, 0);
        Publish(publisher);
        Hear();

        var leader = _far.HoldReplies();
        using (var direct = FrontLoad.Connect(leader))
        {
            Publish(direct);
        }

        leader.Kill9();
        Publish(publisher);
        Hear();

        Owner.Heal();
        Array.ForEach([.. Owner.Nodes], Owner.WaitUntilReachable);
        Assert.Equal(ExitCodes.Success, Owner.WaitForLeader().Terminate());
        Publish(publisher);
        Hear();
        Assert.Equal(["unsubscribe", "news", "1"], subscriber.Call("UNSUBSCRIBE").Texts());

        void Publish(RespClient client)
        {
            for (var i = 0; i < 20; i++)
            {
                Assert.False(client.Call("PUBLISH", "news", ++published).IsError);
                Assert.False(client.Call("PUBLISH", "other", "unheard").IsError);
            }
        }

        void Hear()
        {
            while (heard < published)
            {
                Assert.Equal(["message", "news", $"{++heard}"], _far.Read(subscriber).Texts());
                Assert.Equal(["pmessage", "n*", "news", $"{heard}"], _far.Read(subscriber).Texts());
            }
        }
    }

    /// <summary>Its replies have doubles, maps, errors and reads. One command is longer than a frame of the link.</summary>
    /// <returns>The number of replies.</returns>
    private static int Send(RespClient client, string tag)
    {
        RespArgument[][] commands =
        [
            ["INCR", $"{tag}count"],
            ["ZINCRBY", $"{tag}scores", "1.5", "ada"],
            ["LPOP", $"{tag}count"],
            ["APPEND", $"{tag}text", new string('v', 100_000)],
            ["GETDEL", $"{tag}text"],
            ["MULTI"],
            ["HSET", $"{tag}hash", "field", "value"],
            ["HGETALL", $"{tag}hash"],
            ["EXEC"],
            ["EVAL", "return {redis.call('INCR', KEYS[1]), ARGV[1]}", 1, $"{tag}count", "word"],
            ["SET", $"{tag}last", "1"],
        ];
        Array.ForEach(commands, command => client.Send(command));
        client.Flush();
        return commands.Length;
    }

    private static string[] Receive(RespClient client, int count) => [.. Enumerable.Range(0, count).Select(_ => client.Read().ToString())];
}
