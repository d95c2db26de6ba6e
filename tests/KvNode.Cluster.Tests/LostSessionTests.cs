using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>A client of a balancer port waits, caches or subscribes at another shard when that shard's leader goes. It keeps its connection, and misses nothing.</summary>
public sealed class LostSessionTests : IDisposable
{
    private const string InvalidationOfAll = ">['invalidate', _]";

    private FarShard _far = null!;

    private Harness.Cluster Owner => _far.Owner;

    private ClusterNode Front => _far.Front;

    public void Dispose() => _far?.Dispose();

    /// <summary>The link is held, so the reader's reply never comes, and its repeat is later than the new entry.</summary>
    [Fact]
    public void ABlockedReadGetsTheEntryThatCameDuringTheFailure()
    {
        Start();
        using var reader = _far.Connect();
        Assert.False(reader.Call("XADD", "events", "1-1", "old", "entry").IsError);
        var leader = Owner.WaitForLeader();
        var link = _far.LinkToFront(leader);
        link.HeldAt = [.. "fixed"u8];
        Post(reader, "XREAD", "BLOCK", 0, "STREAMS", "events", "$");
        _far.WaitUntil(() => link.IsHeld, "the session does not tell what $ means");
        PassMark(link);
        link.HeldAt = [.. "2-1"u8];
        Assert.False(Ask(leader, "XADD", "events", "2-1", "new", "entry").IsError);
        _far.WaitUntil(() => Owner.Nodes.All(static node => Ask(node, "XLEN", "events").Text == "2"), "no entry");
        leader.Kill9();
        Assert.Equal("[['events', [['2-1', ['new', 'entry']]]]]", Next(reader));
    }

    /// <summary>The followers restart first, after a write. So neither knows all entries since the pop began.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void WorkersWaitOnThroughARollingRestart(bool isLeaderKilled)
    {
        Start();
        using var reader = _far.Connect();
        using var worker = _far.Connect();
        Post(reader, "XREAD", "BLOCK", 0, "STREAMS", "events", "$");
        Post(worker, "BRPOP", "jobs", 0);
        _far.WaitUntilBlocked(2);
        var leader = RestartFollowersAfterAWrite();
        if (isLeaderKilled)
        {
            AwaitIdleMarks(leader);
            leader.Kill9();
        }
        else
        {
            Assert.Equal(ExitCodes.Success, leader.Terminate());
        }

        _far.WaitUntilBlocked(2);
        using var producer = _far.Connect();
        Assert.False(producer.Call("XADD", "events", "1-1", "new", "entry").IsError);
        Assert.False(producer.Call("LPUSH", "jobs", "first").IsError);
        Assert.Equal("[['events', [['1-1', ['new', 'entry']]]]]", Next(reader));
        Assert.Equal(["jobs", "first"], worker.Read().Texts());
    }

    /// <summary>A member keeps no messages from before its start. So only the stopping leader knows that the subscriber has missed none since its last one.</summary>
    [Fact]
    public void ASubscriberOfAQuietChannelListensOnThroughARollingRestart()
    {
        Start();
        using var subscriber = _far.Connect();
        _ = subscriber.Call("SUBSCRIBE", "quiet");
        Assert.Equal(ExitCodes.Success, RestartFollowersAfterAWrite().Terminate());

        using var publisher = _far.Connect();
        Assert.False(publisher.Call("PUBLISH", "quiet", "after").IsError);
        Assert.Equal("['message', 'quiet', 'after']", Next(subscriber));
    }

    /// <summary>A slow machine only makes the time between the breaks longer.</summary>
    [Fact]
    public void TheTimeBetweenTwoBreaksDoesNotCountAsAWaitForTheShard()
    {
        var leaderWait = TimeSpan.FromSeconds(5);
        Start(leaderWait);
        using var reader = _far.Connect();
        Post(reader, "XREAD", "BLOCK", 0, "STREAMS", "events", 0);
        foreach (var pause in (TimeSpan[])[TimeSpan.Zero, leaderWait])
        {
            _far.WaitUntilBlocked(1);
            Thread.Sleep(pause);
            var calls = Calls();
            Array.ForEach([.. Owner.Nodes], node => node.Proxy.Break(Front.Index));
            _far.WaitUntil(() => Calls() > calls || reader.Socket.Available > 0, "the read is not repeated");
        }

        _far.WaitUntil(() => !Ask(Owner.WaitForLeader(), "XADD", "events", "1-1", "new", "entry").IsError, "no entry");
        Assert.Equal("[['events', [['1-1', ['new', 'entry']]]]]", Next(reader));

        long Calls() => long.Parse(RaftInfo.Parse(Ask(Front, "INFO", "everything").Text).Fields["balancer_forwarded_requests"]);
    }

