using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Transfer.Codis;
using KvNode.Transfer.ReplicaOf;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The entries that each kind of step gives.</summary>
public sealed class FeedTests : IDisposable
{
    private const string Endless = "EVAL while(1)do(redis.call)('INCR','p:n')end 0";

    private readonly FeedNode _node = new();

    public void Dispose() => _node.Dispose();

    [Fact]
    public void AStepGivesOneEntryForEachKeyWithItsLastState()
    {
        _ = _node.Run("FEED CREATE f p: VALUES", "MSET p:b 1 other 1 p:a 2", "HSET p:h f v", "PEXPIRE p:h 50", "RENAME p:b p:c", "SETNX p:a 3");
        _ = _node.Multi("SET p:a 4", "SET p:gone 1", "DEL p:c p:gone", "APPEND p:a 5", "SELECT 1", "SET p:elsewhere 1");
        Assert.Equal(
            [
                "1-0 op reset left 0", "2-0 op put key p:a type string value 2 left 1", "2-1 op put key p:b type string value 1 left 0",
                "3-0 op put key p:h type hash left 0", "4-0 op put key p:h type hash pxat 1000050 left 0",
                "5-0 op del key p:b left 1", "5-1 op put key p:c type string value 1 left 0",
                "9-0 op del key p:c left 1", "10-0 op put key p:a type string value 45 left 0",
            ],
            _node.Entries());
        Assert.Equal("45 10", FeedNode.Join(_node.Ask("GETREV p:a")));
        _ = _node.Run("PDEL p:*");
        Assert.Equal("del p:a, del p:h", _node.News());
    }

    [Theory]
    [InlineData("work-budget 1", "")]
    [InlineData("script-steps 1000", "del p:a")]
    public void AWriteThatWasUndoneGivesNoEntry(string setting, string news)
    {
        _ = _node.Run("SET p:a 1", $"CONFIG SET {setting}");
        _node.Create();
        Assert.StartsWith("-ERR", _node.Run(Endless), StringComparison.Ordinal);
        _ = _node.Multi("DEL p:a", Endless);
        Assert.Equal(news, _node.News());
    }

    [Fact]
    public void AResetStandsForTheWritesBeforeADropInItsTransaction()
    {
        _node.Create();
        _ = _node.Multi("SET p:a 1", "FEED DROP f");
        Assert.Equal("reset, end", _node.News());
    }

    [Fact]
    public void AnUndoneTransactionNeitherMakesNorEndsAFeed()
    {
        _node.Create();
        _ = _node.Run("CONFIG SET work-budget 1");
        var replies = _node.Log.Apply([FeedNode.Transaction("FLUSHDB", "FEED DROP f", "FEED CREATE g p:", Endless), .. SlotNode.Lines("SET p:a 1")]);
        Assert.StartsWith("-EXECABORT", replies, StringComparison.Ordinal);
        Assert.Equal(("put p:a", ":0\r\n"), (_node.News(), _node.Read("EXISTS g")));
    }

    [Fact]
    public void EachExpiryGivesOneEntryAlsoAfterTheStoreHasForgottenTheKey()
    {
        _ = _node.Run("SET p:old 1 PX 10");
        _node.Create();
        _ = _node.Run("SET p:again 1 PX 10", "SET p:kept 1 PX 10", "PERSIST p:kept", "SET p:late 1 PX 10", "PEXPIRE p:late 11", "HSETEX p:h PX 10 FIELDS 1 f v");
        _ = _node.Run("SET p:deleted 1 PX 10", "DEL p:deleted", "HSET p:part a 1 b 2", "HPEXPIRE p:part 10 FIELDS 1 a") + _node.News();
        Assert.Equal(0, _node.Settle(9));
        _node.Log.ClockMs++;
        _ = _node.Run("DEL none");
        _node.Log.Restart();
        _ = _node.Run("SET p:again 2", "FIELDS.EXPIRE 0 p:part");
        Assert.Equal((1, "expired p:again, put p:again, put p:part, expired p:h, expired p:old"), (_node.Settle(), _node.News()));
        Assert.Equal((1, "expired p:late"), (_node.Settle(1), _node.News()));
    }

    [Theory]
    [InlineData(1000, 0, "")]
    [InlineData(1001, 1, "reset")]
    public void ALongWalkEndsWithASecondReset(int keys, int steps, string news)
    {
        _node.Repeat(keys, "'SET', 'p:' .. i, 1, 'PX', 10");
        _node.Create();
        _node.Log.Restart();
        Assert.Equal((steps, news), (_node.Settle(), _node.News()));
        Assert.Equal((steps + 1, keys), (_node.Settle(10), _node.Entries().Length));
    }

    [Fact]
    public void EvictionTellsOfKeysAndSparesTheStream()
    {
        _node.Create();
        _ = _node.Run("MSET p:a 1 p:b 1", "CONFIG SET maxmemory-policy allkeys-lru") + _node.News();
        Assert.Equal(":0\r\n:1\r\n:1", _node.Run("EVICT f 2", "EVICT p:a 2", "DEL p:b"));
        Assert.Equal("evicted p:a, del p:b", _node.News());
        Assert.Empty(new EvictionChoice(_node.Log.Store, ClusterSettings.Of(_node.Log.Store).Policy, uses: null, new Random(1)).Choose(9));
    }

