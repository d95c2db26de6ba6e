using System.Diagnostics;
using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>A shard that is down, and clients that close. Of two shards, the first has the key <c>b</c> and all channels, and the second has <c>a</c>.</summary>
public sealed class FrontOutageTests
{
    private const int LeaderWaitMilliseconds = 2000;

    private static readonly string[] ShortWait = ["--leader-wait", $"{LeaderWaitMilliseconds}"];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void OnlyTheFirstRequestsWaitForADeadShard(bool isFrozen)
    {
        using var shards = new ShardSet(2, static _ => ShortWait);
        var (front, name) = (Connect(shards, "ioredis"), NameOf(shards, 1));
        (isFrozen ? (Action)shards.Nodes[1].Freeze : shards.Nodes[1].Kill9)();
        front.ExpectMatch("GET a; INCR b", $"^-SHARDDOWN Shard {name} is unavailable: .* :1$");
        BusyMachine.RequireInTime(() =>
        {
            var (other, clock) = (shards.Front(0), Stopwatch.StartNew());
            Assert.All(["GET a", "INCR a", "MGET a b", "KEYS *", "SCAN 0", "DBSIZE", "BLPOP a 0"], command => other.ExpectMatch(command, $"^-SHARDDOWN Shard {name} "));
            other.ExpectMatch("MULTI; INCR a; EXEC; GET b", @"^\+OK \+QUEUED -SHARDDOWN .* '1'$");
            Assert.All(["INFO", "INFO keyspace", "CONFIG GET timeout", "HELLO 3"], command => other.ExpectMatch(command, "^[^-]"));
            return [new MeasuredTime("requests beside a dead shard", clock.Elapsed, TimeSpan.FromMilliseconds(LeaderWaitMilliseconds))];
        });

        if (isFrozen)
        {
            shards.Nodes[1].Process.Signal(Posix.SignalContinue);
        }
        else
        {
            shards.Restart(1);
        }

        front.Until("GET a", "'1'");
    }

    [Fact]
    public void AShardsOwnErrorGetsTheWordOfTheBalancerPortButAScriptsErrorStays()
    {
        using var shards = new ShardSet(2);
        var (front, data) = (shards.Front(0), shards.Data(1));
        front.Until("SET a 1", "+OK");
        Assert.Equal("-TRYAGAIN it is locked", front.Text("EVAL", "return redis.error_reply('TRYAGAIN it is locked')", 1, "a"));
        data.Expect("CONFIG SET min-replicas-to-write 1", "+OK");
        data.UntilMatch("SET a 2", "^-NOREPLICAS ");
        front.ExpectMatch("SET a 2; EVAL return\\x201 1 a; INCR b", $"^(-SHARDDOWN Shard {NameOf(shards, 1)} is unavailable: Not enough good replicas to write. ){{2}}:1$");
    }

    /// <summary>A library that closes after its timeout sends the pipeline again.</summary>
    [Theory]
    [InlineData("GET a; INCR b")]
    [InlineData("INCR b; GET a")]
    public void NoWriteRunsForAClientThatHasClosedDuringALongWait(string pipeline)
    {
        using var shards = new ShardSet(2, static _ => ShortWait);
        shards.Nodes[1].Kill9();
        var client = shards.Front(0);
        client.Expect("CLIENT SETINFO LIB-NAME ioredis", "+OK");
        _ = client.Post(pipeline);

        // The front cannot tell this from a close, and the test sees when the front has ended.
        client.Socket.Shutdown(SocketShutdown.Send);
        _ = client.ReadToEnd();
        shards.Front(0).Expect("GET b", "nil");
    }

