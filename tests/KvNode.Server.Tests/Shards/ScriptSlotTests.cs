using KvNode.Commands;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using Xunit;
using static KvNode.Server.Tests.SlotNode;

namespace KvNode.Server.Tests;

/// <summary>Scripts in a shard. The keys <c>a</c> and <c>b</c> have two slots that it serves.</summary>
public sealed class ScriptSlotTests : IDisposable
{
    private const string Transfer = "redis.call('DECR','a') redis.call('PUBLISH','c','m') return redis.call('INCR',ARGV[1])";
    private const string Walk = "redis.call('INCR','a') return #redis.call('KEYS','*')";
    private const string SecondSlot = "-ERR Script attempted to access keys that do not hash to the same slot";
    private const string NonLocal = "-ERR Script attempted to access a non local key";
    private const string Nil = "$-1\r\n";

    private readonly SlotNode _shard = new();
    private readonly LoneNode.LoneClient _client;

    public ScriptSlotTests() => _client = _shard.Node.Connect();

    public void Dispose()
    {
        _client.Dispose();
        _shard.Dispose();
    }

    [Theory]
    [InlineData("strict", "", ":1")]
    [InlineData("strict", "#!lua\n", SecondSlot)]
    [InlineData("strict", "#!lua flags=allow-cross-slot-keys\n", ":1")]
    [InlineData("strict", "#!lua flags=no-cluster\n", "-ERR Can not run script on cluster")]
    [InlineData("unset", "#!lua\n", ":1")]
    [InlineData("loose", "#!lua flags=no-cluster\n", ":1")]
    public void TheRuleAndTheFlagsDecideAboutASecondSlot(string rule, string header, string reply)
    {
        _shard.Set(SlotState.Foreign);
        Assert.Equal("+OK\r\n", _client.Ask("CONFIG", "SET", "script-slots", rule));
        Assert.StartsWith(reply, _client.Ask("EVAL", header + Transfer, "1", "a", "b"), StringComparison.Ordinal);
        Assert.Equal(reply == ":1" ? "$2\r\n-1\r\n" : Nil, _client.Ask("GET", "a"));
    }

    [Fact]
    public void AFunctionHasOneSlotOnlyInAShard()
    {
        _ = _client.Ask("CONFIG", "SET", "script-slots", "strict");
        _ = _client.Ask("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() redis.call('INCR','a') return redis.call('INCR','b') end)");
        Assert.Equal(":1\r\n", _client.Ask("FCALL", "f", "0"));
        _shard.Set(SlotState.Foreign);
        Assert.StartsWith(SecondSlot, _client.Ask("FCALL", "f", "0"), StringComparison.Ordinal);
        Assert.Equal("$1\r\n1\r\n", _client.Ask("GET", "a"));
    }

    [Theory]
    [InlineData(Transfer, ClusterLevel.Seventh)]
    [InlineData(Transfer, ClusterLevel.Sixth)]
    [InlineData("redis.call('DECR','a') redis.pcall('INCR',ARGV[1]) return 'done'", ClusterLevel.Sixth)]
    [InlineData("pcall(redis.call,'GET',ARGV[1]) return redis.call('DECR','a')", ClusterLevel.Sixth)]
    public void AScriptThatMeetsASlotThatHasLeftLeavesNoWrite(string script, int level)
    {
        _shard.Node.Level = level;
        _shard.Set(SlotState.Foreign);
        _ = _client.Ask(Lines("HELLO 3", "CONFIG SET notify-keyspace-events KA", "PSUBSCRIBE *"));
        Assert.StartsWith(NonLocal, _client.Ask("EVAL", script, "1", "a", "{h}"), StringComparison.Ordinal);
        Assert.Equal(":0\r\n", _client.Ask("EXISTS", "a"));
        _ = _shard.Write("PUBLISH c last");
        Assert.DoesNotContain("keyspace", _client.AskUntil("last\r\n"), StringComparison.Ordinal);
    }

    [Fact]
    public void AScriptThatCatchesTheErrorKeepsItsWrites()
    {
        _shard.Set(SlotState.Foreign);
        Assert.Equal(":2\r\n$1\r\n2\r\n", _client.Ask([Eval("redis.call('INCR','a') redis.pcall('INCR','{h}') return redis.call('INCR','a')"), .. Lines("GET a")]));
    }

    /// <summary>The script's first refusal is that of a slot which is foreign for good.</summary>
    [Theory]
    [InlineData((int)SlotState.Sealed)]
    [InlineData((int)SlotState.Closing)]
    public void AScriptThatCatchesTheErrorOfAHandOverKeepsNoWrite(int state)
    {
        var foreign = ClusterSlots.Of("b"u8);
        var script = Eval("redis.call('INCR','a') redis.pcall('INCR','b') redis.pcall('INCR','{h}') return 1");
        _shard.Set(TableWith((SlotState)state).With(SlotSet.Of(foreign, foreign), SlotState.Foreign, owner: 7));
        using var client = _shard.Node.Connect(_shard.Node.Services.Options with { HandOverWait = TimeSpan.FromMilliseconds(20) });
        Assert.Equal($"-{ShardCheck.HandingOver}\r\n{Nil}", client.Ask([script, .. Lines("GET a")]));
    }

