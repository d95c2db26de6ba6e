using System.Diagnostics;
using KvNode.Raft;
using Xunit;
using static KvNode.Server.Tests.Shorthand;

namespace KvNode.Server.Tests;

/// <summary>A follower that is behind, and a cluster whose state's clock is behind.</summary>
public sealed class FreshReadTests : IDisposable
{
    private const long LaterMs = 1_000_000;

    private readonly LoneNode _node = new(readsLocally: false);
    private readonly LoneNode.LoneClient _client;

    public FreshReadTests() => _client = _node.Connect();

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData("RPUSH low 1", "RPUSH high 2", "BLPOP high low 1", "*2 high 2")]
    [InlineData("RPUSH low 1", "RPUSH high 2", "BRPOP high low 1", "*2 high 2")]
    [InlineData("RPUSH low 1", "RPUSH high 2", "BLMPOP 1 2 high low LEFT", "*2 high *1 2")]
    [InlineData("ZADD low 1 a", "ZADD high 2 b", "BZPOPMIN high low 1", "*3 high b 2")]
    [InlineData("ZADD low 1 a", "ZADD high 2 b", "BZPOPMAX high low 1", "*3 high b 2")]
    [InlineData("ZADD low 1 a", "ZADD high 2 b", "BZMPOP 1 2 high low MIN", "*2 high *1 *2 b 2")]
    [InlineData("RPUSH low 1", "SET high 2", "BLPOP high low 1", "-WRONGTYPE Operation against a key holding the wrong kind of value")]
    [InlineData("SET high 1", "DEL high|RPUSH low 1", "BLPOP high low 1", "*2 low 1")]
    [InlineData("SET other 1", "RPUSH low 1|RPUSH high 2", "BLPOP high low 0.001", "*2 high 2")]
    [InlineData("SET other 1", "RPUSH from 1", "BLMOVE from to LEFT LEFT 0.001", "1")]
    [InlineData("SET other 1", "RPUSH from 1", "BRPOPLPUSH from to 0.001", "1")]
    [InlineData("XADD x 1 f v", "XADD x 2 f v", "XREAD BLOCK 5 STREAMS x $", "*-1")]
    [InlineData("SET x 1", "DEL x|XADD x 2 f v", "XREAD BLOCK 5 STREAMS x $", "*-1")]
    [InlineData("XADD x 1 f v", "XADD x 2 f v|XADD y 3 f v", "XREAD BLOCK 5 STREAMS x y $ 0", "*1 *2 y *1 *2 3-0 *2 f v")]
    [InlineData("SET other 1", "XADD x 2 f v|XGROUP CREATE x g 0", "XREADGROUP GROUP g c BLOCK 1 STREAMS x >", "*1 *2 x *1 *2 2-0 *2 f v")]
    public void AWaitingCommandDecidesByAllAcknowledgedWrites(string applied, string missed, string command, string expected)
    {
        _ = Ask(applied);
        _node.Miss(missed.Split('|'));
        Assert.Equal(expected, Ask(command));
    }

    [Fact]
    public async Task ABlockedClientIsServedByTheFirstKeyThatGetsSomething()
    {
        using var giver = _node.Connect();
        var reply = _client.Begin(Pipeline("BLPOP high low 0"));
        AwaitBlocked(giver);
        _ = giver.Ask(Pipeline("MULTI|RPUSH low 1|RPUSH high 2|EXEC"));
        Assert.Equal("*2 low 1", Words(await reply));
    }

    /// <summary>The look that is due for another reason sees the writes too.</summary>
    [Fact]
    public async Task ALookAtAllKeysKeepsTheOrderOfTheWrites()
    {
        using var giver = _node.Connect();
        var reply = _client.Begin(Pipeline("BLPOP high low 0"));
        AwaitBlocked(giver);
        _ = giver.Ask(Pipeline("MULTI|FLUSHDB|RPUSH low 1|RPUSH high 2|EXEC"));
        Assert.Equal("*2 low 1", Words(await reply));
    }

    [Theory]
    [InlineData("BLPOP jobs 0.5", "RPUSH jobs 1", "*2 jobs 1")]
    [InlineData("XREAD BLOCK 500 STREAMS x 0", "XADD x 2 f v", "*1 *2 x *1 *2 2-0 *2 f v")]
    public async Task AWaitTimesOutOnlyWhenNothingWasAcknowledgedMeanwhile(string command, string missed, string expected)
    {
        using var other = _node.Connect();
        var clock = Stopwatch.StartNew();
        var reply = _client.Begin(Pipeline(command));
        Assert.True(SpinWait.SpinUntil(() => !_node.Services.Waiting.IsIdle || reply.IsCompleted, TimeSpan.FromMinutes(1)));
        _ = other.Ask("PING");
        _node.Miss(missed);

        // A slow machine may have let the time run out.
        var isInTime = clock.ElapsedMilliseconds < 450;
        var answer = Words(await reply);
        Assert.True(answer == expected || !isInTime, answer);
    }

    [Theory]
    [InlineData("DBSIZE", ":1")]
    [InlineData("SORT list GET w*", "*1 $-1")]
    [InlineData("SORT_RO list BY w* GET w*", "*1 $-1")]
    [InlineData("SET a 1 NX XX|SORT_RO list GET w*|GET none", "-ERR syntax error *1 $-1 $-1")]
    [InlineData("KEYS *", "*1 list")]
    [InlineData("READONLY|KEYS *", "+OK *1 list")]
    [InlineData("READONLY|DBSIZE", "+OK :1")]
    [InlineData("SCAN 0", "*2 0 *1 list")]
    [InlineData("EVAL_RO return(redis.call('GET','w1')) 1 list", "$-1")]
    [InlineData("EVAL_RO return(redis.call('DBSIZE')) 0", ":1")]
    [InlineData("MULTI|DBSIZE|EXEC", "+OK +QUEUED *1 :1")]
    [InlineData("MULTI|KEYS *|EXEC", "+OK +QUEUED *1 *1 list")]
    [InlineData("MULTI|SORT_RO list GET w*|EXEC", "+OK +QUEUED *1 *1 $-1")]
    [InlineData("MULTI|SINTERCARD 1 w1|EXEC", "+OK +QUEUED *1 :0")]
    [InlineData("MULTI|PING|DBSIZE|EXEC", "+OK +QUEUED +QUEUED *2 +PONG :1")]
    [InlineData("XREAD BLOCK 1 STREAMS w1 0", "*-1")]
    public void NoReadFindsAnExpiredKey(string commands, string expected)
    {
        using var alone = new LoneNode();
        foreach (var node in (LoneNode[])[_node, alone])
        {
            using var client = node.Connect();
            _ = client.Ask(Pipeline("RPUSH list 1|SET w1 5 PX 100"));
            node.PresentMs = node.TimeMs = LaterMs;
            Assert.Equal(expected, Words(client.Ask(Pipeline(commands))));
        }
    }

    /// <summary>The write behind it keeps the transaction from running twice.</summary>
    [Theory]
    [InlineData("MULTI|GET other|EXEC", "+OK +QUEUED *-1")]
    [InlineData("MULTI|GET other|EXEC|SET z 1", "+OK +QUEUED *-1 +OK")]
    [InlineData("SELECT 2|MULTI|GET other|EXEC|SET z 1", "+OK +OK +QUEUED *-1 +OK")]
    [InlineData("MULTI|EXEC", "+OK *-1")]
    [InlineData("MULTI|PING|EXEC", "+OK +QUEUED *-1")]
    public void ATransactionFailsWhenAWatchedKeyHasExpired(string commands, string expected)
    {
        Assert.Equal("+OK +OK", Ask("SET k 1 PX 100|WATCH k"));
        _node.PresentMs = _node.TimeMs = LaterMs;
        Assert.Equal(expected, Ask(commands));
    }

    [Theory]
    [InlineData("GET k", "$-1")]
    [InlineData("GET a|GET k|GET a", "1 $-1 1")]
    [InlineData("SELECT 2|MGET k k", "+OK *2 $-1 $-1")]
    [InlineData("MULTI|GET a|EXISTS k|EXEC", "+OK +QUEUED +QUEUED *2 1 :0")]
    [InlineData("DBSIZE", ":1")]
    [InlineData("GET k|PING|GET a", "$-1 +PONG 1")]
    [InlineData("GET a|PING|GET k|PING|GET a|PING|GET k|PING", "1 +PONG $-1 +PONG 1 +PONG $-1 +PONG")]
    [InlineData("GET k|MULTI|GET a|EXEC", "$-1 +OK +QUEUED *1 1")]
    [InlineData("MULTI|GET k|EXEC|MULTI|GET a|EXEC", "+OK +QUEUED *1 $-1 +OK +QUEUED *1 1")]
    public void AKeyIsGoneThatExpiredBeforeTheNodeHeardOfIt(string commands, string expected)
    {
        _node.Miss("SET a 1", "SET k 1 PX 100", "COPY k k DB 2");
        _node.PresentMs = _node.TimeMs = LaterMs;
        Assert.Equal(expected, Ask(commands));
    }

    [Fact]
    public void ReadsThatRunAgainKeepTheirDatabasesAndTheirOrder()
    {
        Assert.Equal("+OK", Ask("SELECT 1"));
        _node.Miss("SET a 1", "SET k 1 PX 100", "COPY k k DB 1", "COPY a b DB 1");
        _node.PresentMs = _node.TimeMs = LaterMs;
        Assert.Equal("1 $-1 $-1 1 +OK +PONG", Ask("GET b|GET k|GET a|GET b|SELECT 0|PING"));
    }

    [Theory]
    [InlineData("GET k", "$-1")]
    [InlineData("SET k new", "+OK")]
    public async Task AnExpiredKeyIsGoneInAPipelineThatArrivesInPieces(string next, string expected)
    {
        _node.Miss("SET k old PX 100");
        _node.PresentMs = _node.TimeMs = LaterMs;
        using var other = _node.Connect();
        var replies = new TaskCompletionSource<Task<string>>();
        _node.AfterNextSeal = () =>
        {
            replies.SetResult(_client.Begin(Pipeline(next)));
            _ = other.Ask("PING");
        };
        await _client.SendAsync(Pipeline("GET k"));
        Assert.Equal($"$-1 {expected}", Words(await await replies.Task));
    }

    [Fact]
    public void AnExpiredKeyIsGoneBehindRepliesThatWerePutAside()
    {
        _node.Miss("SET k old PX 100", $"SET long {new string('v', Limits.HeldReplyBytes)}");
        _node.PresentMs = _node.TimeMs = LaterMs;
        Assert.EndsWith("v $-1", Ask("GET long|GET k"), StringComparison.Ordinal);
    }

    [Fact]
    public void AReadDoesNotRunAgainAfterALaterWriteOfItsConnection()
    {
        _node.Miss("SET k old PX 100");
        _node.PresentMs = _node.TimeMs = LaterMs;
        Assert.DoesNotContain("new", Ask("GET k|SET k new"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("CONFIG SET maxmemory 123456789", "CONFIG GET maxmemory", "*2 maxmemory 123456789")]
    [InlineData("CONFIG SET maxmemory 123456789", "MULTI|CONFIG GET maxmemory|EXEC", "+OK +QUEUED *1 *2 maxmemory 123456789")]
    [InlineData("ACL SETUSER ann resetpass", "AUTH ann old", "-WRONGPASS invalid username-password pair or user is disabled.")]
    [InlineData("ACL DELUSER ann", "HELLO 2 AUTH ann old", "-WRONGPASS invalid username-password pair or user is disabled.")]
    [InlineData("ACL SETUSER default >new", "AUTH new", "+OK")]
    [InlineData("ACL SETUSER bob", "ACL USERS", "*3 ann bob default")]
    [InlineData("SCRIPT LOAD return(1)", "SCRIPT EXISTS 930269f31393d0be681588b6ab08dccee7d6bb67", "*1 :1")]
    public void CommandsAboutTheClustersStateSeeAcknowledgedChanges(string missed, string commands, string expected)
    {
        Assert.Equal("+OK", Ask("ACL SETUSER ann on >old +@all"));
        _node.Miss(missed);
        Assert.Equal(expected, Ask(commands));
    }

    /// <summary>CONFIG GET passes a barrier, which would cover the rest of its pipeline.</summary>
    [Fact]
    public async Task AReadBehindAPauseSeesTheWritesFromDuringThePause()
    {
        _ = Ask("SET k before");
        var replies = _client.Begin(Pipeline("CONFIG GET maxmemory|CLIENT PAUSE 3600000 ALL|GET k"));
        Assert.True(SpinWait.SpinUntil(() => _client.Session.Info.IsPaused, TimeSpan.FromMinutes(1)));
        _node.Miss("SET k during");
        _node.Services.Node.Pause.End();
        Assert.EndsWith("+OK during", Words(await replies), StringComparison.Ordinal);
    }

    [Fact]
    public void ARightThatWasGrantedCountsAtOnceAndARefusalIsLoggedOnce()
    {
        Assert.Equal("+OK +OK", Ask("ACL SETUSER ann on >old ~* +echo +acl|AUTH ann old"));
        _node.Miss("ACL SETUSER ann +set");
        Assert.Matches("^a \\+OK -NOPERM .*'get'.* b$", Ask("ECHO a|SET k 1|GET k|ECHO b"));
        Assert.StartsWith("-NOPERM", Ask("GET k"), StringComparison.Ordinal);
        Assert.Matches(@"^\*1 \*\d+ count :2 ", Ask("ACL LOG"));
    }

    [Fact]
    public void TheFirstCommandsOfClientLibrariesNeedNoLeader()
    {
        Assert.Equal("+OK", Ask("ACL SETUSER ann on >old +@all"));
        _node.Barrier = ProposalStatus.NoLeader;
        _node.Follow(leader: 0, static () => null);
        Assert.Equal("+OK *2 maxmemory 0 +PONG", Ask("AUTH ann old|CONFIG GET maxmemory|PING"));
    }

    [Theory]
    [InlineData("CONFIG GET maxmemory")]
    [InlineData("SAVE")]
    [InlineData("CLUSTER COUNTKEYSINSLOT 1")]
    public void ANodeThatLagsBehindItsLeaderDoesNotAnswerByItsOwnState(string command)
    {
        _node.Barrier = ProposalStatus.Behind;
        _node.Follow(leader: 2, static () => null);
        Assert.StartsWith("-LOADING", Ask(command), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, true, "new")]
    [InlineData(true, false, "old")]
    [InlineData(false, true, "old")]
    public void InClusterModeTheLeaderIgnoresReadOnly(bool isClusterMode, bool isLeader, string expected)
    {
        ((FakeNode)_node.Services.Node).IsClusterMode = isClusterMode;
        _node.IsLastLeader = !isLeader;
        Assert.Equal("+OK +OK", Ask("READONLY|SET k old"));
        _node.IsLastLeader = isLeader;
        _node.Miss("SET k new");
        Assert.Equal(expected, Ask("GET k"));
    }

    private string Ask(string commands) => Words(_client.Ask(Pipeline(commands)));

    /// <summary>One thread serves both clients, so the other's turn is over when this one has a reply.</summary>
    private void AwaitBlocked(LoneNode.LoneClient other)
    {
        Assert.True(SpinWait.SpinUntil(() => !_node.Services.Waiting.IsIdle, TimeSpan.FromMinutes(1)));
        _ = other.Ask("PING");
    }
}