    /// <summary>One client has connected before the freeze, and one during it.</summary>
    [Fact]
    public void ANodeThatWasFrozenRunsNoWriteOfAClientThatHasClosedMeanwhile()
    {
        using var shards = new ShardSet(2);
        var early = shards.Front(0);
        early.Until("SET b 0", "+OK");
        shards.Nodes[0].Freeze();
        using var late = new RespClient(shards.FrontPort(0), RedisServers.Patience);
        foreach (var client in (RespClient[])[early, late])
        {
            _ = client.Post("INCR b");
            client.Socket.Shutdown(SocketShutdown.Send);
        }

        Thread.Sleep(1500);
        shards.Nodes[0].Process.Signal(Posix.SignalContinue);
        Assert.All([early, late], static client => Assert.Empty(client.ReadToEnd()));
        shards.Front(0).Until("GET b", "'0'");
    }

    /// <summary>The client has one deadline for all replies. The first shard takes 6 of its 15 seconds, and the bound is 10. That shard may be the front's own node.</summary>
    [Theory]
    [InlineData("go-redis(,go1.25)", 1)]
    [InlineData("", 1)]
    [InlineData("go-redis(,go1.25)", 0)]
    public void AClientThatRepeatsItsPipelineAtItsDeadlineCountsOnce(string library, int frontShard)
    {
        using var shards = new ShardSet(3, static _ => ["--leader-wait", "20000", "--election-timeout", "60000"]);
        var (front, timeout) = (Connect(shards, library, frontShard), TimeSpan.FromSeconds(15));
        shards.Nodes[2].Freeze();
        shards.Nodes[0].Freeze();
        var clock = Stopwatch.StartNew();
        _ = front.Post("INCR b; GET a");
        Thread.Sleep(TimeSpan.FromSeconds(6));
        shards.Nodes[0].Process.Signal(Posix.SignalContinue);
        front.ExpectNext(":1");
        if (front.Socket.Poll(timeout - clock.Elapsed, SelectMode.SelectRead))
        {
            Assert.StartsWith("-SHARDDOWN ", front.Next(), StringComparison.Ordinal);
        }
        else
        {
            shards.Nodes[2].Process.Signal(Posix.SignalContinue);
            _ = shards.Front(frontShard).Ask("INCR b; GET a");
        }

        shards.Data(0).Expect("GET b", "'1'");
    }

    /// <summary>The shard answers its probe, so the wait is no failure, although it outlasts the client's bound.</summary>
    [Fact]
    public void ASlowCommandAtAHealthyShardHasNoBound()
    {
        using var shards = new ShardSet(2);
        var front = Connect(shards, library: "");
        shards.Data(1).Expect("CLIENT PAUSE 4000 WRITE", "+OK");
        front.Expect("INCR b; INCR a; INCR b", ":1 :2 :2");
    }

    /// <summary>The front asks all shards for a missing script, and for their counts.</summary>
    [Theory]
    [InlineData("EVALSHA 0123456789012345678901234567890123456789 1 b")]
    [InlineData("INFO keyspace")]
    [InlineData("MGET a b")]
    public void TheBoundAlsoEndsAWaitForSeveralShards(string command)
    {
        using var shards = new ShardSet(2, static _ => ["--election-timeout", "60000"]);
        var front = Connect(shards, library: "");
        shards.Nodes[1].Freeze();
        front.ExpectMatch($"INCR b; {command}", "^:1 -(NOSCRIPT|SHARDDOWN) ");
        Assert.Empty(front.ReadToEnd());
    }

    /// <summary>The link to a frozen shard lasts far longer than these libraries wait.</summary>
    [Theory]
    [InlineData("go-redis(,go1.25)", "GET a", "-SHARDDOWN")]
    [InlineData("", "INCR a", "-UNKNOWN shard")]
    [InlineData("redis-py", "INCR a", "-UNKNOWN shard")]
    public void ALibraryThatRepeatsAfterItsTimeoutGetsItsErrorsFirst(string library, string atFrozenShard, string error)
    {
        using var shards = new ShardSet(2, static _ => [.. ShortWait, "--election-timeout", "60000"]);
        var (front, name) = (Connect(shards, library), NameOf(shards, 1));
        shards.Nodes[1].Freeze();
        front.ExpectMatch($"INCR b; {atFrozenShard}; INCR b", $"^:1 {error} .* -SHARDDOWN Shard {name} [^:]*:[^:]*$");
        Assert.Empty(front.ReadToEnd());
        shards.Front(0).Expect("GET b", "'1'");
    }

