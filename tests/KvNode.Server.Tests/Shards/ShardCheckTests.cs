using KvNode.Commands;
using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SlotNode;

namespace KvNode.Server.Tests;

public sealed class ShardCheckTests : IDisposable
{
    private const string CrossSlot = "-CROSSSLOT Keys in request don't hash to the same slot\r\n";
    private const string TryAgain = $"-{ShardCheck.HandingOver}\r\n";

    private readonly SlotNode _shard = new();
    private readonly LoneNode.LoneClient _client;

    public ShardCheckTests() => _client = _shard.Node.Connect();

    public void Dispose()
    {
        _client.Dispose();
        _shard.Dispose();
    }

    [Fact]
    public void TheGateSparesTheLog()
    {
        _shard.Set(SlotState.Foreign);
        var index = _shard.Node.Store.AppliedIndex;
        Assert.Equal(Moved + Moved + CrossSlot + Moved + Moved, Ask("SET {h} 1", "GET {h}", "MSET a 1 b 2", "WATCH {h}", "SSUBSCRIBE {h}"));
        Assert.StartsWith($"+OK\r\n{Moved}-EXECABORT", Ask("MULTI", "SET {h} 1", "EXEC"), StringComparison.Ordinal);
        Assert.Equal(index, _shard.Node.Store.AppliedIndex);
        Assert.Equal("+OK\r\n$1\r\n1\r\n", Ask("MSET {s}a 1 {s}b 2", "GET {s}a"));
    }

    [Fact]
    public async Task APipelineGetsTheSameRepliesWhetherTheGateLooksOrNot()
    {
        _shard.Set(SlotState.Foreign);
        Assert.Equal("$-1\r\n" + Moved + Moved + "+OK\r\n", Ask("GET a", "GET {h}", "SET {h} 1", "SET a 1"));
        _shard.Set(SlotState.Closing);
        var asked = _client.Begin(Lines("SET a 1", "INCR {h}"));
        WaitUntil(() => _client.IsHeld || asked.IsCompleted);
        _shard.Set(SlotState.Served);
        Assert.Equal("+OK\r\n:1\r\n", await asked);
    }

    [Fact]
    public void ACommandThatHasPassedTheGateIsCheckedWhereItRuns()
    {
        _ = Ask("SET {h} 1");
        _shard.Set(SlotState.Sealed);
        Assert.All([_shard.Write("SET {h} 2"), _shard.Read("GET {h}"), _shard.Write("AS default EVAL return 1 {h}")], reply => Assert.Equal(Moved, reply));
        Assert.Equal(TryAgain, _shard.Write("FLUSHALL"));
        _shard.Set(SlotState.Served);
        Assert.Equal("$1\r\n1\r\n", Ask("GET {h}"));
    }

    [Theory]
    [InlineData("*1\r\n$1\r\na\r\n", "KEYS *")]
    [InlineData("*2\r\n$1\r\n0\r\n*1\r\n$1\r\na\r\n", "SCAN 0")]
    [InlineData("$1\r\na\r\n", "RANDOMKEY")]
    [InlineData(":1\r\n", "PDEL *")]
    [InlineData("+OK\r\n", "FLUSHALL")]
    [InlineData("+OK\r\n", "FLUSHDB")]
    [InlineData("+OK\r\n+QUEUED\r\n*1\r\n$1\r\na\r\n", "MULTI", "RANDOMKEY", "EXEC")]
    [InlineData("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:2\r\n:1\r\n", "MULTI", "INCR a", "PDEL *", "EXEC")]
    public async Task ACommandWithoutKeysWaitsForASealThatComesBehindTheGate(string replies, params string[] lines)
    {
        _shard.Set(SlotState.Served);
        _shard.Node.HoldBatches();
        var sealing = _shard.BeginSet(TableWith(SlotState.Sealed));
        var asked = _client.Begin(Lines(["SET a 1", .. lines]));
        WaitUntil(() => _client.LastCommand.Equals(lines[^1].Split(' ')[0], StringComparison.OrdinalIgnoreCase));
        _shard.Node.ReleaseBatches();
        _ = await sealing;
        WaitUntil(() => asked.IsCompleted || _client.IsHeld);
        _shard.Set(SlotState.Foreign);
        Assert.Equal("+OK\r\n" + replies, await asked);
        Assert.Equal("+PONG\r\n", Ask("PING"));
    }

