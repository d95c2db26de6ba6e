using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Pub/Sub, keyspace events and CLIENT TRACKING, with clients at different fronts.</summary>
[Collection<SharedShards>]
public sealed class FrontMessageTests
{
    private readonly ShardSet _shards;

    public FrontMessageTests(FrontFixture fixture)
    {
        _shards = fixture.Shards;
        fixture.Reset();
    }

    [Fact]
    public void EachFrontCountsAndReachesTheSubscribersOfAll()
    {
        RespClient[] subscribers = [_shards.Front(0), _shards.Front(1), _shards.Front(2)];
        Array.ForEach(subscribers, static client => client.Expect("SUBSCRIBE news; PSUBSCRIBE ne*", "['subscribe', 'news', :1] ['psubscribe', 'ne*', :2]"));
        foreach (var shard in (int[])[0, 1, 2])
        {
            _shards.Front(shard).Expect($"PUBLISH news {shard}; PUBSUB NUMSUB news; PUBSUB CHANNELS ne*", ":6 ['news', :3] ['news']");
            Array.ForEach(subscribers, client => client.ExpectNext($"['message', 'news', '{shard}']", $"['pmessage', 'ne*', 'news', '{shard}']"));
        }

        subscribers[1].ExpectMatch("GET a; PING", @"^-ERR Can't execute 'get'.* \['pong', ''\]$");
        subscribers[1].Expect("UNSUBSCRIBE; PUNSUBSCRIBE; GET a; PUBLISH news x", "['unsubscribe', 'news', :1] ['punsubscribe', 'ne*', :0] nil :4");
        subscribers[2].Dispose();
        subscribers[1].Until("PUBSUB NUMSUB news", "['news', :1]");
    }

    [Fact]
    public void AMessageOfAScriptOrTransactionAtAnotherShardArrivesOnce()
    {
        var (subscriber, front) = (_shards.Front(protocol: 3), _shards.Front(0));
        subscriber.Expect("SUBSCRIBE jobs; GET a", ">['subscribe', 'jobs', :1] _");
        _ = front.Ask("EVAL redis.call('publish','jobs','script') 1 a");
        subscriber.ExpectNext(">['message', 'jobs', 'script']");
        _ = front.Ask("MULTI; SET c 1; PUBLISH jobs multi; EXEC");
        subscriber.ExpectNext(">['message', 'jobs', 'multi']");
        front.Expect("PUBLISH jobs last", ":1");
        subscriber.ExpectNext(">['message', 'jobs', 'last']");
    }

    [Fact]
    public void ShardChannelsOfAllShardsShareOneConnection()
    {
        var (subscriber, front) = (_shards.Front(), _shards.Front(0));
        _ = subscriber.Post("SSUBSCRIBE a b c");
        subscriber.ExpectNext("['ssubscribe', 'a', :1]", "['ssubscribe', 'b', :2]", "['ssubscribe', 'c', :3]");
        front.Expect("PUBSUB SHARDNUMSUB a b none c", "['a', :1, 'b', :1, 'none', :0, 'c', :1]");
        Assert.Equal(["a", "b", "c"], front.Call("PUBSUB", "SHARDCHANNELS").Texts().Order(StringComparer.Ordinal));
        foreach (var channel in (string[])["a", "b", "c"])
        {
            front.Expect($"SPUBLISH {channel} x", ":1");
            subscriber.ExpectNext($"['smessage', '{channel}', 'x']");
        }

        subscriber.Expect("SUNSUBSCRIBE a", "['sunsubscribe', 'a', :2]");
        front.Expect("SPUBLISH a x", ":0");
    }

    [Fact]
    public void ASubscriberGetsTheEventsOfAllShardsAndEachMessageOnce()
    {
        var (subscriber, front) = (_shards.Front(), _shards.Front(2));
        front.Expect("CONFIG SET notify-keyspace-events E$", "+OK");
        subscriber.Expect("PSUBSCRIBE *", "['psubscribe', '*', :1]");
        foreach (var key in (string[])["a", "b", "c"])
        {
            front.Expect($"PUBLISH plain {key}", ":1");
            subscriber.ExpectNext($"['pmessage', '*', 'plain', '{key}']");
            front.Expect($"SET {key} 1", "+OK");
            subscriber.ExpectNext($"['pmessage', '*', '__keyevent@0__:set', '{key}']");
        }

        front.Expect("CONFIG SET notify-keyspace-events ''", "+OK");
        subscriber.Expect("PING", "['pong', '']");
    }

    [Fact]
    public void AMessageOnTheChannelOfAnEventArrivesOnce()
    {
        var (subscriber, front) = (_shards.Front(), _shards.Front(2));
        subscriber.Expect("SUBSCRIBE __keyspace@0__:a", "['subscribe', '__keyspace@0__:a', :1]");
        for (var i = 0; i < 20; i++)
        {
            front.Expect($"PUBLISH __keyspace@0__:a {i}", ":1");
            subscriber.ExpectNext($"['message', '__keyspace@0__:a', '{i}']");
        }
    }