    [Theory]
    [InlineData("FLUSHDB")]
    [InlineData("FLUSHALL")]
    [InlineData("SWAPDB 0 1")]
    [InlineData("SWAPDB 0 1", "SWAPDB 0 1")]
    [InlineData("DEL f", "SET p:b 1")]
    [InlineData("RENAME f g")]
    [InlineData("SET f v EX 9")]
    [InlineData("COPY f g", "XDEL g 2-0", "RENAME g f")]
    public void ALostStreamIsMadeAnew(params string[] step)
    {
        _node.Create();
        _ = _node.Run("SET p:a 1", "XGROUP CREATE f g 0") + _node.News() + _node.Multi(step);
        Assert.Equal(("reset", ":1\r\n:-1\r\n*0\r\n"), (_node.News(), _node.Read("XLEN f") + _node.Read("TTL f") + _node.Read("XINFO GROUPS f")));
        Assert.Equal("-FEEDGAP entries up to 2-0 are gone\r\n", _node.Read("XREAD STREAMS f 1-0"));
    }

    [Fact]
    public void OtherDatabasesGroupsAndTtlsLeaveTheStreamAsItIs()
    {
        _ = _node.Multi("FEED CREATE f p:", "XGROUP CREATE f g $", "SET p:a 1");
        _ = _node.Multi("PEXPIRE f 1", "SWAPDB 0 0", "SWAPDB 1 2", "XREADGROUP GROUP g c STREAMS f >", "SELECT 1", "FLUSHDB", "XADD f * a b");
        Assert.Equal(("reset, put p:a", ":-1\r\n", ":1"), (_node.News(), _node.Read("TTL f"), _node.Run("XACK f g 3-0")));
    }

    [Fact]
    public void ARestoreGivesAResetAndKeepsTheTimers()
    {
        _ = _node.Run("SET p:a 1 PX 10");
        _node.Create();
        _node.Log.ClockMs += 10;
        _ = _node.Run("NEWCLUSTER RESTORED 1735689601000") + _node.Settle();
        Assert.Equal(["4000000-0 op reset left 0", "4000001-0 op expired key p:a left 0"], _node.Entries());
    }

    [Fact]
    public void AFullSyncGivesAResetAndTheSourcesWritesGiveEntries()
    {
        _node.Create();
        _ = _node.Run("RAFT FOLLOW source 1") + _node.Multi(At(SourcePhase.Copy)) + _node.Multi(At(SourcePhase.Follow));
        _ = _node.Multi(At(SourcePhase.Follow), "SET p:a 1");
        Assert.Equal("reset, put p:a", _node.News());

        static string At(SourcePhase phase) => $"SOURCE {Wire.Text(new Source("source", 1) { Phase = phase }.Text)}";
    }

    [Fact]
    public void TheStreamOfAnotherFeedIsAKeyOnlyWhileThatIsEnded()
    {
        _node.Create();
        _ = _node.Run("FEED CREATE p:g p:", "SET p:a 1", "XGROUP CREATE p:g g 0", "SET p:g v");
        Assert.Equal(("put p:a", "p:a"), (_node.News(), _node.Keys()));
        Assert.Equal((":1", "put p:g", "p:a p:g"), (_node.Run("FEED DROP p:g"), _node.News(), _node.Keys()));
        Assert.Equal(("+OK", "del p:g", "p:a"), (_node.Run("FEED CREATE p:g q:"), _node.News(), _node.Keys()));
    }

    [Theory]
    [InlineData(2, "*1")]
    [InlineData(3, "-FEEDGAP")]
    public void AStreamThatLooksLikeAnEndedFeedHasGapsFromLevel3On(int level, string reply)
    {
        _node.Log.Level = level;
        _ = _node.Run("XADD x 1 a b", "XADD x 2 op end left 0", "XDEL x 1", "XGROUP CREATE x g 0");
        Assert.StartsWith(reply, _node.Run("XREADGROUP GROUP g c STREAMS x >"), StringComparison.Ordinal);
    }

    [Fact]
    public void TheSlotIndexHasAStreamThatWasMadeAnew()
    {
        _ = _node.Run("SLOTS.INDEX", "FEED CREATE f p:", "DEL f");
        using var view = _node.Log.Store.OpenView();
        Assert.Null(SlotCheck.Find(view, TestContext.Current.CancellationToken));
    }

    [Fact]
    public void ReplicasGetTheEntriesAndTheirTrimming()
    {
        _ = _node.Run("REPLICAS", "FEED CREATE f p: MAXLEN 1", "MSET p:a 1 p:b 1");
        Assert.EndsWith("XADD f 3-1 op put key p:b type string left 0|XTRIM f MAXLEN 2|XDEL f 3-0|EXEC", _node.Log.ReplicaText, StringComparison.Ordinal);
    }
}