    /// <summary>The wait for the dead shard could end a moment before the library's timeout.</summary>
    [Fact]
    public void NoWriteOfSuchALibraryBeginsLate() => BusyMachine.RequireInTime(() =>
    {
        using var shards = new ShardSet(2, static _ => ["--leader-wait", "4000"]);
        var front = shards.Front(0);
        Assert.Equal("+OK", front.Text("CLIENT", "SETINFO", "LIB-NAME", "go-redis"));
        shards.Nodes[1].Kill9();
        var clock = Stopwatch.StartNew();
        front.ExpectMatch("INCR b; INCR a", "^(-SHARDDOWN .*|:1) -SHARDDOWN ");
        return [new MeasuredTime("the replies, which are due after half of --leader-wait", clock.Elapsed, TimeSpan.FromSeconds(3.5))];
    });

    [Fact]
    public void TheHandshakeOfStackExchangeRedisWaitsForNoShard()
    {
        using var shards = new ShardSet(2, static _ => ["--leader-wait", "600000"]);
        shards.Nodes[0].Kill9();
        shards.Front(1).ExpectMatch("GET __Booksleeve_TieBreak; INCR a", "^-SHARDDOWN .* :1$");
    }

    [Fact]
    public void AllWritesOfAClientThatClosesAtOnceAreStored()
    {
        using var shards = new ShardSet(2);
        var front = shards.Front(0);
        front.Until("SET a 1; SET b 1", "+OK +OK");
        var round = 0;
        BusyMachine.RequireInTime(() =>
        {
            // A stall of a second rightly drops the rest, and so does a start or an election just before.
            var prefix = $"{++round}:";
            var clock = Stopwatch.StartNew();
            using (var client = new RespClient(shards.FrontPort(0), RedisServers.Patience))
            {
                _ = client.Post(string.Join("; ", Enumerable.Range(0, 100).Select(i => $"SET {prefix}{i} 1")));
            }

            var limit = TimeSpan.FromSeconds(10);
            var hasLast = SpinWait.SpinUntil(() => front.Call("EXISTS", $"{prefix}99").Integer == 1, limit);
            var time = hasLast ? clock.Elapsed : limit;
            Assert.True(!hasLast || front.Call("KEYS", $"{prefix}*").Count == 100);
            return [new MeasuredTime("the last write of a client that has closed", time, limit)];
        });
    }

    /// <summary>StackExchange.Redis subscribes in its handshake, and with RESP3 on its only connection.</summary>
    [Fact]
    public void ASubscriberKeepsItsConnectionUntilTheShardOfTheChannelsIsBack()
    {
        using var shards = new ShardSet(2, static _ => ShortWait);
        shards.Nodes[0].Kill9();
        shards.Data(1).UntilCount("shards_failed", 1);
        var client = shards.Front(1, protocol: 3);
        client.ExpectMatch("SUBSCRIBE news; SET a 1; PUBLISH news lost", @"'subscribe', 'news', :1. \+OK :0$");
        shards.Restart(0);
        Assert.Empty(client.ReadToEnd());
    }

    /// <summary>A client that has set <c>a</c> to 1 and <c>b</c> to 0. The first link of a new node may be slow, so it writes them as a library without a bound.</summary>
    private static RespClient Connect(ShardSet shards, string library, int shard = 0)
    {
        var front = shards.Front(shard);
        front.Until("CLIENT SETINFO LIB-NAME ioredis; SET a 1; SET b 0", "+OK +OK +OK");
        Assert.Equal("+OK", front.Text("CLIENT", "SETINFO", "LIB-NAME", library));
        return front;
    }

    private static string NameOf(ShardSet shards, int shard) => shards.Data(shard).Call("CLUSTER", "MYSHARDID").Text[..16];
}