    [Theory]
    [InlineData("", "GET a; GET b; GET c")]
    [InlineData("", "GET a; GET b; GET c; GET a; GET b")]
    [InlineData("", "MGET a b c")]
    [InlineData(" BCAST", "PING")]
    [InlineData(" BCAST PREFIX a PREFIX b PREFIX c", "PING")]
    [InlineData(" OPTIN", "GET d; CLIENT CACHING YES; GET a; CLIENT CACHING YES; MGET b c; GET d")]
    [InlineData(" OPTIN", "CLIENT CACHING YES; MULTI; GET a; GET b; GET c; EXEC; GET d")]
    [InlineData(" OPTOUT", "CLIENT CACHING NO; GET d; MGET a b c")]
    public void ACachingClientLearnsOfWritesAtAllShards(string mode, string reads)
    {
        var (caching, front) = (_shards.Front(protocol: 3), _shards.Front(0));

        // A node's first caching client is told to drop all keys if it comes while an entry is being applied, and shards log their records at any time.
        _shards.Front(protocol: 3).Expect("CLIENT TRACKING ON BCAST PREFIX unused", "+OK");
        front.Expect("DEL a; DEL b; DEL c", ":0 :0 :0");
        caching.Expect($"CLIENT TRACKING ON{mode}", "+OK");
        Assert.DoesNotContain("-", caching.Ask(reads), StringComparison.Ordinal);

        // The key d is at the shard of a, and is not cached.
        if (mode != " BCAST")
        {
            front.Expect("SET d 1", "+OK");
        }

        foreach (var key in (string[])["a", "b", "c"])
        {
            front.Expect($"SET {key} 1", "+OK");
            caching.ExpectNext($">['invalidate', ['{key}']]");
        }

        caching.Expect("CLIENT TRACKING OFF; GET a; SET a 2; GET a", "+OK '1' +OK '2'");
    }

    [Theory]
    [InlineData(2, "['message', '__redis__:invalidate', ['{0}']]")]
    [InlineData(3, ">['invalidate', ['{0}']]")]
    public void InvalidationsFollowARedirect(int protocol, string message)
    {
        var (caching, listening, front) = (_shards.Front(), _shards.Front(protocol: protocol), _shards.Front(0));
        var id = listening.Call("CLIENT", "ID").Text;
        _ = listening.Ask("SUBSCRIBE __redis__:invalidate");
        caching.Expect($"CLIENT TRACKING ON REDIRECT {id}; MGET a b c", "+OK [nil, nil, nil]");
        foreach (var key in (string[])["a", "b", "c"])
        {
            front.Expect($"SET {key} 1", "+OK");
            listening.ExpectNext(message.Replace("{0}", key, StringComparison.Ordinal));
        }

        caching.Expect("GET a", "'1'");
    }

    [Fact]
    public void ASubscriberThatReadsNothingIsDisconnected()
    {
        var (subscriber, front) = (_shards.Front(), _shards.Front(2));
        _ = subscriber.Ask("SUBSCRIBE flood");
        front.Expect(@"CONFIG SET client-output-buffer-limit pubsub\x202mb\x200\x200", "+OK");
        var message = new byte[256 * 1024];
        var sent = 0;
        while (sent < 400 && front.Call("PUBLISH", "flood", message).Integer == 1)
        {
            sent++;
        }

        Assert.InRange(sent, 1, 399);
        Assert.InRange(subscriber.ReadToEnd().Length, 0, sent * (message.Length + 64L));
    }

    /// <summary>The other shard's position waits at the front until the confirmation, but the client never gets it.</summary>
    [Fact]
    public void APositionDoesNotCountTowardTheLimitOfASubscriber()
    {
        var subscriber = _shards.Front(2);
        subscriber.Expect(@"CONFIG SET client-output-buffer-limit pubsub\x201\x200\x200", "+OK");
        subscriber.Expect("SUBSCRIBE news", "['subscribe', 'news', :1]");
    }

    [Fact]
    public void ACachingClientLearnsThatItsRedirectHasGone()
    {
        var (caching, listening, front) = (_shards.Front(protocol: 3), _shards.Front(protocol: 3), _shards.Front());
        var id = listening.Call("CLIENT", "ID").Text;
        caching.Expect($"CLIENT TRACKING ON REDIRECT {id}; GET a", "+OK _");
        listening.Dispose();
        front.Until($"CLIENT LIST ID {id}", "''");
        front.Expect("SET a 1", "+OK");
        caching.ExpectNext($">['tracking-redir-broken', :{id}]");
    }

    [Fact]
    public void AFlushInvalidatesAllKeys()
    {
        var caching = _shards.Front(protocol: 3);
        caching.Expect("SET a 1; CLIENT TRACKING ON; GET a", "+OK +OK '1'");
        _shards.Front(0).Expect("CONFIG SET loose-keys *; FLUSHALL", "+OK +OK");
        caching.ExpectNext(">['invalidate', _]");
    }
}
