using KvNode.Raft;
using Xunit;
using static KvNode.Server.Tests.Shorthand;

namespace KvNode.Server.Tests;

/// <summary>A blocking pop whose key has elements goes to the log within its pass, together with its copies.</summary>
public sealed class ReadyPopTests : IDisposable
{
    private readonly LoneNode _node = new(readsLocally: false);
    private readonly LoneNode.LoneClient _worker;
    private readonly LoneNode.LoneClient _other;

    public ReadyPopTests()
    {
        _worker = _node.Connect();
        _other = _node.Connect();
    }

    public void Dispose()
    {
        _node.ResumeBatches();
        _worker.ShutDown();
        _other.ShutDown();
        _worker.Dispose();
        _other.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData("BLPOP a 0", "*2 a 1 *2 a 2 *2 a 3")]
    [InlineData("BRPOP none a 1", "*2 a 4 *2 a 3 *2 a 2")]
    [InlineData("BLMOVE a b LEFT LEFT 0", "1 2 3")]
    [InlineData("BRPOPLPUSH a a 0", "4 3 2")]
    [InlineData("BLMPOP 0 1 a LEFT", "*2 a *1 1 *2 a *1 2 *2 a *1 3")]
    [InlineData("BZPOPMIN z 0", "*3 z x 1 *3 z y 2 *3 z z 3")]
    [InlineData("BZMPOP 0 1 z MAX", "*2 z *1 *2 z 3 *2 z *1 *2 y 2 *2 z *1 *2 x 1")]
    public void CopiesShareOneEntry(string pop, string replies)
    {
        _ = _other.Run("RPUSH a 1 2 3 4|ZADD z 1 x 2 y 3 z");
        var (entries, barriers) = (_node.Entries, _node.Barriers);
        Assert.Equal($"{replies} $-1", Words(_worker.Ask(Pipeline($"{pop}|{pop}|{pop}|GET k"))));
        Assert.Equal((entries + 1, barriers, 0), (_node.Entries, _node.Barriers, _worker.Session.Deferred));
    }

    [Fact]
    public async Task ACopyThatFindsNothingBlocksAndHoldsTheCommandsAfterIt()
    {
        _ = _other.Run("RPUSH a 1 2 3");
        _node.Miss("RPOP a 2");
        var replies = _worker.Begin(Pipeline("BLPOP a 0|BLPOP a 0|BLPOP a 0|SET k v"));
        UntilBlocked(_worker);
        Assert.Equal("$-1", _other.Run("GET k"));
        _ = _other.Run("RPUSH a 4 5 6");
        Assert.Equal("*2 a 1 *2 a 4 *2 a 5 +OK", Words(await replies));
        Assert.Equal("*1 6", _other.Run("LRANGE a 0 -1"));
    }

    [Fact]
    public void APopThatFindsNothingTimesOut()
    {
        _ = _other.Run("RPUSH a 1");
        _node.Miss("DEL a");
        Assert.Equal("*-1 +PONG", _worker.Run("BLPOP a 0.01|PING"));
    }

    /// <summary>Only a client that has missed is asked whether it has closed its connection before its pop begins.</summary>
    [Fact]
    public void APopThatFindsNothingBlocksAsOneThatHasMissed()
    {
        _ = _other.Run("RPUSH a 1");
        _node.Miss("DEL a");
        _ = _worker.Begin(Pipeline("BLPOP a 0"));
        UntilBlocked(_worker);
        Assert.True(_worker.Session.Running!.HasMissed);
    }

    [Fact]
    public void AnErrorIsTheReplyOfEachCopy()
    {
        _ = _other.Run("RPUSH a 1 2|SET b v");
        Assert.Matches("^(-WRONGTYPE [^-]*){2}:2$", _worker.Run("BRPOPLPUSH a b 0|BRPOPLPUSH a b 0|LLEN a"));
    }

    [Fact]
    public async Task AClientThatWaitsAtTheKeyComesFirst()
    {
        var first = _other.Begin(Pipeline("BLPOP a 0"));
        UntilBlocked(_other);
        using var producer = _node.Connect();

        // The older client's pop is not applied, so the element is still there.
        _node.HoldBatches();
        _node.Miss("RPUSH a 1");
        _ = await _node.Services.Engine.ReadBarrierAsync(ReadLevel.Linearizable);
        var second = _worker.Begin(Pipeline("BLPOP a 0"));
        UntilBlocked(_worker);
        Assert.Null(_worker.Session.ReadyPops);
        _node.ResumeBatches();
        _ = producer.Run("RPUSH a 2");
        Assert.Equal(("*2 a 1", "*2 a 2"), (Words(await first), Words(await second)));
    }

    [Fact]
    public async Task APopThatALeaderHasDroppedRunsAgain()
    {
        _ = _other.Run("RPUSH a 1 2");
        _node.WriteFailure = ProposalStatus.Superseded;
        var replies = _worker.Begin(Pipeline("BLPOP a 0|BLPOP a 0"));
        UntilBlocked(_worker);
        _node.WriteFailure = null;
        Assert.Equal("*2 a 1 *2 a 2", Words(await replies));
    }

    [Theory]
    [InlineData(ProposalStatus.Unknown)]
    [InlineData(ProposalStatus.NoLeader)]
    public void ANodeThatCannotServeClosesWithoutAnError(ProposalStatus failure)
    {
        _ = _other.Run("RPUSH a 1 2");
        _node.WriteFailure = failure;
        Assert.Equal("", _worker.Run("BLPOP a 0|BLPOP a 0|PING"));
        Until(() => !_worker.IsOpen);
    }

    [Fact]
    public async Task AClientThatIsSentAwayFirstGetsItsElement()
    {
        _ = _other.Run("RPUSH a 1 2");
        _node.HoldBatches();
        var replies = _worker.Begin(Pipeline("BLPOP a 0"));
        Until(() => _worker.Session.Blocked.TryCloseAfterPop());
        _node.ResumeBatches();
        Assert.Equal("*2 a 1", Words(await replies));
        Until(() => !_worker.IsOpen);
    }

    /// <summary>The same command has had short replies on an earlier state.</summary>
    [Fact]
    public void CopiesWithLongRepliesGoOneByOne()
    {
        _ = _worker.Run("RPUSH a 1 2");
        _ = _worker.Run("BLPOP a 0|BLPOP a 0");
        var element = new string('v', (Limits.ReadyPopsReplyBytesMax / 2) + 1);
        _ = _other.Run($"RPUSH a {element} {element} {element}");
        var entries = _node.Entries;
        _ = _worker.Run("BLPOP a 0|BLPOP a 0|BLPOP a 0");
        Assert.Equal(entries + 3, _node.Entries);
    }

    private static void Until(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, TimeSpan.FromMinutes(1)));

    private static void UntilBlocked(LoneNode.LoneClient client) => Until(() => client.Session.Connection.Waiter is { HasMissed: true });
}