    [Fact]
    public void CachingClientsDropAllKeysAndThenHearOfWritesAgain()
    {
        Start();

        // A node's first caching client is told to drop all keys if it comes while an entry is being applied.
        using var earliest = Connect("CLIENT TRACKING ON BCAST PREFIX unused");
        using var reading = Connect("CLIENT TRACKING ON");
        using var broadcast = Connect("CLIENT TRACKING ON BCAST PREFIX cached");
        using var writing = Connect("CLIENT TRACKING ON");
        Assert.Equal("_", reading.Call("GET", "cached").ToString());

        // The transaction reads at a session that dies before it can tell of a change.
        var leader = _far.HoldReplies();
        Post(writing, "EVAL", "redis.call('SET', KEYS[1], 1) return redis.call('GET', KEYS[2]) or 'none'", 2, "{t}done", "{t}read");
        _far.WaitUntil(() => Ask(leader, "EXISTS", "{t}done").Text == "1", "the script does not run");
        leader.Kill9();
        Assert.Equal([InvalidationOfAll, "'none'", InvalidationOfAll], Read(writing, 3));
        Assert.Equal([InvalidationOfAll], Read(reading, 1));

        // The second one says that the next member tracks.
        Assert.Equal([InvalidationOfAll, InvalidationOfAll], Read(broadcast, 2));
        Assert.Equal("_", NextBut(InvalidationOfAll, Post(reading, "GET", "cached")));
        using var writer = _far.Connect();
        Assert.Equal("+OK", writer.Text("SET", "cached", "new"));
        Assert.All([reading, broadcast], static client => Assert.Equal(">['invalidate', ['cached']]", NextBut(InvalidationOfAll, client)));
    }

    [Fact]
    public void CommandsOfSubscriptionsInFlightAreAnsweredOnce()
    {
        Start();
        using var first = _far.Connect();
        using var further = _far.Connect();
        using var leaving = _far.Connect();
        _ = further.Call("SUBSCRIBE", "old");
        _ = leaving.Call("SUBSCRIBE", "old", "gone");
        _ = leaving.Read();
        var leader = _far.HoldReplies();
        Assert.False(Ask(leader, "PUBLISH", "new", "too early").IsError);
        Post(first, "SUBSCRIBE", "new");
        Post(further, "SUBSCRIBE", "new");
        Post(leaving, "UNSUBSCRIBE", "gone");
        _far.WaitUntil(() => Ask(leader, "PUBSUB", "NUMSUB", "new", "gone").Texts() is [_, "2", _, "0"], "the commands do not arrive");
        Assert.False(Ask(leader, "PUBLISH", "old", "during").IsError);
        leader.Kill9();

        Assert.Equal(["['subscribe', 'new', :1]"], Read(first, 1));
        Assert.Equal(["['message', 'old', 'during']", "['subscribe', 'new', :2]"], Read(further, 2));
        Assert.Equal(["['message', 'old', 'during']", "['unsubscribe', 'gone', :1]"], Read(leaving, 2));
        using var publisher = _far.Connect();
        Array.ForEach(["gone", "new", "old"], channel => Assert.False(publisher.Call("PUBLISH", channel, "after").IsError));
        Assert.Equal(["['message', 'new', 'after']"], Read(first, 1));
        Assert.Equal(["['message', 'new', 'after']", "['message', 'old', 'after']"], Read(further, 2));
        Assert.Equal(["['message', 'old', 'after']"], Read(leaving, 1));
    }

    /// <summary>No member keeps events, so only the end of the connection tells the client that it has missed some.</summary>
    [Fact]
    public void ASubscriberOfKeyspaceEventsIsDisconnected()
    {
        Start();
        using var subscriber = _far.Connect();
        _ = subscriber.Call("SUBSCRIBE", "__keyevent@0__:set");
        Owner.WaitForLeader().Kill9();
        Assert.Empty(subscriber.ReadToEnd());
    }

    private static RespClient Post(RespClient client, params RespArgument[] command)
    {
        client.Send(command);
        client.Flush();
        return client;
    }

    private static string Next(RespClient client) => client.Read().ToString().Replace('"', '\'');

    private static string[] Read(RespClient client, int count) => [.. Enumerable.Range(0, count).Select(_ => Next(client))];

    private static string NextBut(string skipped, RespClient client)
    {
        string next;
        while ((next = Next(client)) == skipped)
        {
        }

        return next;
    }

    private void Start(TimeSpan? leaderWait = null) => _far = new FarShard(leaderWait ?? FarShard.LongWait);

    /// <summary>A client that speaks RESP3, and caches.</summary>
    private RespClient Connect(string tracking)
    {
        var client = _far.Connect();
        Assert.False(client.Call("HELLO", 3).IsError);
        Assert.Equal("+OK", NextBut(InvalidationOfAll, Post(client, [.. tracking.Split(' ').Select(static word => (RespArgument)word)])));
        return client;
    }

    /// <returns>The leader.</returns>
    private ClusterNode RestartFollowersAfterAWrite()
    {
        var leader = Owner.WaitForLeader();
        Assert.False(Ask(leader, "SET", "later", "1").IsError);
        foreach (var follower in Owner.Nodes.Where(node => node != leader))
        {
            _far.WaitUntil(() => Ask(follower, "EXISTS", "later").Text == "1", "the follower lacks the write");
            Assert.Equal(ExitCodes.Success, follower.Terminate());
            Owner.Heal();
            Owner.WaitUntilReachable(follower);
        }

        return leader;
    }

    /// <summary>The first mark may be older than this call. The second is not.</summary>
    private void AwaitIdleMarks(ClusterNode leader)
    {
        var link = _far.LinkToFront(leader);
        for (var mark = 0; mark < 2; mark++)
        {
            link.HeldAt = [.. "idle"u8];
            _far.WaitUntil(() => !Ask(leader, "INCR", "entries").IsError && link.IsHeld, "the session sends no mark");
            PassMark(link);
        }
    }

    /// <summary>Heals a link that is held at a mark, and waits until the mark has left it.</summary>
    private void PassMark(Link link)
    {
        var passed = link.PassedMarks;
        link.Heal();
        _far.WaitUntil(() => link.PassedMarks > passed, "the mark does not pass");
    }
}
