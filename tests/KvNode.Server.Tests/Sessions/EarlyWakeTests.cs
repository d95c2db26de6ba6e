using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;
using Xunit;
using static KvNode.Server.Tests.Shorthand;

namespace KvNode.Server.Tests;

/// <summary>A push that is logged and not committed sends the commands of blocked clients after it, if they can lose nothing.</summary>
public sealed class EarlyWakeTests : IDisposable
{
    private const string Script = "EVAL return(ARGV[1]and(redis.call('RPUSH',KEYS[1],ARGV[1]))) 1 a";
    private const string Move = "BLMOVE a done LEFT LEFT 0";

    private static readonly byte[] Timeout = "*-1\r\n"u8.ToArray();

    private readonly LoneNode _node;
    private readonly LoneNode.LoneClient _client;
    private readonly List<Waiter> _waiters = [];
    private long _nowMs;

    public EarlyWakeTests()
    {
        _node = new LoneNode(readsLocally: false, clusterMs: () => _nowMs);
        _client = _node.Connect();
    }

    private WaitingClients Waiting => _node.Services.Waiting;

    public void Dispose()
    {
        Commit();
        _client.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData("BLMOVE a b LEFT LEFT 0", "RPUSH a 1", "1")]
    [InlineData("BRPOPLPUSH a b 0", "SET other 1|LPUSH a 1", "1")]
    [InlineData("XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XADD s 1 f v", "*1 *2 s *1 *2 1-0 *2 f v")]
    public void TheOldestClientsCommandFollowsThePush(string command, string push, string expected)
    {
        _ = _client.Run("XGROUP CREATE s g $ MKSTREAM");
        var waiter = Block(command);
        var entries = _node.Entries;
        Assert.Equal([waiter], Log(push));
        Commit();
        Assert.Equal((expected, entries + 1), (ReplyOf(waiter), _node.Entries));
    }

    [Theory]
    [InlineData("BLPOP a 0", "RPUSH a 1", "*2 a 1")]
    [InlineData("BRPOP a b 0", "LPUSH b 1", "*2 b 1")]
    [InlineData("BLMPOP 0 1 a LEFT COUNT 2", "RPUSH a 1 2", "*2 a *2 1 2")]
    [InlineData("BZPOPMIN z 0", "ZADD z 1 m", "*3 z m 1")]
    [InlineData("BZMPOP 0 1 z MAX", "ZADD z 1 m", "*2 z *1 *2 m 1")]
    [InlineData("XREADGROUP GROUP g c BLOCK 0 NOACK STREAMS s >", "XADD s 1 f v", "*1 *2 s *1 *2 1-0 *2 f v")]
    public void ACommandThatCouldLoseItsElementWaitsForTheCommit(string command, string push, string expected)
    {
        _ = _client.Run("XGROUP CREATE s g $ MKSTREAM");
        var waiter = Block(command);
        Assert.Empty(Log(push));
        Commit();
        Assert.Equal(expected, ReplyOf(waiter));
    }

    [Fact]
    public void NoMovePassesAPopThatWaitsForTheCommit()
    {
        Waiter[] waiters = [Block(Move), Block("BLPOP a 0"), Block(Move)];
        Assert.Equal(waiters[..1], Log("RPUSH a 1 2 3"));
        Commit();
        Assert.Equal(["1", "*2 a 2", "3"], waiters.Select(ReplyOf));
    }

    [Fact]
    public void PushesInFlightServeClientsInTheirOrder()
    {
        Waiter[] waiters = [.. Enumerable.Range(0, 4).Select(_ => Block(Move))];
        Assert.Equal(waiters[..2], Log("RPUSH a 1 2"));
        Assert.Equal(waiters[..3], Log("RPUSH a 3"));
        Commit();
        Assert.Equal(["1", "2", "3", "waits"], waiters.Select(ReplyOf));
    }

    [Fact]
    public void NobodyPassesAClientWhoseElementAnotherNodeMayTake()
    {
        var (first, second) = (Block(Move), Block(Move));
        _ = Log("RPUSH a 1");
        _ = Log("BLPOP a 0");
        Assert.Equal([first], Log("RPUSH a 2"));
        Commit();
        Assert.Equal(("2", "waits"), (ReplyOf(first), ReplyOf(second)));
    }

    [Fact]
    public void NobodyPassesAClientWhoseElementAReadyPopMayTake()
    {
        var pop = CommandReader.Parse(Pipeline("BLPOP a 0")[0]);
        Assert.True(CommandTable.Default.TryFindRow(pop, out var spec));
        Assert.True(Waiting.TryBeginReadyPops(spec, pop, database: 0));
        var (first, second) = (Block(Move), Block(Move));
        _ = Log("RPUSH a 1");
        _node.Log(["BLPOP a 0"], isOwn: true);
        Assert.Equal([first], Log("RPUSH a 2"));
        Commit();
        Assert.Equal(("2", "waits"), (ReplyOf(first), ReplyOf(second)));
    }

    [Theory]
    [InlineData("RPUSH a 1", true)]
    [InlineData("RPUSH a 1|LPOP a", false)]
    [InlineData("SET a 1|RPUSH a 1", false)]
    public void AClientKeepsItsPlaceWhenThePushComesToNothing(string writes, bool isLost)
    {
        var (first, second) = (Block(Move), Block(Move));
        Assert.Equal([first], Log(writes, isLost));
        Commit();
        _ = _client.Run("DEL a|RPUSH a 2");
        Commit();
        Assert.Equal(("2", "waits"), (ReplyOf(first), ReplyOf(second)));
    }

