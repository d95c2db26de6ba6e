using KvNode.Server.Execution;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>WATCH notices the changes that leave no revision, and no others.</summary>
public sealed class WatchTests
{
    private const string Write = "MULTI|SET done 1|EXEC";
    private const string Read = "MULTI|EXISTS done|EXEC";
    private const string Aborted = "+OK +QUEUED *-1";
    private const string Written = "+OK +QUEUED *1 +OK";

    public static TheoryData<string> ComingAndGoing { get; } = new(
        "SET k 1|DEL k", "SET k 1 PX 1", "ZADD k 1 job|ZREM k job", "RPUSH k 1|LPOP k", "SET k 1|FLUSHALL", "SET k 1|PDEL k*", "SET a 1|RENAME a k|RENAME k a",
        "XADD k 1 f v|MOVE k 1", "SETBIT k 100000 1|UNLINK k", "JSON.SET k $ 1|JSON.DEL k", "EVAL redis.call('SET','k',1);redis.call('DEL','k') 0",
        "SET a 1|COPY a k DB 1|SWAPDB 0 1|SWAPDB 0 1");

    [Theory]
    [MemberData(nameof(ComingAndGoing))]
    public void AKeyThatCameAndWentAborts(string changes)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        using var other = node.Connect();
        foreach (var transaction in (string[])[Write, Read, Write])
        {
            Assert.Equal("+OK +OK", client.Run("FLUSHALL|WATCH j k"));
            _ = other.Run(changes);
            node.PresentMs = node.TimeMs += 100;
            Assert.Equal(Aborted, client.Run(transaction));
        }
    }

    [Theory]
    [MemberData(nameof(ComingAndGoing))]
    public void SoDoesOneThatTheNodeHasNotAppliedWhenExecComes(string changes)
    {
        using var node = new LoneNode(readsLocally: false);
        using var client = node.Connect();

        // The first one starts the history, and the second one finds it running.
        foreach (var transaction in (string[])[Write, Write, Read])
        {
            Assert.Equal("+OK +OK", client.Run("FLUSHALL|WATCH j k"));
            node.Miss(changes.Split('|'));
            node.PresentMs = node.TimeMs += 100;
            Assert.Equal(Aborted, client.Run(transaction));
        }
    }

    [Fact]
    public void AKeyThatIsSwappedAwayAndBackAborts()
    {
        using var node = new LoneNode(readsLocally: false);
        using var client = node.Connect();
        Assert.EndsWith(Aborted, client.Run($"SET k 1|WATCH k|SWAPDB 0 1|SWAPDB 0 1|{Write}"), StringComparison.Ordinal);
        Assert.Equal("+OK", client.Run("WATCH k"));
        node.Miss("SWAPDB 0 1", "SWAPDB 0 1");
        Assert.Equal(Aborted, client.Run(Write));
    }

    [Theory]
    [InlineData("DEL k|SET k 1 XX|EXPIRE k 5|LPOP k|SINTERSTORE k a b")]
    [InlineData("SET a 1|COPY a k DB 1|SWAPDB 1 2|SWAPDB 0 3|FLUSHALL")]
    [InlineData("CONFIG SET work-budget 1|EVAL while(true)do(redis.call)('RPUSH','k',1)end 0")]
    [InlineData("EVAL for\ti=1,140000\tdo(redis.call)('SET',i%2,1)end 0")]
    public void OtherChangesAbortNothing(string changes)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal($"+OK {Written}", client.Run($"WATCH k|{Write}"));
        Assert.EndsWith(Written, client.Run($"WATCH k|{changes}|{Write}"), StringComparison.Ordinal);
    }

    [Fact]
    public void OtherKeysMayComeAndGoWhileExecIsInFlight()
    {
        using var node = new LoneNode(readsLocally: false);
        using var client = node.Connect();
        Assert.Equal($"+OK {Written} +OK", client.Run($"WATCH k|{Write}|WATCH j k"));
        node.Miss([.. Enumerable.Range(0, 5000).SelectMany(static i => (string[])[$"SET k{i} 1", $"DEL k{i}"])]);
        var applied = node.Store.AppliedIndex;
        Assert.Equal(Written, client.Run(Write));
        Assert.Equal(applied + 2, node.Store.AppliedIndex);
    }

    [Fact]
    public void AKeyBehindTheEndOfTheJournalIsNoticed()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        var script = $"for\ti=0,{WriteHistory.Capacity}\tdo(redis.call)('SET',i%2,1)end;redis.call('SET','k',1)";
        Assert.Equal($"+OK $-1 :1 {Aborted}", client.Run($"WATCH k|EVAL {script} 0|DEL k|{Read}"));
    }

    [Fact]
    public async Task AWatchWaitsForTheBatchInProgress()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        using var other = node.Connect();
        var keys = node.Services.Executor.Watches.Keys;
        Assert.False(keys.BeginBatch(1));
        var reply = client.Begin(Shorthand.Pipeline("WATCH k"));
        Assert.True(SpinWait.SpinUntil(() => client.LastCommand is "watch" or "echo", TimeSpan.FromMinutes(1)));
        _ = other.Run("PING");
        Assert.Equal("watch", client.LastCommand);
        keys.EndBatch();
        Assert.Equal("+OK\r\n", await reply);
        Assert.Equal("+OK", client.Run("UNWATCH"));
        Assert.False(keys.BeginBatch(1));
    }
}
