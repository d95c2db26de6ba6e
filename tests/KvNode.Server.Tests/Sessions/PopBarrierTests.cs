using KvNode.Raft;
using KvNode.Sockets;
using Xunit;
using static KvNode.Server.Tests.Shorthand;

namespace KvNode.Server.Tests;

/// <summary>The delayed read barrier of a pop, at a node that lags. The delay never ends unless a test shortens it.</summary>
public sealed class PopBarrierTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private readonly LoneNode _node = new(readsLocally: false);
    private readonly LoneNode.LoneClient _worker;
    private readonly LoneNode.LoneClient _other;

    public PopBarrierTests()
    {
        _node.Services.PopBarriers.Delay = TimeSpan.FromHours(1);
        _worker = _node.ConnectOnLoop();
        _other = _node.Connect();
        ((FakeNode)_node.Services.Node).ClientList.Add(_worker.Session.Info);
    }

    public void Dispose()
    {
        _worker.Kill();
        _worker.Dispose();
        _other.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData("BLPOP jobs 0", "RPUSH jobs 1", "*2 jobs 1")]
    [InlineData("BRPOP urgent jobs 3600", "RPUSH jobs 1", "*2 jobs 1")]
    [InlineData("BLMOVE jobs taken LEFT LEFT 0", "RPUSH jobs 1", "1")]
    [InlineData("BZPOPMIN jobs 0", "ZADD jobs 1 a", "*3 jobs a 1")]
    public async Task APopThatGetsAnElementSoonNeedsNoBarrier(string pop, string push, string expected)
    {
        var reply = Block(pop);
        _ = Ask(push);
        Assert.Equal(expected, await reply);

        // The barrier has left with its wait.
        _node.Services.PopBarriers.BeginAll();
        Assert.Equal(0, _node.Barriers);
    }

    [Theory]
    [InlineData("RPUSH jobs 1", "*2 jobs 1")]
    [InlineData("SET jobs 1", "-WRONGTYPE Operation against a key holding the wrong kind of value")]
    public async Task APopWithoutTimeoutFindsAnAcknowledgedWriteAfterTheDelay(string missed, string expected)
    {
        _node.Services.PopBarriers.Delay = TimeSpan.FromMilliseconds(5);
        _node.Miss(missed);
        Assert.Equal(expected, await Begin("BLPOP jobs 0"));
    }

    /// <summary>The alarm belongs to the first pop, and the second one is not due when it rings.</summary>
    [Fact]
    public async Task TheDelayOfALaterPopEndsToo()
    {
        _node.Services.PopBarriers.Delay = TimeSpan.FromMilliseconds(200);
        var loop = SocketLoop.At(0);
        _node.Services.PopBarriers.Add(loop).Dispose();
        _node.Services.PopBarriers.Delay = TimeSpan.FromMilliseconds(400);
        using var later = _node.Services.PopBarriers.Add(loop);
        var isOnLoop = later.Task.Observe(() => loop.IsCurrent);
        var wasLate = later.Task.IsCompleted;
        Assert.True(await isOnLoop.WaitAsync(Patience, TestContext.Current.CancellationToken) || wasLate);
    }

    [Theory]
    [InlineData("RPUSH jobs 1", "*2 jobs 1")]
    [InlineData("SET jobs 1", "-WRONGTYPE Operation against a key holding the wrong kind of value")]
    [InlineData("SET other 1", "*-1")]
    public async Task ATimeoutBeginsTheBarrierAtOnce(string missed, string expected)
    {
        _node.Miss(missed);
        Assert.Equal(expected, await Begin("BLPOP jobs 0.001"));
        Assert.Equal(1, _node.Barriers);
    }

    [Theory]
    [InlineData("BLPOP jobs 0.001")]
    [InlineData("BLPOP jobs 0")]
    public async Task ADeposedLeaderSaysNothing(string pop)
    {
        _node.Services.PopBarriers.Delay = TimeSpan.FromMilliseconds(5);
        _node.Barrier = ProposalStatus.NoLeader;
        Assert.Equal("", await Begin(pop));
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(false, false)]
    public async Task ANodeThatRedirectsOrHasNoLeaderAsksAtOnce(bool redirects, bool hasLeader)
    {
        _node.Redirects = redirects;
        _node.HasLeader = hasLeader;
        _node.Miss("RPUSH jobs 1");
        Assert.Equal("*2 jobs 1", await Begin("BLPOP jobs 0"));
    }

    [Theory]
    [InlineData("XREAD BLOCK 0 STREAMS x 0", "*1 *2 x *1 *2 2-0 *2 f v")]
    [InlineData("XREADGROUP GROUP g c BLOCK 0 STREAMS x >", "*1 *2 x *1 *2 2-0 *2 f v")]
    [InlineData("MULTI|BLPOP jobs 0|EXEC", "+OK +QUEUED *1 *2 jobs 1")]
    public async Task ReadsOfStreamsAndTransactionsHaveNoDelay(string commands, string expected)
    {
        _node.Miss("XADD x 2 f v", "XGROUP CREATE x g 0", "RPUSH jobs 1");
        Assert.Equal(expected, await Begin(commands));
    }

    [Fact]
    public async Task APopLosesARightThatWasRevokedBeforeIt()
    {
        _ = Ask("ACL SETUSER ann on >secret ~* +@all");
        Assert.Equal("+OK", await Begin("AUTH ann secret"));
        _node.Miss("ACL SETUSER ann -blpop");
        Assert.StartsWith("-NOPERM", await Begin("BLPOP jobs 0.001"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("INFO clients")]
    [InlineData("CLIENT LIST")]
    public async Task AClientThatWasShownAsBlockedIsBlocked(string report)
    {
        var reply = Block("BLPOP high low 0");
        _ = Ask(report);
        Assert.Equal(1, _node.Barriers);
        await _node.Services.PopBarriers.PassAllAsync();
        _ = Ask("SET high 1");
        _ = Ask("MULTI|DEL high|RPUSH low 1|RPUSH high 2|EXEC");
        Assert.Equal("*2 low 1", await reply);
    }

    [Theory]
    [InlineData("CLIENT UNBLOCK 1|RPUSH jobs 1|LLEN jobs", ":1 :1 :1")]
    [InlineData("MULTI|CLIENT UNBLOCK 1|EXEC|RPUSH jobs 1|LLEN jobs", "+OK +QUEUED *1 :1 :1 :1")]
    public async Task AnUnblockedClientTakesNoLaterElement(string commands, string expected)
    {
        var reply = Block("BLPOP jobs 0");
        using var mayPoll = new ManualResetEventSlim();
        SocketLoop.At(0).Post(new LoopWork(static mayPoll => ((ManualResetEventSlim)mayPoll!).Wait(Patience), mayPoll));

        // The barrier cannot end meanwhile. A push that does not wait for it is applied in this time, unless the machine is slow.
        var entries = _node.Entries;
        var answer = _other.Begin(Pipeline(commands));
        _ = SpinWait.SpinUntil(() => _node.Entries > entries + 1, TimeSpan.FromMilliseconds(300));
        mayPoll.Set();
        Assert.Equal(expected, Words(await answer));
        Assert.Equal("*-1", await reply);
    }

    /// <summary>A request from another member ends the wait directly, as this test does.</summary>
    [Theory]
    [InlineData("RPUSH jobs 1", false, "*2 jobs 1")]
    [InlineData("SET other 1", false, "*-1")]
    [InlineData("RPUSH jobs 1", true, "-UNBLOCKED client unblocked via CLIENT UNBLOCK")]
    public async Task TheNullOfAnUnblockedClientFollowsABarrier(string missed, bool isError, string expected)
    {
        _node.Miss(missed);
        var reply = Block("BLPOP jobs 0");
        Assert.True(_worker.Session.Info.Wait!.TryUnblock(isError));
        Assert.Equal(expected, await reply);
    }

    [Fact]
    public async Task AClientThatEndsBeforeItsBarrierGetsNoNullAndTakesNothing()
    {
        _node.Miss("RPUSH jobs 1");
        var reply = Block("BLPOP jobs 0");
        _worker.ShutDown();
        Assert.Equal("", await reply);
        Assert.Equal(":1", Ask("LLEN jobs"));
    }

    private string Ask(string commands) => Words(_other.Ask(Pipeline(commands)));

    private async Task<string> Begin(string commands) => Words(await _worker.Begin(Pipeline(commands)).WaitAsync(Patience, TestContext.Current.CancellationToken));

    /// <summary>One thread serves both clients, so the worker's turn is over when the other one has a reply.</summary>
    private Task<string> Block(string pop)
    {
        var reply = Begin(pop);
        Assert.True(SpinWait.SpinUntil(() => _worker.Session.Info.IsBlocked, Patience));
        _ = Ask("PING");
        return reply;
    }
}