    [Fact]
    public void AMoveToAnotherTypeGetsItsError()
    {
        var waiter = Block("BLMOVE a b LEFT LEFT 0");
        _ = Log("SET b 1|RPUSH a 1");
        Commit();
        Assert.StartsWith("-WRONGTYPE", ReplyOf(waiter), StringComparison.Ordinal);
    }

    [Fact]
    public void ATimeoutLosesNoElement()
    {
        var (gone, late) = (Block(Move), Block(Move));
        Waiting.End(gone, Timeout);
        Assert.Equal([late], Log("RPUSH a 1 2"));
        Waiting.End(late, Timeout);
        Commit();
        Assert.Equal(("*-1", "1", "*1 2"), (ReplyOf(gone), ReplyOf(late), _client.Run("LRANGE a 0 -1")));
    }

    [Fact]
    public void AClientThatGivesUpDuringAStallTakesNothing()
    {
        var (first, second) = (Block(Move), Block(Move));
        Assert.Equal([first], Log("RPUSH a 1"));
        _nowMs += Limits.EarlyWakeStallMilliseconds + 1;
        Assert.Equal([first], Log("RPUSH a 2"));
        Waiting.End(second, Timeout);
        Commit();
        Assert.Equal("*1 2", _client.Run("LRANGE a 0 -1"));

        var third = Block("BLMOVE b done LEFT LEFT 0");
        Assert.Equal([third], Log("RPUSH b 3"));
    }

    [Fact]
    public void AScriptWakesEarlyWhileItsRunsPush()
    {
        var first = Block(Move);
        Assert.Empty(Log($"{Script} m"));
        Commit();
        var second = Block(Move);
        Assert.Empty(Log("EVAL return(1) 1 a"));
        Assert.Equal([second], Log($"{Script} n"));
        Commit();
        Assert.Equal(("m", "n"), (ReplyOf(first), ReplyOf(second)));

        var third = Block(Move);
        Assert.Equal([third], Log(Script));
        Commit();
        Assert.Empty(Log(Script));
    }

    [Theory]
    [InlineData("RPUSH b 1", 0)]
    [InlineData("ZADD a 1 m", 0)]
    [InlineData("SELECT 1|RPUSH a 1", 0)]
    [InlineData("SELECT x|RPUSH a 1", 0)]
    [InlineData("EXEC \u0001\0\0\0|SELECT 1|RPUSH a 1", 0)]
    [InlineData("EXEC \u0001\0\0\0|SELECT 1|SET b 1|RPUSH a 1", 1)]
    [InlineData("EXEC \u0001\0\0\0|RPUSH a 1", 1)]
    public void OnlyAPushToItsKeyAndDatabaseWakesAClient(string writes, int woken)
    {
        _ = Block(Move);
        Assert.Equal(woken, Log(writes, isLost: true).Length);
    }

    [Theory]
    [InlineData(Limits.PreviewedCommandsMax - 1, 1, 1)]
    [InlineData(Limits.PreviewedCommandsMax, 1, 0)]
    [InlineData(1, Limits.PreviewedBytesMax - 100, 1)]
    [InlineData(1, Limits.PreviewedBytesMax, 0)]
    public void APushAmongBulkWritesWakesWhenItIsApplied(int others, int bytes, int early)
    {
        var waiter = Block(Move);
        Assert.Equal(early, Log("RPUSH a 1" + string.Concat(Enumerable.Repeat($"|SET k {new string('v', bytes)}", others))).Length);
        Commit();
        Assert.Equal("1", ReplyOf(waiter));
    }

    [Fact]
    public async Task AWokenReadNeedsNoSecondBarrier()
    {
        using var reader = _node.Connect();
        var reply = reader.Begin(Pipeline("XREAD BLOCK 0 STREAMS s $"));
        Until(() => !Waiting.IsIdle);
        _ = _client.Run("XADD s 1 f v");
        Assert.Equal("*1 *2 s *1 *2 1-0 *2 f v", Words(await reply));
        Assert.Equal((1, 1), (_node.Barriers, _node.Entries));
    }

    private static void Until(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, TimeSpan.FromMinutes(1)));

    private static string ReplyOf(Waiter waiter) => waiter.IsOver ? Words(Wire.Text(waiter.Reply.Result)) : "waits";

    /// <returns>The clients whose commands are proposed before the entry is applied.</returns>
    private Waiter[] Log(string writes, bool isLost = false)
    {
        _node.HoldBatches();
        _node.Log(writes.Split('|'), isLost);
        Until(() => !Waiting.IsLooking);
        return [.. _waiters.Where(static waiter => waiter.RunsFor is not null)];
    }

    /// <summary>Applies the log, and all that follows from it. The read waits for the batches before it.</summary>
    private void Commit()
    {
        _node.ResumeBatches();
        for (var seen = ulong.MaxValue; seen != _node.Store.AppliedIndex;)
        {
            _ = _client.Run("GET none");
            seen = _node.Store.AppliedIndex;
            Until(() => !Waiting.IsLooking);
            _ = _client.Run("GET none");
            Until(() => !Waiting.IsLooking);
            _ = _client.Run("GET none");
        }
    }

    private Waiter Block(string command)
    {
        var args = CommandReader.Parse(Pipeline(command)[0]);
        Assert.True(CommandTable.Default.TryFindRow(args, out var spec));
        var keys = new List<int>();
        foreach (var at in new KeyPositions(spec, args))
        {
            keys.Add(at);
        }

        var waiter = new Waiter(spec, spec.Wait!, args.CopyFrom(0), keys[0], spec.Name is "BLMOVE" or "BRPOPLPUSH" ? 1 : keys.Count) { IsFresh = true };
        waiter.Sink = new WaiterReplies(Waiting, waiter);
        _waiters.Add(waiter);
        Waiting.Add(waiter, database: 0);
        Commit();
        return waiter;
    }
}