    [Fact]
    public void AnExecWithoutKeysStopsWaitingToo()
    {
        _shard.Set(SlotState.Served);
        using var client = _shard.Node.Connect(_shard.Node.Services.Options with { HandOverWait = TimeSpan.FromMilliseconds(20) });
        _ = client.AskUntil("+QUEUED\r\n", Lines("MULTI", "FLUSHALL"));
        _shard.Set(SlotState.Sealed);
        Assert.Equal(TryAgain + TryAgain + "+PONG\r\n", client.Ask(Lines("EXEC", "SCAN 0", "PING")));
    }

    [Fact]
    public void MovedNamesAnIPv6HostWithoutBrackets()
    {
        _shard.Set(TableWith(SlotState.Foreign).WithAddress(7, "[::1]:4920"));
        Assert.Equal($"-MOVED {Slot} ::1:4920\r\n", Ask("GET {h}"));
    }

    [Theory]
    [InlineData(true, "::1:4920")]
    [InlineData(false, "[::1]:4920")]
    public void AFollowerKeepsTheBracketsOutsideClusterMode(bool isClusterMode, string address)
    {
        using var reply = new RespWriter();
        var args = CommandReader.Parse(Lines("GET {h}")[0]);
        Assert.True(CommandTable.Default.TryFindForClients(args, out var spec));
        new FailureReplies(CommandTable.Default, moved: true) { IsClusterMode = isClusterMode }
            .Answer(reply, new ProposalOutcome(ProposalStatus.NotLeader) { LeaderHint = "[::1]:4920" }, spec, args);
        Assert.Equal($"-MOVED {Slot} {address}\r\n", Wire.Text(reply.Written));
    }

    [Fact]
    public void ATransactionRunsNothingUnlessAllItsKeysHaveOneServedSlot()
    {
        _shard.Set(SlotState.Served);
        Assert.EndsWith(CrossSlot + "$-1\r\n", Ask("MULTI", "SET a 1", "GET b", "EXEC", "GET a"), StringComparison.Ordinal);
        _ = _client.AskUntil("+QUEUED\r\n+QUEUED\r\n", Lines("MULTI", "PUBLISH c m", "SET {h} 1"));
        _shard.Set(SlotState.Sealed);
        Assert.Equal(Moved, Ask("EXEC"));
    }

    [Fact]
    public void AWatchedSlotThatHasLeftEndsTheTransaction()
    {
        _ = _client.AskUntil("+QUEUED\r\n", Lines("WATCH {h}", "MULTI", "SET a 1"));
        _shard.Set(SlotState.Sealed);
        Assert.Equal("*-1\r\n$-1\r\n", Ask("EXEC", "GET a"));
    }

    [Fact]
    public void ATransactionOfTheNodeReachesAnySlot()
    {
        _shard.Set(SlotState.Imported);
        Assert.Equal("*3\r\n:0\r\n+OK\r\n+OK\r\n", _shard.Run(OwnTransaction.Encode([Words("EVICT x 1"), Words("SET {h} 1"), Words("SET a 1")])));
    }