    [Fact]
    public void AScriptThatWritesNothingMayCatchTheError()
    {
        _shard.Set(SlotState.Foreign);
        Assert.Equal(":7\r\n", _client.Ask("EVAL", "redis.pcall('GET','{h}') return 7", "0"));
    }

    [Fact]
    public void AnEntryOfLevelTwoKeepsItsEarlierWrites()
    {
        _shard.Node.Level = ClusterLevel.Second;
        _shard.Set(SlotState.Foreign);
        Assert.StartsWith(NonLocal, _client.Ask("EVAL", Transfer, "1", "a", "{h}"), StringComparison.Ordinal);
        Assert.Equal("$2\r\n-1\r\n", _client.Ask("GET", "a"));
    }

    [Fact]
    public void AClusterThatIsNoShardYetCountsTheScriptsThatWouldFail()
    {
        var (node, scripts) = ((FakeNode)_shard.Node.Services.Node, _shard.Node.Services.Executor.State.Scripts);
        node.IsClusterMode = true;
        scripts.Start(node, TimeProvider.System);
        Assert.Equal(":1\r\n:2\r\n", _client.Ask(Eval(Transfer, "b"), Eval("#!lua\n" + Transfer, "b")));
        Assert.Equal((1, KvNode.Scripts.Script.NameOf(Wire.Bytes("#!lua\n" + Transfer))), (_shard.Node.Services.Stats.CrossSlotCommands, scripts.TakeRuleBreaker()));
    }

    [Theory]
    [InlineData((int)SlotState.Sealed, Walk, false, ":1\r\n")]
    [InlineData((int)SlotState.Sealed, Walk, true, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:2\r\n")]
    [InlineData((int)SlotState.Sealed, "#!lua flags=no-writes\nreturn #redis.call('KEYS','*')", false, ":0\r\n")]
    [InlineData((int)SlotState.Closing, "return redis.call('INCR','a') + redis.call('INCR','{h}')", false, ":2\r\n")]
    [InlineData((int)SlotState.Closing, "redis.call('INCR','a') redis.pcall('INCR','{h}') return redis.call('INCR','a') + redis.call('INCR','{h}')", false, ":4\r\n")]
    public async Task AScriptWaitsForAHandOverAndRunsOnce(int state, string script, bool isInTransaction, string replies)
    {
        _shard.Set((SlotState)state);
        var asked = _client.Begin(isInTransaction ? [.. Lines("MULTI", "INCR {a}n"), Eval(script), .. Lines("EXEC")] : [Eval(script)]);
        WaitUntil(() => _shard.Node.Services.Executor.State.Scripts.Walkers.Contains(CommandReader.Parse(Eval(script))) || state == (int)SlotState.Closing);
        WaitUntil(() => _shard.Node.Store.AppliedIndex >= 2);
        _shard.Set(SlotState.Served);
        Assert.Equal(replies, await asked);
    }

    [Fact]
    public async Task AKnownScriptWaitsForASealThatComesBehindTheGate()
    {
        _shard.Set(SlotState.Served);
        Assert.Equal(":1\r\n", _client.Ask(Eval(Walk)));
        _shard.Node.HoldBatches();
        var (index, sealing) = (_shard.Node.Store.AppliedIndex, _shard.BeginSet(TableWith(SlotState.Sealed)));
        var asked = _client.Begin([Eval(Walk), .. Lines("GET a")]);
        WaitUntil(() => _client.LastCommand != "echo");
        _shard.Node.ReleaseBatches();
        _ = await sealing;
        WaitUntil(() => _shard.Node.Store.AppliedIndex > index);
        _shard.Set(SlotState.Foreign);
        Assert.Equal(":1\r\n$1\r\n2\r\n", await asked);
    }

    [Fact]
    public void AScriptThatStopsWaitingCanBeSentAgain()
    {
        _shard.Set(SlotState.Sealed);
        using var client = _shard.Node.Connect(_shard.Node.Services.Options with { HandOverWait = TimeSpan.FromMilliseconds(20) });
        Assert.Equal($"-{ShardCheck.HandingOver}\r\n{Nil}", client.Ask([Eval(Walk), .. Lines("GET a")]));
        Assert.Equal($"-ERR {ShardCheck.HandingOver}\r\n$1\r\n1\r\n",
            client.Ask([Eval("redis.call('INCR','a') return redis.error_reply(ARGV[1])", ShardCheck.HandingOver), .. Lines("GET a")]));
    }

    private static byte[] Eval(string script, string argument = "") => CommandArgs.Encode([.. ((string[])["EVAL", script, "0", argument]).Select(Wire.Bytes)]);
}