    [Theory]
    [InlineData("SORT {s}l BY w*", "-ERR BY option of SORT denied")]
    [InlineData("SORT_RO {s}l GET {h}*", "-ERR GET option of SORT denied")]
    [InlineData("SORT {s}l GET {*}{s}", "-ERR GET option of SORT denied")]
    [InlineData("SORT {s}l BY nosort GET # GET {s}*->f", "*0")]
    [InlineData("SORT {s}l STORE other", "-CROSSSLOT")]
    [InlineData("MOVE a 1", "-ERR MOVE is not allowed in cluster mode")]
    [InlineData("EVAL return(redis.call('SELECT',1)) 0", "-ERR SELECT is not allowed in cluster mode")]
    [InlineData("EVAL return(redis.call('GET','{h}')) 0", "-ERR Script attempted to access a non local key")]
    [InlineData("EVAL return(redis.call('MGET','a','b')) 0", "-ERR Script attempted to access keys that do not hash")]
    [InlineData("MIGRATE host 1 a 0 1", "-ERR MIGRATE is not allowed in a shard")]
    public void AShardRefusesWhatCouldReachAnotherSlot(string line, string reply)
    {
        _shard.Set(SlotState.Foreign);
        Assert.StartsWith(reply, Ask(line), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(ClusterLevel.Second, "-ERR A shard has database 0 only\r\n", "-ERR A shard has database 0 only\r\n")]
    [InlineData(ClusterLevel.Third, ":1\r\n", null)]
    public void CopyMayNameDatabaseZeroFromLevelThreeOn(int level, string copied, string? moved)
    {
        _shard.Node.Level = level;
        _shard.Set(SlotState.Foreign);
        _ = Ask("SET {s}a 1");
        Assert.Equal((copied, moved ?? Moved), (_shard.Write("COPY {s}a {s}b DB 0"), _shard.Write("MOVE {h} 1")));
    }

    [Fact]
    public void ASlotWithoutAnOwnerIsDownAndSoIsASuspendedShard()
    {
        _shard.Set(SlotTable.NoneServed);
        Assert.Equal("-CLUSTERDOWN Hash slot not served\r\n", Ask("GET a"));
        _shard.Set(SlotTable.AllServed.WithSuspended(true));
        Assert.All(["GET a", "SET a 1", "KEYS *", "FLUSHALL"], line => Assert.StartsWith("-CLUSTERDOWN ", Ask(line), StringComparison.Ordinal));
    }

    [Fact]
    public void WithoutItsTableAShardIsAPlainClusterAgain()
    {
        _shard.Set(SlotState.Foreign);
        _shard.Set(table: null);
        Assert.Equal("+OK\r\n:1\r\n", Ask("MSET {h} 1 a 1", "MOVE a 1"));
    }

    [Fact]
    public void ClusterModeCountsWhatWouldGetCrossSlot()
    {
        ((FakeNode)_shard.Node.Services.Node).IsClusterMode = true;
        using var client = _shard.Node.Connect();
        Assert.DoesNotContain("CROSSSLOT", client.Ask(Lines("MSET a 1 b 2", "MGET {s}a {s}b", "MULTI", "GET a", "GET b", "EXEC", "MULTI", "GET a", "EXEC")), StringComparison.Ordinal);
        Assert.Equal(2, _shard.Node.Services.Stats.CrossSlotCommands);
    }

    [Fact]
    public void AScanStaysOnItsLoopWhileNoSlotIsSealed()
    {
        _shard.Set(SlotState.Foreign);
        using var client = _shard.Node.ConnectOnLoop();
        _ = client.Ask(Lines("SET {s} 1"));
        var before = client.Session.Deferred;
        Assert.Equal("*2\r\n$1\r\n0\r\n*1\r\n$3\r\n{s}\r\n$3\r\n{s}\r\n", client.Ask(Lines("SCAN 0", "RANDOMKEY")));
        Assert.Equal(before, client.Session.Deferred);
    }

    [Fact]
    public void WalksSkipHiddenKeys()
    {
        ((FakeNode)_shard.Node.Services.Node).IsClusterMode = true;
        _ = Ask("MSET {h}1 1 {h}2 1 {s} 1");
        _shard.Set(SlotState.Foreign);
        Assert.All(["KEYS *", "KEYS {*", "SCAN 0", "RANDOMKEY"], line => Assert.EndsWith(line == "RANDOMKEY" ? "$3\r\n{s}\r\n" : "*1\r\n$3\r\n{s}\r\n", Ask(line), StringComparison.Ordinal));
        Assert.Equal("*0\r\n:0\r\n*0\r\n:3\r\n", Ask("KEYS {h}1", $"CLUSTER COUNTKEYSINSLOT {Slot}", $"CLUSTER GETKEYSINSLOT {Slot} 9", "DBSIZE"));
        Assert.Equal(":1\r\n$-1\r\n:2\r\n+OK\r\n:0\r\n", Ask("PDEL *", "RANDOMKEY", "DBSIZE", "FLUSHALL", "DBSIZE"));
    }

    [Theory]
    [InlineData("*0\r\n", "KEYS *")]
    [InlineData("+OK\r\n", "WATCH {h}")]
    [InlineData("+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n", "MULTI", "GET {h}", "EXEC")]
    public void AReadMovesTheClockWhateverSlotsAreServed(string replies, params string[] lines)
    {
        _shard.Set(SlotTable.NoneServed.With(SlotSet.Of(Slot, Slot), SlotState.Served));
        _ = Ask("SET {h} 1 PX 100");
        (_shard.Node.TimeMs, _shard.Node.PresentMs) = (1000, 1000);
        Assert.Equal(replies, Ask(lines));
    }

    [Fact]
    public async Task ACountThatScansTheShardLeavesTheThreadsOfInfo()
    {
        _ = Ask($"MSET {string.Join(' ', Enumerable.Range(0, 15_000).Select(static i => $"{{s}}{i} 1"))} {{h}} 1");
        _shard.Set(SlotState.Imported);
        var pool = _shard.Node.Services.SlowCommandPool;
        Assert.True(pool.TryEnter(SlowQueue.LongStatus));
        var count = _client.Begin(Lines("DBSIZE"));
        WaitUntil(() => count.IsCompleted || Volatile.Read(ref pool.Stats.SlowReadsWaiting) == 1);
        Assert.False(count.IsCompleted);
        pool.Leave(SlowQueue.LongStatus);
        Assert.Equal(":15000\r\n", await count);
    }

    [Fact]
    public void NoRangeTombstoneTakesAHiddenKey()
    {
        _ = Ask($"MSET {string.Join(' ', Enumerable.Range(0, 3000).Select(static i => $"k{{s}}{i} 1 j{{s}}{i} 1"))} k{{s}}z 1 kz{{h}} 1 k~{{h}} 1");
        _shard.Set(SlotState.Imported);
        Assert.Equal(":3001\r\n:3000\r\n:0\r\n", Ask("PDEL k*", "PDEL j*", "DBSIZE"));
        using var stored = _shard.Node.Store.OpenView();
        Assert.Equal(2, stored.Count);
    }

    [Fact]
    public void ADeletionOfTooManySingleKeysIsRefused()
    {
        using var keys = new TestKeyspace();
        using var reply = new RespWriter();
        keys.PutMany([("{h}", "1"), ("a", "1"), ("b", "1")]);
        keys.Write(view =>
        {
            TableWith(SlotState.Foreign).Save(view);
            Assert.True(ShardDeletion.TryRun(view, new Commands.PubSub.Channels().Events, "*"u8, reply, bytesMax: 100));
        });
        Assert.Equal((1, 3), (reply.Errors, keys.Count));
    }

    [Theory]
    [InlineData("allkeys-lru")]
    [InlineData("volatile-random")]
    [InlineData("volatile-ttl")]
    public void EvictionSparesHiddenKeys(string policy)
    {
        _ = Ask("SET {h} 1 EX 100", "SET a 1 EX 200", $"CONFIG SET maxmemory-policy {policy}");
        _shard.Set(SlotState.Imported);
        var store = _shard.Node.Store;
        store.Checkpoint();
        Assert.Equal(["a"], new EvictionChoice(store, ClusterSettings.Of(store).Policy, uses: null, new Random(1)).Choose(2).Select(static key => Wire.Text(key.Key)));
        using var view = store.OpenView();
        Assert.Equal(":0\r\n", _shard.Write($"EVICT {{h}} {view.VersionOf("{h}"u8)}"));
    }

    [Fact]
    public void HiddenKeysRaiseNoEvents()
    {
        _shard.Set(SlotState.Imported);
        _ = Ask("HELLO 3", "CONFIG SET notify-keyspace-events KA", "PSUBSCRIBE *");
        _ = _shard.Run(OwnTransaction.Encode([Words("EVICT x 1"), Words("SET {h} 1"), Words("SET last 1")]));
        Assert.DoesNotContain("{h}", _client.AskUntil("last\r\n$3\r\nset\r\n"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData((int)SlotState.Closing, "INCR {h}", (int)SlotState.Served, ":1\r\n")]
    [InlineData((int)SlotState.Closing, "GET {h}", (int)SlotState.Foreign, null)]
    [InlineData((int)SlotState.Sealed, "KEYS *", (int)SlotState.Foreign, "*0\r\n")]
    public async Task ACommandWaitsForTheEndOfAHandOver(int during, string line, int after, string? reply)
    {
        _shard.Set((SlotState)during);
        var asked = _client.Begin(Lines(line));
        WaitUntil(() => _client.IsHeld);
        _shard.Set(TableWith((SlotState)during).WithEpoch(9));
        Assert.False(asked.IsCompleted);
        _shard.Set((SlotState)after);
        Assert.Equal(reply ?? Moved, await asked);
    }

    [Fact]
    public void TheWaitForAHandOverEnds()
    {
        _shard.Set(SlotState.Closing);
        using var client = _shard.Node.Connect(_shard.Node.Services.Options with { HandOverWait = TimeSpan.FromMilliseconds(20) });
        Assert.Equal(TryAgain + TryAgain + "$-1\r\n", client.Ask(Lines("SET {h} 1", "GET {h}", "GET a")));
    }

    [Theory]
    [InlineData("BLPOP {h} 0")]
    [InlineData("BLMOVE {h}a {h}b LEFT LEFT 0")]
    [InlineData("XREAD BLOCK 0 STREAMS {h} $")]
    public async Task ASealWakesBlockedClients(string line)
    {
        var asked = _client.Begin(Lines(line));
        WaitUntil(() => !_shard.Node.Services.Waiting.IsIdle);
        _shard.Set(SlotState.Sealed);
        Assert.Equal(Moved, await asked);
    }

    [Fact]
    public void ASealUnsubscribesBehindTheLastMessage()
    {
        _ = Ask("HELLO 3", "SSUBSCRIBE {h}", "SSUBSCRIBE {s}");
        _ = _shard.Write("SPUBLISH {h} last");
        _shard.Set(SlotState.Sealed);
        Assert.EndsWith("last\r\n", _client.AskUntil(">3\r\n$12\r\nsunsubscribe\r\n$3\r\n{h}\r\n:1\r\n"), StringComparison.Ordinal);
        Assert.Equal(":0\r\n", Ask("PUBSUB SHARDNUMSUB {h}")[^4..]);
    }

    [Fact]
    public void ASealInvalidatesAllCachedKeys()
    {
        _ = Ask("HELLO 3", "CLIENT TRACKING ON", "GET {h}");

        // The session looks at the key again after its reply. If it found the seal there, it would also invalidate that key, before or after all.
        _ = Ask("PING");
        _shard.Set(SlotState.Sealed);
        Assert.Empty(_client.AskUntil(">2\r\n$10\r\ninvalidate\r\n_\r\n"));
    }

    [Fact]
    public void ASnapshotBringsTheTableAndTakesItAway()
    {
        using var directory = new TempDirectory("slots");
        using MachineNode shard = new(directory.Sub("a")), plain = new(directory.Sub("b")), node = new(directory.Sub("c"));
        TableWith(SlotState.Sealed).WithSuspended(true).Save(shard.Store.BeginBatch());
        shard.Store.Publish(1, 1, 0, "e"u8);
        _ = plain.Store.BeginBatch();
        plain.Store.Publish(2, 1, 0, "e"u8);
        var changed = node.Executor.Slots.Changed;
        node.Install(shard);
        Assert.True(changed.IsCompleted && SlotTable.Of(node.Store) is { HasSealed: true, IsSuspended: true });
        node.Install(plain);
        Assert.Null(SlotTable.Of(node.Store));
    }

    private string Ask(params string[] lines) => _client.Ask(Lines(lines));
}
